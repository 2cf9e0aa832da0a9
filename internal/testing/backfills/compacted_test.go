//go:build scenarios

package backfills

import (
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
)

// The last records of a compacted topic give the right rows, but other updates on the way there.
func TestPastEventsOfACompactedTableGetAWarning(t *testing.T) {
	const warning = "Warning: output app.finals may get wrong results if compaction has removed records of levels."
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
		warns   bool
		isRight bool // the topic has all past events already, so none may be sent
	}{
		"changes":                    {events: steps, policy: "compact", warns: true},
		"changes without compaction": {events: steps, policy: "delete", isRight: true},
		"changes that ignore the old row": {policy: "compact", warns: true, isRight: true, events: func(s table) stream {
			return s.Changes(func(_ string, c topology.Change[int64]) int64 { return *c.New })
		}},
		"some updates of a join": {policy: "compact", warns: true, events: func(s table) stream {
			return s.Join(s.MapValues(double), func(a, b int64) int64 { return a + b }).Stream().Filter(isPositive)
		}},
		"some updates of a count": {policy: "compact", warns: true, events: func(s table) stream {
			counts := s.GroupBy(func(_ string, n int64) (string, int64) { return "all", n }).Count("counts", few)
			return counts.Stream().Filter(isPositive)
		}},
		"some updates that change a row": {policy: "compact", warns: true, events: func(s table) stream {
			return s.SkipUnchanged().Stream().Filter(isPositive)
		}},
		"filters and maps": {policy: "compact", isRight: true, events: func(s table) stream {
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
			expect := func(line string, warns bool, part string) {
				code, text := w.command(w.T.Context(), line)
				if code != 0 || strings.Contains(text, warning) != warns || !strings.Contains(text, part) {
					w.T.Errorf("%s exits with %d; want 0, %q and a warning: %v\n%s", line, code, part, warns, text)
				}
			}
			expect("backfill "+past, c.warns, "gets the past results")
			expect(execute+"s", false, "The stores are replaced.")
			checkKept()
			if c.isRight {
				expect(execute+past, c.warns, "Records sent to app.finals: 0.")
			}
		})
	}
}

// A table of events has the right rows only if the last record of each key gives its last event.
func TestTableOfTheEventsOfACompactedTableGetsAWarning(t *testing.T) {
	const warning = "Warning: store last may get wrong results if compaction has removed records of levels."
	type stream = topology.Stream[string, int64]
	levels := topology.NewTopic("levels", serde.String(), serde.JSON[int64]())
	for name, c := range map[string]struct {
		events func(b build) stream
		warns  bool
	}{
		"changes": {warns: true, events: func(b build) stream {
			return b.Table("s", levels, few).Changes(func(_ string, c topology.Change[int64]) int64 { return *c.New })
		}},
		"a filter": {warns: true, events: func(b build) stream {
			return b.Stream(levels).Filter(func(_ string, n int64) bool { return n < 3 })
		}},
		"a map": {events: func(b build) stream {
			return b.Stream(levels).MapValues(func(n int64) int64 { return 2 * n })
		}},
	} {
		inWorld(t, name, func(b build) { c.events(b).ToTable("last", few).Store() }, func(w *world) {
			w.Create("levels", 1, "cleanup.policy", "compact")
			w.deploy(false)
			w.Send("levels", "a=1", "b=2", "a=4")
			w.Wait(5 * time.Second)
			w.Compact()
			code, text := w.command(w.T.Context(), execute+"last")
			if code != 0 || strings.Contains(text, warning) != c.warns {
				w.T.Errorf("backfill exits with %d; want 0 and a warning: %v\n%s", code, c.warns, text)
			}
		})
	}
}
