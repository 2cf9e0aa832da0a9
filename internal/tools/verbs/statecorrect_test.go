//go:build scenarios

package verbs_test

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/instance/correction"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/everystate"
	"github.com/kolkstreams/kolk/internal/testing/shoptest"
	"github.com/kolkstreams/kolk/internal/testing/tier"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

func (r *stateRig) correct(code int, args ...string) outcome {
	r.t.Helper()
	return r.exits(code, slices.Concat([]string{"state"}, args, []string{"--execute"})...)
}

func (r *stateRig) journal() (all []correction.Entry) {
	r.ok("state", "journal", "-o", "json").decode(&all)
	return all
}

// onWrite replaces the next request that writes, which follows that for the plan.
func (r *stateRig) onWrite(f func(serve func()) error) {
	n := 0
	r.tamper = func(_ *http.Request, serve func()) error {
		if n++; n == 2 {
			return f(serve)
		}
		serve()
		return nil
	}
}

func TestStateCorrectionEndsEqualToABatch(t *testing.T) {
	for _, guarantee := range []kolk.Guarantee{kolk.ExactlyOnce, kolk.AtLeastOnce} {
		t.Run(fmt.Sprint(guarantee), func(t *testing.T) {
			stateOfShop(t, func(r *stateRig) {
				w, s := r.w, shoptest.Shop{}
				r.Config.Guarantee, r.Config.Standbys, r.Config.CommitEvery = guarantee, 1, 500*time.Millisecond
				a, _ := r.run("a"), r.run("b")
				const gone = "-it's $(gone)"
				var wrong []*kgo.Record
				for _, c := range []string{"c0", "c1", "c2", "c3", gone} {
					wrong = append(wrong, s.Record(shoptest.Event{ID: c, Customer: c, Cents: 777_777}, shoptest.Start))
				}
				right := produce(w, s.Plans(), []*kgo.Record{s.Plan(gone, "basic")}, s.Events(0, 60))
				totalsBecome(w, s, slices.Concat(right, produce(w, wrong)))

				plan := r.ok("state", "erase", "--", "totals", gone).says("777777", "shop-totals-changelog", "inputs: events",
					"hourly", "savepoints", "Downstream: topic totals", "Nothing was changed")
				r.ok(stateCommands(plan)[0][1:]...).says("Committed")
				r.ok(stateCommands(plan)[0][1:]...).says("Nothing is left")
				var set []string
				for _, c := range []string{"c0", "c1", "c2", "c3"} {
					total := s.Batch(right).Totals[c]
					set = []string{"set", "totals", c, fmt.Sprintf(`{"cents": %d, "events": %d}`, total.Cents, total.Events)}
					r.correct(0, append(set, "--instance", "a")...).says("Committed")
				}
				r.correct(0, set...).says("Nothing is left")
				totalsBecome(w, s, right)
				w.OK(a.Stop()) // the standbys go on
				right = append(right, produce(w, s.Events(60, 160))...)
				totalsBecome(w, s, right)

				refusal := r.correct(3, set...).says("would undo the records")
				r.correct(3, append(set, "--expect", "0123")...).says("has changed")
				totalsBecome(w, s, right)
				r.ok(stateCommands(refusal)[0][1:]...).says("Committed")
				r.correct(0, append(set, "--expect", "any")...).says("Committed")
				if j := r.journal(); len(j) != 7 || !j[0].Concerns("totals", []byte(gone)) || j[1].Concerns("totals", nil) {
					t.Errorf("journal: %+v", j)
				}
				for _, rec := range w.Read("shop-control-topic") {
					if text := string(rec.Key) + string(rec.Value); strings.Contains(text, "gone") ||
						strings.Contains(text, "cents") {
						t.Errorf("the journal has %s", text)
					}
				}
			})
		})
	}
}

