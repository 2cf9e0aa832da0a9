//go:build scenarios

package backfills

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
)

// The last records of a compacted topic give the right rows, but other updates on the way there.
func TestPastEventsOfACompactedTableAreRefused(t *testing.T) {
	type (
		table  = topology.Table[string, int64]
		stream = topology.Stream[string, int64]
	)
	levels := topology.NewTopic("levels", serde.String(), serde.JSON[int64]())
	isPositive := func(_ string, n int64) bool { return n > 0 }
	double := func(n int64) int64 { return 2 * n }
	steps := func(s table) stream {
		return s.Changes(func(_ string, c topology.Change[int64]) int64 {
			if c.Old != nil {
				return *c.New - *c.Old
			}
			return *c.New
		})
	}
	for name, c := range map[string]struct {
		events  func(table) stream
		policy  string
		refuses bool
	}{
		"changes":                    {events: steps, policy: "compact", refuses: true},
		"changes without compaction": {events: steps, policy: "delete"},
		"some updates of a join": {policy: "compact", refuses: true, events: func(s table) stream {
			return s.Join(s.MapValues(double), func(a, b int64) int64 { return a + b }).Stream().Filter(isPositive)
		}},
		"some updates of a count": {policy: "compact", refuses: true, events: func(s table) stream {
			counts := s.GroupBy(func(_ string, n int64) (string, int64) { return "all", n }).Count("counts", few)
			return counts.Stream().Filter(isPositive)
		}},
		"some updates that change a row": {policy: "compact", refuses: true, events: func(s table) stream {
			return s.SkipUnchanged().Stream().Filter(isPositive)
		}},
		"filters and maps": {policy: "compact", events: func(s table) stream {
			s.Store()
			return s.MapValues(double).Stream().Filter(isPositive)
		}},
	} {
		inWorld(t, name, func(b build) {
			c.events(b.Table("s", levels, few)).To(topology.NewTopic(b.app+".finals", serde.String(), serde.JSON[int64]()))
		}, func(w *world) {
			w.Create("levels", 1, "cleanup.policy", c.policy)
			w.deploy(false)
			for _, record := range []string{"a=1", "b=2", "a=4", "c=8"} {
				w.Send("levels", record)
				w.Wait(5 * time.Second)
			}
			w.Compact()
			checkKept := w.keeps("app.finals")
			const past = "s --send-past app.finals"
			w.exits(0, execute+"s", "The stores are replaced.")
			if c.refuses {
				w.exits(verbs.Negative, execute+past, "compaction may have removed records of levels", "--start")
			} else {
				w.exits(0, execute+past, "Records sent to app.finals: 0.")
			}
			checkKept()
		})
	}
}

// A table of events has the right rows only if the last record of each key gives its last event.
func TestBackfillDeletesNoRightRowAfterCompaction(t *testing.T) {
	type stream = topology.Stream[string, int64]
	levels := topology.NewTopic("levels", serde.String(), serde.JSON[int64]())
	low := func(b build) stream { return b.Stream(levels).Filter(func(_ string, n int64) bool { return n < 3 }) }
	for name, c := range map[string]struct {
		events      func(b build) stream
		isCompacted bool
		code        int
		says        string
	}{
		"a filter":              {low, true, 0, "Rows of last that were kept, although the recomputation differs: 1."},
		"a filter, and no gaps": {low, false, 0, "last 0 0 0 2"},
		"a filter, and a count": {low, true, verbs.Negative, "compaction may have removed"},
		"a map": {func(b build) stream {
			return b.Stream(levels).MapValues(func(n int64) int64 { return 2 * n })
		}, true, 0, "last 0 0 0 2"},
		"a new key": {func(b build) stream {
			return b.Stream(levels).SelectKey(func(_ string, n int64) string { return fmt.Sprint(n) })
		}, true, verbs.Negative, "compaction may have removed"},
		"changes": {func(b build) stream {
			return b.Table("s", levels, few).Changes(func(_ string, c topology.Change[int64]) int64 { return *c.New })
		}, true, verbs.Negative, "compaction may have removed"},
	} {
		inWorld(t, name, func(b build) {
			last := c.events(b).ToTable("last", few)
			last.Store()
			last.To(topology.NewTopic(b.app+".table", serde.String(), serde.JSON[int64]()))
			if name == "a filter, and a count" {
				last.GroupBy(func(_ string, n int64) (string, int64) { return "all", n }).Count("counts", few)
			}
		}, func(w *world) {
			w.Create("levels", 1, "cleanup.policy", "compact")
			w.deploy(false)
			for _, record := range []string{"a=1", "a=4", "b=2"} { // the last one is never compacted
				w.Send("levels", record)
				w.Wait(5 * time.Second)
			}
			if c.isCompacted {
				w.Compact()
			}
			checkKept := w.keeps("app.table")
			w.exits(c.code, execute+"last", c.says)
			checkKept()
			if name == "a filter" {
				w.exits(0, execute+"last --allow-missing-history", "last 0 0 1 1", "Records sent to app.table: 1.")
			}
		})
	}
}

