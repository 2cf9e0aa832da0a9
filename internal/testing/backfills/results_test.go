//go:build scenarios

package backfills

import (
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
)

func TestBugIsRepairedBesideTraffic(t *testing.T) {
	for _, isOrdered := range []bool{false, true} {
		inWorld(t, fmt.Sprint("ordered=", isOrdered), metering, func(w *world) {
			w.isOrdered = isOrdered
			w.history()
			w.add(w.config(), false)
			untouched := w.keeps("app-hours-changelog", "app.table")
			w.exits(0, "backfill hours periods", "hours", "top-index", "app.finals gets no past", "Nothing was changed")
			untouched()

			var producing sync.WaitGroup
			producing.Go(func() {
				for range 40 {
					w.produce(1)
					<-time.After(150 * time.Millisecond)
				}
			})
			dir := w.T.TempDir()
			w.exits(0, "backfill hours periods --execute --save "+dir, "The stores are replaced")
			producing.Wait()
			w.Wait(20 * time.Second)
			saved, _ := filepath.Glob(dir + "/*")
			w.exits(0, "savepoint inspect "+saved[0], "hours")
			w.continuesLikeTwin()
			w.equalsTwin(".table", "-periods-changelog", "-top-changelog", "-calls-changelog")
			if got, want := len(w.records("app.finals")), len(w.records("ref.finals")); got != want {
				w.T.Errorf("%d final results, want %d", got, want)
			}

			untouched = w.keeps("app-seen-changelog", "app-calls-changelog", "app-hours-changelog", "app.table")
			w.exits(0, execute+"hours --send-past app.finals")
			w.equalsTwin(".finals")
			w.exits(0, execute+"hours periods --send-past app.finals", "sent to app.finals: 0")
			untouched()

			w.OK(w.running[0].Stop()) // the standbys take over
			w.continuesLikeTwin()
			w.equalsTwin(".table", "-top-changelog")
		})
	}
}

func TestNewStoreGetsItsHistory(t *testing.T) {
	for name, declare := range operators {
		for _, since := range []int{0, 15} {
			inWorld(t, fmt.Sprint(name, "/", since), added(declare), func(w *world) {
				w.isOrdered = name == "windows of finals" && since == 0
				w.history()
				w.traffic(since)
				if name == "InOrder upstream" && since == 0 { // its buffer lacks records
					w.exits(verbs.Negative, execute+"s", "after newer records")
					return
				}
				if !strings.Contains(w.health(), "`backfill s`") {
					w.T.Errorf("no notice names the command: %s", w.health())
				}
				untouched := w.keeps("app-calls-changelog", "app.finals")
				w.exits(0, execute+"s")
				w.Wait(time.Second)
				untouched()
				w.Wait(20 * time.Second)
				if h := w.health(); strings.Contains(h, "`backfill s`") || strings.Contains(h, "`backfill STORE`") {
					w.T.Errorf("a notice stays: %s", h)
				}
				w.continuesLikeTwin()
				if name == "sessions" && since > 0 { // those that were sent without their beginnings have other keys
					w.exits(0, execute+"s --send-past app.finals", "Records that stay in app.finals")
					got := w.rows("app.finals")
					for key, want := range w.rows("ref.finals") {
						if got[key] != want {
							w.T.Errorf("%s: got %q, want %q", key, got[key], want)
						}
					}
					return
				}
				if len(w.records("ref.finals")) > 0 {
					w.exits(0, execute+"s --send-past app.finals")
				}
				w.equalsTwin(".table", ".finals")
			})
		}
	}
}

func TestAggregateAddedToATable(t *testing.T) {
	inWorld(t, "count", func(b build) {
		latest := b.Table("latest", usage, few)
		latest.Store()
		if !b.isOld {
			latest.GroupBy(regrouped).Count("s", few).To(output[string, int64](b, ".table"))
		}
	}, func(w *world) {
		w.history()
		for i := range 6 { // each group gets a row, and then loses more
			w.Send("usage", fmt.Sprint("c0=", i))
		}
		w.Wait(time.Second)
		w.Send("usage", "c1=0", "c2=0", "c3=0", "c4=0", "c5=0")
		w.Wait(time.Second)
		notices := func(want bool) {
			w.T.Helper()
			for _, subject := range []string{"rows of store s", "counts of store s"} {
				if strings.Contains(w.health(), subject) != want {
					w.T.Errorf("%q, want %t: %s", subject, want, w.health())
				}
			}
		}
		notices(true)
		w.exits(0, execute+"s")
		w.traffic(10)
		notices(false)
		w.deploy(false)
		notices(false)
		w.equalsTwin(".table")
		w.exits(0, "reconcile")
	})
}

func TestRowsThatOnlyTheBugHasMadeAreDeleted(t *testing.T) {
	inWorld(t, "keys", func(b build) {
		b.priced().GroupBy(func(_ string, n int64) string { return fmt.Sprint(n) }).Count("s", few).
			To(output[string, int64](b, ".table"))
	}, func(w *world) {
		w.history()
		w.exits(0, execute+"s", "s 30 0 30 30", "sent to app.table: 60")
		w.equalsTwin(".table", "-s-changelog")
	})
}

func TestTableUpstreamMustBeRight(t *testing.T) {
	inWorld(t, "groups", groups, func(w *world) {
		w.history()
		w.exits(verbs.Negative, execute+"groups", `store "s" upstream has other rows`)
		w.exits(0, execute+"s")
		w.traffic(20)
		w.equalsTwin(".table", "-s-changelog")
	})
}

