package retention

import (
	"fmt"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/state"
)

func TestKeeperKnowsWhatHasExpired(t *testing.T) {
	r := newKeeper()
	d := &state.Decl{Name: "s", Layout: state.Layout{Form: state.ByWindow}, Retention: 1000}
	now := time.UnixMilli(1_000_000_000_000)
	r.found("log", cluster.Changelog{Store: d, Topic: changelog.Topic{Retention: 25 * time.Hour}})
	r.found("table", cluster.Changelog{Store: &state.Decl{Kind: "keyvalue"}, Topic: changelog.Topic{Retention: time.Hour}})
	r.found("endless", cluster.Changelog{Store: d, Topic: changelog.Topic{}})
	for lag, short := range map[time.Duration]bool{0: false, 12 * time.Hour: false, 13 * time.Hour: true,
		-time.Hour: false} {
		if got := r.isShort("log", now.Add(-lag).UnixMilli(), now); got != short {
			t.Errorf("lag %v: short is %v", lag, got)
		}
		if r.isShort("table", now.Add(-lag).UnixMilli(), now) || r.isShort("endless", now.Add(-lag).UnixMilli(), now) {
			t.Errorf("lag %v: topics without limit are short", lag)
		}
	}
	var got []string
	for i, at := range []int64{0, 100, 500, 999, 1000, 1240, 1600, 5000, 5000} {
		r.Committed("log", 0, d, state.Times{Latest: at, Expiry: at, Stream: at}, int64(10*(i+1)))
		if upTo := r.deletable("log", 0, 65); upTo > 0 {
			got = append(got, fmt.Sprint(at, ":", upTo))
		}
	}
	// What was written up to time 0 lies before 10, up to 500 before 30, up to 1600 before 70: each
	// goes 1001 later, as far as it is in the local store.
	if want := "[1240:10 1600:30 5000:65 5000:65]"; fmt.Sprint(got) != want {
		t.Errorf("got %v, want %s", got, want)
	}
	r.Committed("log", 1, d, state.Times{Latest: 9000, Expiry: -1, Stream: 9000}, 100) // knows no watermark
	if old := r.furthest(); len(old) != 1 || old["log"].store != d || old["log"].at.Stream != 5000 {
		t.Errorf("furthest behind: %v", old)
	}
	if upTo := r.deletable("log", 1, 100); upTo != 0 {
		t.Errorf("the records before %d would be deleted, though no time has expired", upTo)
	}
	r.Closed("log", 1)
	r.Closed("log", 0)
	if len(r.logs) != 0 {
		t.Error("the partition is still there")
	}
}

func TestPurgeOnlyWhatMoved(t *testing.T) {
	p := newPurger()
	p.add("t", 0, 10)
	due := p.take()
	if due["t"][0] != 10 {
		t.Fatalf("due: %v", due)
	}
	p.done(due)
	p.add("t", 0, 10)
	p.add("t", 1, 5)
	if due = p.take(); len(due["t"]) != 1 || due["t"][1] != 5 {
		t.Errorf("due: %v", due)
	}
	if due = p.take(); len(due) != 0 {
		t.Errorf("due again: %v", due)
	}
}
