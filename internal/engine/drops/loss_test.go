package drops

import (
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/input"
)

func TestMissesAreCountedByJoinAndCause(t *testing.T) {
	g, other := newRig(t, Config{}), &graph.Node{Name: "3"}
	g.Misses(g.operator, "never", "")
	g.Misses(g.operator, "row_newer", "late").Miss(g.take(7))
	g.Misses(g.operator, "no_row", "no_row").Miss(g.take(8))
	g.Misses(g.operator, "no_row", "").Miss(g.take(9))
	g.Misses(g.operator, "no_row", "").Miss(g.timer())
	g.Misses(other, "row_newer", "").Harmless().Miss(g.take(10))
	g.Rollback()
	for range 20 { // the order of a map varies
		equal(t, "misses", g.AllMisses(), []MissCount{{"3", "row_newer", 1}, {"4", "no_row", 3}, {"4", "row_newer", 1}})
	}
	equal(t, "drops", g.Dropped(), map[string]int64{"late": 1, "no_row": 1})
	equal(t, "calls of the hook", len(g.missed), 5)
	equal(t, "the first call", g.missed[0], Drop{Task: "2_3", Node: "4", Reason: "row_newer", Time: 50,
		Topic: "orders", Partition: 3, Offset: 7, Key: []byte("k"), Value: []byte("v")})
}

func TestLossHasTheEvidenceSinceTheLastCall(t *testing.T) {
	g := newRig(t, Config{HasMaxAhead: true})
	late, records := g.Of(g.operator, "late"), g.Node(g.operator).RecordsIn()
	want := Loss{Node: g.operator, Reason: "late", HasMaxAhead: true}
	equal(t, "before any loss", g.Losses(false), []Loss{want})

	*records, g.lateness = 4, Lateness{Behind: 140, FollowsNudge: true, End: 51}
	late.Drop(g.take(7))
	late.Drop(g.take(7)) // for a second window
	g.lateness = Lateness{Behind: 70, End: 60}
	late.Drop(g.timer()) // what timers send counts each time, and has no input
	late.Drop(g.timer())
	want.RecordsIn, want.Lost, want.Input = 4, 3, g.sub.Inputs[1]
	news := want
	news.MaxLateness, news.FollowsNudge, news.EndedAt, news.WasNudged = 90, true, 51, true
	equal(t, "with news", g.Losses(true), []Loss{news})
	g.Rollback()
	equal(t, "without news", g.Losses(false), []Loss{want})
	equal(t, "drops", g.Node(g.operator).Stats(), Stats{IsCounted: true, Dropped: map[string]int64{"late": 4}})
}

func TestMissIsOneLossUnlessItIsHarmless(t *testing.T) {
	for _, drop := range []string{"", "late"} {
		g := newRig(t, Config{})
		g.Of(nil, "skipped").Drop(g.take(6)) // of no operator
		misses := g.Misses(g.operator, "row_newer", drop)
		*g.Node(g.operator).RecordsIn() = 4
		misses.Miss(g.take(7))
		misses.Miss(g.timer())
		want := Loss{Node: g.operator, Reason: drop, RecordsIn: 4, Lost: 2, Input: g.sub.Inputs[1]}
		if drop == "" {
			want.Reason, want.Forwarded = "row_newer", true
		}
		equal(t, "losses", g.Losses(false), []Loss{want})
		misses.Harmless()
		equal(t, "harmless", g.Losses(false), []Loss{})
	}
}

func TestUncountedNodeHasTakenWhatItsParentsHave(t *testing.T) {
	g := newRig(t, Config{})
	g.fetch(0, input.Record{})
	g.fetch(1, input.Record{}, input.Record{Offset: 1}, input.Record{Offset: 2})
	for _, from := range []int{0, 1, 1} {
		equal(t, "error of Pop", g.queues.Pop(from), nil)
	}
	child := g.Node(&graph.Node{Parents: []*graph.Node{g.operator}})
	equal(t, "a source", g.Node(g.sub.Nodes[1]).Taken(), 2)
	equal(t, "below both sources", child.Taken(), 3)
	*g.Node(g.operator).RecordsIn() = 9
	equal(t, "below a counted node", child.Taken(), 9)
}

func TestAnOperatorIsCountedOnce(t *testing.T) {
	g := newRig(t, Config{})
	n := g.Node(g.operator)
	g.Of(g.operator, "late")
	equal(t, "at first", n.Stats(), Stats{})
	*n.OwnRecordsIn(), *n.Successes(), *n.Overtaken() = 3, 2, 1
	equal(t, "the count of its caller", n.RecordsIn(), nil)
	equal(t, "counts", []int64{n.Taken(), *n.Successes(), *n.Overtaken()}, []int64{3, 2, 1})
	equal(t, "stats", n.Stats(), Stats{IsCounted: true})
}