func TestBackfillKeepsRightRowsThatCompactionHides(t *testing.T) {
	levels := topology.NewTopic("levels", serde.String(), serde.JSON[int64]())
	low := func(b build) topology.Stream[string, int64] {
		return b.Stream(levels).Filter(func(_ string, n int64) bool { return n < 3 })
	}
	send := func(w *world, records ...string) {
		for _, record := range records {
			w.Send("levels", record)
			w.Wait(5 * time.Second)
		}
	}
	inWorld(t, "a savepoint", func(b build) {
		last := low(b).ToTable("last", few)
		last.Store()
		last.To(output[string, int64](b, ".table"))
	}, func(w *world) {
		w.Create("levels", 1, "cleanup.policy", "compact")
		w.deploy(false)
		send(w, "a=1")
		start := w.savepoint()
		send(w, "a=2", "a=4", "b=2")
		w.Compact()
		defer w.keeps("app.table")()
		w.exits(verbs.Negative, execute+"last --start "+start, "compaction may have removed")
	})
	inWorld(t, "events as a table", func(b build) { low(b).To(output[string, int64](b, ".finals")) }, func(w *world) {
		w.Create("levels", 1, "cleanup.policy", "compact")
		w.deploy(false)
		send(w, "a=1", "a=4", "b=2")
		w.Compact()
		defer w.keeps("app.finals")()
		w.exits(verbs.Negative, w.all("--table app.finals"), "compaction may have removed")
	})
}

func TestStartBringsNoDeletedRowBack(t *testing.T) {
	levels := topology.NewTopic("levels", serde.String(), serde.JSON[int64]())
	for name, opts := range map[string][]topology.TableOption{"changelog": nil, "source": {topology.SourceIsChangelog()}} {
		inWorld(t, name, func(b build) {
			b.Table("s", levels, few, opts...).GroupBy(func(_ string, n int64) (string, int64) { return "all", n }).
				Count("counts", few).To(output[string, int64](b, ".table"))
		}, func(w *world) {
			w.Create("levels", 1, "cleanup.policy", "compact", "delete.retention.ms", "60000")
			w.deploy(false)
			w.Send("levels", "a=1", "b=1")
			w.Wait(5 * time.Second)
			start := " --start " + w.savepoint()
			compactAfter := func(records ...*kgo.Record) {
				w.SendAtOnce(records...)
				for range 2 {
					w.Wait(70 * time.Second)
					w.Send("levels", "b=2")
					w.Compact()
				}
			}
			compactAfter(&kgo.Record{Topic: "levels", Key: []byte("a"), Value: []byte("2")})
			w.exits(0, "backfill --all"+start)
			compactAfter(&kgo.Record{Topic: "levels", Key: []byte("a")})
			w.exits(verbs.Negative, w.all(start), "has removed its tombstone from levels")
			w.exits(verbs.Negative, execute+"counts"+start, "has removed its tombstone from levels")
			if rows := w.rows("app.table"); rows[`"all"`] != "1" {
				w.T.Errorf("the counts are %q", rows)
			}
		})
	}
}