func TestStateOfEveryKindIsCorrected(t *testing.T) {
	stateOfEveryKind(t, func(r *stateRig, d *everystate.Driver, in *apptest.Instance) {
		sent := func(args ...string) (lines []string) {
			ends := map[int32]int64{}
			for _, rec := range r.w.Read("shop.out") {
				ends[rec.Partition] = rec.Offset + 1
			}
			r.correct(0, args...).says("Committed")
			d.Settle()
			for _, rec := range r.w.Read("shop.out") {
				if rec.Offset >= ends[rec.Partition] {
					lines = append(lines, fmt.Sprintf("%s=%s", rec.Key, rec.Value))
				}
			}
			return slices.Sorted(slices.Values(lines))
		}
		r.correct(3, "set", "shops", "north", "N").says("topic shop.shops")
		r.w.Send("shop.shops", "north=N", "south=S")
		d.Settle()
		got := [][]string{sent("set", "owners", "ann", "north"), sent("set", "owners", "ann", "south", "--expect", "any"),
			sent("erase", "owners", "ann")}
		if diff := cmp.Diff([][]string{{"foreign ann=northN", "last-grouped north=1"},
			{"foreign ann=southS", "last-grouped north=0", "last-grouped south=1"}, {"last-grouped south=0"}}, got); diff != "" {
			t.Error(diff)
		}
		r.ok("state", "erase", "grouped", "south").says("computed from another table")
		r.correct(3, "erase", "names", "A").says("topic shop.names")
		for _, name := range []string{"dedup", "throttle", "sequence", "waiting"} {
			r.correct(3, "set", name, "A", "x").says("only its operator")
		}
		r.correct(3, "set", "previous", "new", "x").says("--partition")
		r.correct(0, "set", "previous", "new", "x", "--partition", "1").says("a processor")
		r.correct(0, "set", "previous", "new", "x", "--partition", "2")
		r.correct(3, "set", "previous", "new", "y").says("[1 2]")
		r.correct(2, "set", "daily", "B", "x").says("--window")
		r.correct(3, "set", "daily", "B", "x", "--window", "2033-11-14T00:00:00Z").says("only a record")
		r.correct(0, "set", "daily", "B", "corrected", "--window", "2023-11-14T00:00:00Z")
		r.correct(0, "set", "rates", "B", "corrected")
		r.correct(0, "set", "rates", "new", "corrected")

		for _, second := range []int64{241, 258} { // two sessions
			produce(r.w, []*kgo.Record{{Topic: "shop.events", Key: []byte("A"), Value: []byte("a"),
				Timestamp: time.Unix(1_700_000_000+second, 0)}})
		}
		d.Settle()
		stores := strings.Fields("count memory ttl previous tumbling hopping sliding daily session rates")
		want := map[string][]string{}
		for _, name := range stores {
			want[name] = slices.DeleteFunc(r.entries("scan", name), func(l string) bool { return strings.Contains(l, `"A"`) })
			r.correct(0, "erase", name, "A").says("Committed")
		}
		check := func() {
			for _, name := range stores {
				if diff := cmp.Diff(want[name], r.entries("scan", name)); diff != "" {
					t.Errorf("%s:\n%s", name, diff)
				}
			}
			r.exits(3, "state", "get", "rates", "A", "--at", "1700000001000")
			r.ok("state", "get", "rates", "B", "--at", "1700000001000").says("r0")
			r.ok("state", "get", "rates", "B").says("corrected")
			r.ok("state", "get", "rates", "new").says("corrected")
		}
		if check(); !tier.IsLong() {
			return
		}
		r.w.OK(in.Stop())
		r.verify(0, "rates", "session", "closed-store", "owners")
		r.run("b")
		check()
		d.Process(everystate.Steps-1, everystate.Steps)
		if out := strings.Join(d.Output(), "\n"); strings.Contains(out, "daily A") || !strings.Contains(out, " corrected") {
			t.Error("final results lack the corrections")
		}
	})
}

// stateLetters appends the values of each key, and fails downstream for the value "bad".
func stateLetters() *topology.Builder {
	b, text := topology.NewUnordered(), serde.String()
	b.Stream(topology.NewTopic("in", text, text)).GroupByKey().
		Reduce("letters", store.FiniteKeys(10), func(a, b string) string { return a + b }).OnCommit().
		Filter(func(_, v string) bool {
			if v == "bad" {
				panic("a bad value")
			}
			return true
		}).To(topology.NewTopic("out", text, text))
	return b
}

func TestStateCorrectionIsCommittedOnceOrRefused(t *testing.T) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
		r := newStateRig(w, stateLetters)
		in := r.run("a")
		set := func(code int, value string, more ...string) outcome {
			t.Helper()
			return r.correct(code, append([]string{"set", "letters", "k", value, "--expect", "any"}, more...)...)
		}
		set(0, "idle")
		set(3, "bad").says("rolled back", "a bad value")
		set(2, strings.Repeat("x", 2<<20)).says("too large")
		set(2, "x", "--application", "other", "--instance", "a").says(`application "shop"`)

		isAborted := false
		w.Fake.ControlKey(int16(kmsg.EndTxn), func(req kmsg.Request) (kmsg.Response, error, bool) {
			resp := req.ResponseKind().(*kmsg.EndTxnResponse)
			resp.ErrorCode, isAborted = kerr.TransactionAbortable.Code, true
			return resp, nil, true
		})
		if set(0, "aborted"); !isAborted {
			t.Error("no commit has failed")
		}
		r.onWrite(func(serve func()) error {
			serve()
			w.Send("in", "k=+")
			w.Settled("shop", "in")
			return errors.New("the response is lost")
		})
		set(0, "lost").says("Committed")
		r.onWrite(func(serve func()) error {
			w.OK(in.Stop())
			serve()
			r.Config.OnProcessError = topology.Skip
			in = r.run("b")
			return nil
		})
		set(0, "moved")
		set(3, "bad").says("would skip")

		r.ok("pause", "--execute")
		set(3, "paused").says("resume")
		r.ok("resume", "--execute")
		set(0, "resumed")

		r.Config.HTTP.WriteToken = "wrong"
		set(1, "x").says("403")
		r.Config.HTTP.WriteToken = ""
		set(2, "x").says("KOLK_HTTP_WRITE_TOKEN")
		w.OK(in.Stop())
		r.run("old") // like an earlier release, it has no route
		r.Config.HTTP.WriteToken = "write"
		r.run("new")
		set(3, "x", "--instance", "new").says("http://old takes no corrections")

		var got []string
		for _, rec := range w.Read("out") {
			got = append(got, string(rec.Value))
		}
		want := strings.Fields("idle aborted lost lost+ moved resumed")
		if !slices.Equal(got, want) || len(r.journal()) != 5 {
			t.Errorf("output %q, want %q; journal: %+v", got, want, r.journal())
		}
	})
}
