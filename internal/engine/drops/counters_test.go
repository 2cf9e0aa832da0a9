package drops

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// books are what a task has written: the totals, and the place and reason of each dead letter.
type books struct {
	next, unjoined int64
	lost           map[string]meta.Lost
	letters        []string
}

func (b books) clone() books {
	return books{b.next, b.unjoined, maps.Clone(b.lost), slices.Clone(b.letters)}
}

func (b *books) lose(reason string, wall int64) {
	if b.lost == nil {
		b.lost = make(map[string]meta.Lost)
	}
	b.lost[reason] = meta.Lost{Records: b.lost[reason].Records + 1, Last: wall}
	b.letters = append(b.letters, fmt.Sprintf("__streams.errors.offset=%d kolk.reason=%s", b.next, reason))
}

func TestRecordHasOneLetterAndIsLostOnceAcrossRollbacks(t *testing.T) {
	for seed := range uint64(50) {
		random := rand.New(rand.NewPCG(seed, 0))
		var (
			g               *rig
			open, committed books
			saved           meta.Remarks // of the last commit
		)
		changeOwner := func() {
			g = newRig(t, Config{OnProcess: dead})
			g.operator.OnDrop, g.operator.LooksUpRows = []graph.DropRule{{Policy: dead}}, true
			inputs := []*meta.Meta{{Remarks: saved}, {}}
			first := random.IntN(2)
			g.Start(inputs[first])
			g.Start(inputs[1-first])
		}
		changeOwner()
		for step := range 200 {
			g.wall = int64(step + 1)
			switch n := random.IntN(20); {
			case n < 3:
				saved = g.Remarks()
				g.Committed()
				g.letters, committed = nil, open.clone()
			case n < 6:
				g.Rollback()
				g.letters, open = nil, committed.clone()
			case n < 7:
				changeOwner()
				open = committed.clone()
			default:
				process(g, &open, rand.New(rand.NewPCG(seed, uint64(open.next))))
			}
			letters := slices.Clone(committed.letters)
			for _, l := range g.letters {
				last := len(l.headers) - 1
				letters = append(letters, l.headers[last-3]+" "+l.headers[last])
			}
			equal(t, "letters", letters, open.letters)
			equal(t, "totals", g.Remarks(), meta.Remarks{Lost: open.lost, Unjoined: open.unjoined})
			equal(t, "totals that were handed out", saved.Lost, committed.lost)
			equal(t, "has uncommitted letters", g.HasUncommitted(), len(g.letters) > 0)
			if t.Failed() {
				t.Fatalf("seed %d, step %d", seed, step)
			}
		}
	}
}

// process takes the next record, and notes in b what must follow from its fate.
func process(g *rig, b *books, fate *rand.Rand) {
	r := g.take(b.next)
	*g.Node(g.operator).OwnRecordsIn()++
	switch fate.IntN(6) {
	case 0, 1:
		for range 1 + fate.IntN(3) { // once for each of its windows
			g.Of(g.operator, "late").Drop(r)
		}
		b.lose("late", g.wall)
	case 2:
		g.Fail("process", g.operator, r, errBad)
		b.lose("skipped", g.wall)
	case 3:
		g.Of(g.operator, "duplicate").Drop(r)
	case 4:
		g.Misses(g.operator, "no_row", "").Miss(r)
		b.unjoined++
	}
	b.next++
}

func TestTotalsHaveOnlyLosses(t *testing.T) {
	g, want := newRig(t, Config{}), make(map[string]meta.Lost)
	for _, reason := range []string{"no_row", "row_newer", "closed", "overflow", "skipped", "late", "expired", "ahead",
		"null_key", "null_value", "no_time"} {
		g.wall = 9
		g.Of(g.operator, reason).Drop(g.take(1))
		g.wall = 5 // the clock jumps back
		g.Of(nil, reason).Drop(g.take(2))
		want[reason] = meta.Lost{Records: 2, Last: 9}
	}
	g.Of(g.operator, "duplicate").Drop(g.take(3))
	g.Misses(new(graph.Node), "no_row", "no_row").Harmless().Miss(g.take(4))
	g.Misses(g.operator, "no_row", "").Miss(g.take(5)) // the node looks up no rows
	equal(t, "totals", g.Remarks(), meta.Remarks{Lost: want})
}

func TestChosenTopicsOutliveRollbacksAndOwners(t *testing.T) {
	open := func(inputs ...*meta.Meta) *rig {
		g := newRig(t, Config{})
		g.sub.Outputs = []*graph.Output{{}, {Dynamic: true}}
		for _, m := range inputs {
			g.Start(m)
		}
		return g
	}
	a, b, unread := meta.NameHash("a"), meta.NameHash("b"), &meta.Meta{PartitionTime: -1}
	g := open(unread)
	equal(t, "a new task", g.Chosen(), &meta.Chosen{})
	g.NoteChosen("a")
	g.Rollback()
	first := g.Remarks()
	g.wall += 5000
	g.NoteChosen("b")
	g.NoteChosen("b")
	equal(t, "two topics", g.Chosen(), &meta.Chosen{Last: map[uint32]int64{a: 1000, b: 1005}})
	g.wall += 5000
	g.NoteChosen("a")
	equal(t, "one again", g.Chosen(), &meta.Chosen{Last: map[uint32]int64{a: 1010, b: 1005}})
	equal(t, "the first list", first.Chosen, &meta.Chosen{Last: map[uint32]int64{a: 1000}})
	equal(t, "the next owner", open(&meta.Meta{Remarks: first}, &meta.Meta{}).Chosen(), first.Chosen)

	g = open(&meta.Meta{}, unread)
	for range 2 {
		equal(t, "after an owner that kept no list", g.Chosen(), &meta.Chosen{Since: 1000})
		g.wall += 5000
	}
	g.sub.Outputs = g.sub.Outputs[:1]
	equal(t, "without such a sink", g.Chosen(), nil)
}

func TestStraysAreNotedOnceAndOnlyWithOtherProducers(t *testing.T) {
	g := newRig(t, Config{})
	equal(t, "may belong, with kolk alone", g.Stray(g.operator), false)
	equal(t, "strays", g.Strays(), nil)
	g = newRig(t, Config{HasOtherProducers: true})
	for _, n := range slices.Concat(g.sub.Nodes, g.sub.Nodes) {
		equal(t, "may belong, with others", g.Stray(n), true)
	}
	equal(t, "strays", g.Strays(), g.sub.Nodes)
}
