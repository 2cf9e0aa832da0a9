//go:build scenarios

package erasing

import (
	"encoding/json/v2"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/instance/correction"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

const eraseAnn = "state erase --all-stores ann --execute"

var hours = window.Tumbling(time.Hour).Retain(10 * time.Hour)

type usage struct {
	Who   string
	Units int64
}

func units(u usage) int64 { return u.Units }

// billing ranks the customers of each hour, and ranks the slots of that ranking again.
func billing(b *topology.Builder) {
	customers := b.Stream(in).GroupByKey()
	customers.Count("totals", many)
	all := customers.Windowed(hours).Count("hours").
		Regroup(func(k window.Key[string], n int64) (string, usage) { return "all", usage{k.Key, n} })
	all.CountDistinct("active", func(u usage) string { return u.Who })
	top := topology.WindowTableTop(all, "top", 2, units)
	top.Final().To(topology.NewTopic("out", window.JSONKeySerde[string](), serde.JSON[[]usage]()))
	slots := top.Slots().Regroup(func(_ window.Key[topology.Slot[string]], u usage) (string, usage) { return "all", u })
	topology.WindowTableTop(slots, "best", 1, units)
}

func (w *world) closeAnHour() {
	w.send(0, "ann ann ann anna anna cy")
	w.send(2, "ann a b c d e f")
	w.run(0, "state scan best").Says(`"ann","Units":3`)
}

func (w *world) expectAnnUnranked() {
	w.T.Helper()
	w.run(0, "state scan top").Lacks(`"ann"`).Says(`"anna","Units":2`, `"cy","Units":1`)
	w.run(0, "state scan best").Lacks(`"ann"`).Says(`"anna","Units":2`)
	w.run(0, "state get active all").Says("T01:00:00Z 2 ")
}

func TestCorrectionsReachClosedWindows(t *testing.T) {
	inWorld(t, 2, billing, func(w *world) {
		w.closeAnHour()
		w.run(0, "state erase hours ann --execute")
		w.Wait(5 * time.Second)
		w.expectAnnUnranked()
		w.run(0, "state set hours cy 9 --execute --window", start.Format(time.RFC3339))
		w.send(4, "a b c d e f")
		w.run(0, "state scan best").Says(`"cy","Units":9`)
		if n := len(w.Read("out")); n != 2 {
			t.Errorf("%d final results of 2 windows", n)
		}
	})
}

func TestOneCommandErasesEverywhere(t *testing.T) {
	for _, isOrdered := range []bool{false, true} {
		inWorld(t, 2, func(b *topology.Builder) {
			if isOrdered {
				apptest.Strict(b)
			}
			billing(b)
		}, func(w *world) {
			w.closeAnHour()
			w.run(0, "state erase --all-stores ann").Says("totals 1", "hours 2", "top-index 2", "Nothing was changed")
			w.run(0, "state journal").Says("No corrections")
			out := w.run(0, eraseAnn).Says("Committed").Lacks("expired")
			if n := strings.Count(out.Text, "inputs: in"); n != 1 {
				t.Errorf("the inputs are listed %d times", n)
			}
			w.expectAnnUnranked()
			w.run(3, "state get totals ann --changelog")
			w.run(3, "state get hours ann --changelog")
			w.run(0, "state get totals anna")
			w.run(0, eraseAnn).Says("Found no row")
		})
	}
}

// The filter keeps the ranking's clock behind, so it retains a window that has expired upstream.
func TestRankingLosesARowThatHasExpiredUpstream(t *testing.T) {
	inWorld(t, 1, func(b *topology.Builder) {
		all := b.Stream(in).GroupByKey().Windowed(hours).Count("hours").
			Regroup(func(k window.Key[string], n int64) (int64, *usage) {
				if k.Key == "test" {
					return 1, nil
				}
				return 1, &usage{k.Key, n}
			})
		all.CountDistinct("active", func(u *usage) string { return u.Who })
		topology.WindowTableTop(all, "top", 2, func(u *usage) int64 { return u.Units })
	}, func(w *world) {
		w.send(0, "ann ann ann anna anna cy")
		w.send(30, "test")
		w.run(3, "state get hours ann")
		w.run(3, eraseAnn+" --except hours")
		w.run(0, "state scan top").Says(`"ann"`)
		w.run(0, eraseAnn).Says("Committed", "1 in app-hours-changelog").Lacks("app-top-index-changelog")
		w.run(0, "state scan top --changelog").Lacks(`"ann"`).Says(`"anna"`, `"cy"`)
		w.run(0, "state get active 1").Says("T01:00:00Z 2 ")
	})
}

func TestExpiredWindowsAreListedAndJournaled(t *testing.T) {
	inWorld(t, 1, billing, func(w *world) {
		w.closeAnHour()
		w.send(30, "cy")
		w.run(0, "state erase hours ann --execute").Says("windows that have expired: app-hours-changelog")
		w.run(0, eraseAnn).Says("2 in app-hours-changelog", "2 in app-top-index-changelog")
		var journal []correction.Entry
		w.OK(json.Unmarshal([]byte(w.run(0, "state journal -o json").Text), &journal))
		for _, name := range []string{"totals", "hours", "top", "active"} {
			i := slices.IndexFunc(journal, func(e correction.Entry) bool { return e.Concerns(name, []byte("ann")) })
			if i < 0 || journal[i].FoundNothing() != (name != "totals") {
				t.Errorf("%s has entry %d of %+v", name, i, journal)
			}
		}
	})
}

func TestInterruptedEraseIsFinishedByTheNext(t *testing.T) {
	for _, writes := range []int{1, 4, 7} {
		inWorld(t, 2, billing, func(w *world) {
			w.closeAnHour()
			w.tamper = func(body string) (string, error) {
				if writes == 0 {
					return "", errors.New("connection refused")
				}
				writes -= strings.Count(body, `"Execute":true`)
				return body, nil
			}
			w.run(1, eraseAnn+" --wait 3s").Says("unfinished").Lacks("Committed")
			w.tamper = nil
			w.OK(w.instance.Stop())
			w.start()
			w.run(0, eraseAnn)
			w.expectAnnUnranked()
			w.run(3, "state get totals ann")
		})
	}
}

func TestStoresThatKeepTheKeyAreNamed(t *testing.T) {
	inWorld(t, 2, func(b *topology.Builder) {
		b.GlobalTable("global", other, many)
		rows := b.Table("rows", in, many)
		rows.GroupBy(func(_, payer string) (string, string) { return payer, payer }).Count("paid", many)
		rows.Stream().GroupByKey().Count("updates", many)
	}, func(w *world) {
		w.send(0, "ann=ann bob=bob cy=bob")
		w.run(0, eraseAnn+" --except updates").Says("global: store", "updates: left out").Lacks("Refused")
		w.run(3, "state get paid ann") // its group was empty once the delete had arrived
		w.run(0, "state get updates ann")
		w.run(3, "state erase --all-stores bob --execute").Says("paid: the group is not empty", "refused in paid")
		w.run(3, "state get updates bob")
		w.run(0, "state get paid bob").Says("bob 1")
	})
}

func TestMistakesEraseNothing(t *testing.T) {
	inWorld(t, 1, billing, func(w *world) {
		w.send(0, "ann")
		w.run(2, "state erase ann --execute")
		w.run(2, "state erase totals ann --except hours --execute").Says("--except needs")
		w.run(2, eraseAnn+" --except huors").Says("huors")
		w.run(2, eraseAnn+" --partition 0").Says("about one store")
		w.run(3, eraseAnn+" --except totals,hours,active,top,best").Says("no store can")
		w.run(0, "state journal").Says("No corrections")
	})
}

// A task without event time gave a new row the time 0. It expired at once, and left a window of
// 1970 in the changelog downstream, which no erase could find.
func TestNewRowWithATTLIsReadableOrRefused(t *testing.T) {
	inWorld(t, 2, func(b *topology.Builder) {
		b.Stream(in).SelectKey(func(_, v string) string { return v }).ToTable("rows", store.TTL(time.Hour)).
			Changes(func(k string, _ topology.Change[string]) string { return k }).GroupByKey().Windowed(hours).Count("changes")
	}, func(w *world) {
		everywhere := func(key string) string { return fmt.Sprintf("a=%s b=%[1]s c=%[1]s d=%[1]s e=%[1]s", key) }
		w.send(0, everywhere("a")) // d is in the other partition
		w.run(3, "state set rows d x --execute").Says("expire at once")
		w.send(0, "a=d")
		w.send(30, everywhere("a"))
		w.Wait(time.Minute)
		w.send(60, everywhere("a"))
		w.run(3, "state set rows d x --execute").Says("expire at once") // its task is idle
		w.send(60, "a=d")
		w.run(0, "state erase rows d --execute").Says("Committed")
		w.run(0, "state set rows d x --execute")
		w.Wait(time.Minute)
		w.run(0, "state get rows d")
	})
}

func TestBackfillKeepsOutAKeyThatHadNoRow(t *testing.T) {
	isFixed := false
	inWorld(t, 2, func(b *topology.Builder) {
		b.Stream(in).Filter(func(k, _ string) bool { return isFixed || k == "cy" }).GroupByKey().Count("totals", many)
	}, func(w *world) {
		w.send(0, "ann bob cy")
		w.run(0, eraseAnn).Says("Found no row")
		w.OK(w.instance.Stop())
		isFixed = true
		w.start()
		w.run(0, "backfill totals --execute --save", t.TempDir()+"/old")
		w.run(0, "state scan totals --changelog").Says("bob").Lacks("ann")
	})
}

func TestOneErasureLogsOneWriteRequest(t *testing.T) {
	inWorld(t, 2, billing, func(w *world) {
		w.closeAnHour()
		expect := func(want int) {
			t.Helper()
			if got := strings.Count(w.log.String(), `level=WARN msg="write request"`); got != want {
				t.Errorf("%d warnings, want %d:\n%s", got, want, &w.log)
			}
		}
		w.run(0, "state erase --all-stores ann")
		expect(0)
		w.run(0, eraseAnn)
		expect(1)
		w.run(0, eraseAnn)
		expect(2)
	})
}

func TestBackfillHasOneLineForOneErasure(t *testing.T) {
	inWorld(t, 2, func(b *topology.Builder) {
		s := b.Stream(in)
		s.GroupByKey().Count("totals", many)
		s.GroupByKey().Count("visits", many)
		s.GroupBy(func(_, v string) string { return v }).Count("skus", many)
	}, func(w *world) {
		w.send(0, "ann=tea bob=tea")
		w.run(0, "state erase --all-stores ann --execute --reason gdpr")
		out := w.run(0, "backfill totals visits skus --execute --no-save").Lacks("`state erase").
			Says("The key that was erased at ", `(reason "gdpr") stays erased in totals, visits, and was not found in skus.`)
		if n := strings.Count(out.Text, "The key "); n != 1 {
			t.Errorf("the erasure has %d lines: %s", n, out.Text)
		}
	})
}