func TestMissingHistoryNeedsASavepointOrTheFlag(t *testing.T) {
	inWorld(t, "retention", totals, func(w *world) {
		w.begin(false)
		w.traffic(30)
		dir := w.T.TempDir()
		w.exits(0, "savepoint create --execute "+dir)
		ends, err := w.Admin.ListEndOffsets(w.T.Context(), "usage")
		w.OK(err)
		_, err = w.Admin.DeleteRecords(w.T.Context(), ends.Offsets())
		w.OK(err)
		w.deploy(true)
		w.traffic(1)
		w.deploy(false)
		w.exits(verbs.Negative, execute+"s", "retention has removed records of usage")
		w.exits(0, execute+"s --start "+dir, "s 0 1 0 5")
		w.equalsTwin(".table", "-s-changelog")
		w.exits(0, execute+"s --allow-missing-history", "Accepted: retention", "s 0 1 5 0")
	})
	inWorld(t, "rows that are newer than the records", metering, func(w *world) {
		w.begin(false)
		w.now = w.now.Add(-24 * time.Hour)
		w.traffic(20)
		w.exits(verbs.Negative, execute+"periods", "finds fewer rows")
	})
}

const erase = "state erase --execute --instance localhost:1 "

func (w *world) lacks(key string, topics ...string) {
	w.T.Helper()
	for _, topic := range topics {
		if rows := w.rows(topic); len(rows) == 0 || strings.Contains(fmt.Sprint(rows), key) {
			w.T.Errorf("%s is empty, or has %s: %q", topic, key, rows)
		}
	}
}

func TestErasedKeyStaysErased(t *testing.T) {
	for _, isOrdered := range []bool{false, true} {
		inWorld(t, fmt.Sprint("downstream, ordered=", isOrdered), groups, func(w *world) {
			w.isOrdered = isOrdered
			w.history()
			w.exits(0, erase+"s c3")
			w.exits(0, execute+"s", "stays erased in s")
			w.lacks("c3", "app-s-changelog")
			var customers int64
			for _, n := range w.Counts("app-groups-changelog") {
				customers += n
			}
			if customers != 5 {
				w.T.Errorf("the groups have %d customers, want 5", customers)
			}
			w.traffic(30)
			defer w.keeps("app.table")()
			w.exits(0, execute+"s", "keeps its present rows in s", "s 0 0 0 6")
			w.exits(0, execute+"groups")
		})
	}
	inWorld(t, "in a later store", added(operators["distinct"]), func(w *world) {
		w.history()
		w.exits(0, erase+"calls c3")
		w.exits(0, execute+"s --send-past app.finals", "stays erased in s")
		w.lacks("c3", "app-s-changelog", "app.finals")
	})
}

func TestRefusals(t *testing.T) {
	inWorld(t, "settings and stores", metering, func(w *world) {
		w.exits(verbs.Negative, execute+"hours", "deploy this build first")
		w.history()
		defer w.keeps("app-hours-changelog")()
		w.exits(verbs.Negative, execute+"nothing", `no task writes a store "nothing"`)
		w.exits(verbs.Negative, execute+"seen", `store "seen" is no aggregate`)
		w.exits(verbs.Negative, execute+"hours --send-past usage", "cannot get past results")
		w.change = func(s *verbs.Service) { s.NoSideEffects = false }
		w.exits(verbs.Negative, execute+"hours", "NoSideEffects")
		w.change = func(s *verbs.Service) { s.Config.Guarantee = kolk.AtLeastOnce }
		w.exits(verbs.Negative, execute+"hours", "under at-least-once")

		w.change = nil
		w.stop()
		c := w.config()
		c.Guarantee = kolk.AtLeastOnce // its acknowledgements are those of 0.4.0
		w.add(c, false)
		w.exits(verbs.Negative, execute+"hours", "would not reopen its tasks")
	})
	inWorld(t, "an output that is read again", func(b build) {
		totals(b)
		b.Stream(output[string, int64](b, ".table")).GroupByKey().Count("updates", few)
	}, func(w *world) { w.exits(verbs.Negative, execute+"s", "which the topology reads again") })
	inWorld(t, "a grown input", totals, func(w *world) {
		w.SendN(200, func(i int) *kgo.Record {
			return &kgo.Record{Topic: "usage", Key: fmt.Append(nil, i), Value: []byte("1")}
		})
		w.deploy(false)
		w.exits(verbs.Negative, execute+"s", "more partitions")
	})
	inWorld(t, "records in flight", groups, func(w *world) {
		w.history()
		w.stop()
		w.Send("app-groups-repartition", "1=unread")
		w.exits(verbs.Negative, execute+"s", "still in flight")
	})
}

func TestMaxAhead(t *testing.T) {
	for _, isOrdered := range []bool{false, true} {
		inWorld(t, fmt.Sprint("records of a long recomputation, ordered=", isOrdered), metering, func(w *world) {
			w.isOrdered, w.maxAhead, w.now = isOrdered, time.Minute, time.Now().Add(-5*time.Hour)
			w.history()
			h := w.holdAt(kmsg.AddOffsetsToTxn, true, "hours periods --max-pause 10m")
			w.Wait(4 * time.Minute)
			w.traffic(1)
			w.succeeds(h)
			w.equalsTwin(".table")
		})
	}
	inWorld(t, "a record that is no longer ahead", totals, func(w *world) {
		w.maxAhead, w.now = time.Second, time.Now().Add(-5*time.Minute+15*time.Second)
		w.begin(false)
		w.traffic(1)
		w.exits(verbs.Negative, execute+"s", "MaxAhead")
	})
}
