//go:build scenarios

package backfills

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

const eraseAnn = erase + "--all-stores ann"

// use sends a record at the present event time.
func (w *world) use(customer string, units int) {
	w.SendAtOnce(&kgo.Record{Topic: "usage", Key: []byte(customer), Value: fmt.Append(nil, units), Timestamp: w.now})
	w.Wait(5 * time.Second)
}

func TestErasedKeyWithNewerRecords(t *testing.T) {
	inWorld(t, "a later store", added(func(b build, in topology.Stream[string, int64]) {
		in.GroupByKey().Reduce("s", few, sum).To(output[string, int64](b, ".table"))
	}), func(w *world) {
		w.begin(true)
		w.use("ann", 1000)
		w.traffic(20)
		w.exits(0, erase+"calls ann")
		w.deploy(false)
		w.use("ann", 7)
		for range 2 {
			w.exits(0, execute+"s", "keeps its present rows in s")
			if got := w.rows("app.table")[`"ann"`]; got != "7" {
				w.T.Errorf("ann has %s, want 7", got)
			}
		}
	})
	inWorld(t, "a store that the erase left out", func(b build) {
		customers := b.priced().GroupByKey()
		customers.Count("calls", few)
		customers.Reduce("s", few, sum).To(output[string, int64](b, ".table"))
	}, func(w *world) {
		w.history()
		w.exits(0, erase+"calls c3")
		w.exits(0, execute+"s")
		w.equalsTwin(".table")
	})
	inWorld(t, "a session that continues", func(b build) {
		b.priced().GroupByKey().Sessions(window.Sessions(time.Hour)).Count("s")
	}, func(w *world) {
		w.begin(false)
		w.use("ann", 1000)
		w.exits(0, eraseAnn)
		w.now = w.now.Add(time.Minute)
		w.use("ann", 7)
		defer w.keeps("app-s-changelog")()
		w.exits(verbs.Negative, execute+"s", `key "ann"`, "--allow-erased-history")
	})
	inWorld(t, "rows that cannot be kept", added(operators["ranking"]), func(w *world) {
		w.history()
		w.use("ann", 1000)
		w.exits(0, eraseAnn)
		w.use("ann", 7)
		untouched := w.keeps("app-s-changelog", "app.table")
		w.exits(verbs.Negative, execute+"s", `key "ann"`, "--allow-erased-history")
		untouched()
		w.exits(0, execute+"s --allow-erased-history", "is recomputed from all its records in s")
		w.equalsTwin(".table")
	})
}

type charge struct {
	Customer string
	Units    int64
}

// ranked ranks the customers of each hour, and sends invoices under other keys. It ranks no hour
// without units.
func ranked(b build) {
	hours := b.priced().GroupByKey().Windowed(hourly.Retain(10*time.Hour)).Reduce("hours", sum)
	hours.Final().Map(func(k window.Key[string], n int64) (string, charge) {
		return fmt.Sprint(k), charge{k.Key, n}
	}).To(output[string, charge](b, ".finals"))
	all := hours.Regroup(func(k window.Key[string], n int64) (string, *charge) {
		if n == 0 {
			return "all", nil
		}
		return "all", &charge{k.Key, n}
	})
	slots := topology.WindowTableTop(all, "top", 2, func(c *charge) int64 { return c.Units }).Slots()
	slots.To(topology.NewTopic(b.app+".table", window.JSONKeySerde[topology.Slot[string]](), serde.JSON[*charge]()))
}

func TestErasedKeyStaysOutOfRankings(t *testing.T) {
	begin := func(w *world, isOld bool) {
		w.begin(isOld)
		w.use("ann", 1000)
		w.traffic(40)
	}
	for _, isOrdered := range []bool{false, true} {
		inWorld(t, fmt.Sprint("closed, ordered=", isOrdered), ranked, func(w *world) {
			w.isOrdered = isOrdered
			begin(w, true)
			w.deploy(false)
			w.exits(0, eraseAnn)
			w.exits(0, execute+"hours", "stays erased in hours")
			w.lacks("ann", "app-hours-changelog", "app-top-changelog", "app-top-index-changelog", "app.table")
		})
	}
	inWorld(t, "with a newer record", ranked, func(w *world) {
		begin(w, true)
		w.deploy(false)
		w.exits(0, eraseAnn)
		w.use("ann", 100) // it ranks first only without the bug
		w.exits(0, execute+"hours", "keeps its present rows in hours")
		rows := fmt.Sprint(w.rows("app.table"))
		if strings.Count(rows, "ann") != 1 || !strings.Contains(rows, `"ann","Units":100}`) {
			w.T.Errorf("want only the newer record of ann: %s", rows)
		}
	})
	inWorld(t, "expired since", ranked, func(w *world) {
		begin(w, false)
		w.exits(0, eraseAnn)
		w.traffic(300)
		defer w.keeps("app.table")()
		w.exits(0, execute+"hours", "withheld from app.table, because of erased keys: 2")
		w.exits(0, execute+"top")
	})
	inWorld(t, "expired only upstream", ranked, func(w *world) {
		begin(w, false)
		w.now = w.now.Add(30 * time.Hour)
		w.use("ann", 0)
		w.exits(0, eraseAnn)
		w.exits(0, execute+"hours")
		w.lacks("ann", "app-top-changelog", "app-top-index-changelog", "app.table")
	})
	inWorld(t, "a newer record has expired only upstream", ranked, func(w *world) {
		w.begin(false)
		w.use("ann", 1000)
		w.exits(0, eraseAnn)
		w.use("ann", 700)
		w.traffic(40)
		w.now = w.now.Add(30 * time.Hour)
		w.use("ann", 0)
		untouched := w.keeps("app-top-changelog", "app.table")
		w.exits(verbs.Negative, execute+"hours", `key "ann"`, `store "top"`, "--allow-erased-history")
		untouched()
		w.exits(0, execute+"hours --allow-erased-history", "is recomputed from all its records in top")
		w.equalsTwin(".table")
		w.exits(0, eraseAnn)
		w.exits(0, execute+"hours")
		w.lacks("ann", "app-top-changelog", "app-top-index-changelog", "app.table")
	})
	inWorld(t, "past results under other keys", func(b build) {
		if b.isOld {
			b.priced().GroupByKey().Windowed(hourly.Retain(10*time.Hour)).Reduce("hours", sum)
		} else {
			ranked(b)
		}
	}, func(w *world) {
		begin(w, true)
		w.exits(0, erase+"hours ann")
		w.traffic(300)
		w.deploy(false)
		w.traffic(30)
		w.exits(0, execute+"hours --send-past app.finals")
		w.lacks("ann", "app.table")
		want := w.rows("ref.finals")
		maps.DeleteFunc(want, func(_, value string) bool { return strings.Contains(value, "ann") })
		if got := w.rows("app.finals"); !maps.Equal(got, want) {
			w.T.Errorf("invoices:\n got %q\nwant %q", got, want)
		}
	})
}
