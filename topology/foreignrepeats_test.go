package topology_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
)

// answer delivers the first n responses that are held back.
func (w *world) answer(n int) {
	w.t.Helper()
	w.queue, w.late = slices.Clone(w.late[:n]), w.late[n:]
	if err := w.settle(); err != nil {
		w.t.Fatal(err)
	}
}

// forgetMemory commits, and gives the tasks new operators, as a restart does.
func (w *world) forgetMemory() {
	w.t.Helper()
	w.commit()
	for _, task := range w.tasks {
		if err := task.Rollback(); err != nil {
			w.t.Fatal(err)
		}
	}
}

// eachLeftTable is eachForeignJoin, also with the tables whose times do not show an update.
func eachLeftTable(t *testing.T, test func(t *testing.T, begin func() *world)) {
	lefts := maps.Clone(leftTables)
	lefts["restored from its source"] = func(b *topology.Builder, in leftTopic) textTable {
		return b.Table("l", in, few, topology.SourceIsChangelog())
	}
	lefts["joined"] = func(b *topology.Builder, in leftTopic) textTable {
		notes := b.Table("notes", topology.NewTopic("notes", serde.String(), serde.String()), few)
		return b.Table("l", in, few).LeftJoin(notes, func(v string, _ *string) string { return v })
	}
	for kind, join := range foreignJoins {
		for name, left := range lefts {
			t.Run(kind+" "+name, func(t *testing.T) {
				top := build(t, func(b *topology.Builder) { join(left(b, words), b.Table("r", more, few)).To(joinedTopic) })
				test(t, func() *world { return start(t, top) })
			})
		}
	}
}

func TestForeignJoinSendsTheLastValueOnce(t *testing.T) {
	eachLeftTable(t, func(_ *testing.T, begin func() *world) {
		for _, updates := range []string{
			"k=a:new@2 k=a:paid@3 k=a:sent@4",
			"k=a:new@4 k=a:paid@4 k=a:sent@4",
			"k=a:new@2 k=a:new@2 k=a:sent@4",
			"k=a:new@2 k=b:paid@3 k=a:sent@4",
			"k=a:new@2 k=∅@3 k=a:sent@4",
		} {
			w := begin()
			w.send("more", "a=1@1", "b=2@1")
			w.held = answers
			w.send("words", strings.Fields(updates)...)
			for len(w.late) > 0 {
				w.answer(1)
			}
			w.wants("joined", "k=a:sent1@4")
			w.held = ""
			w.send("more", "a=1@5", "a=3@6")
			w.wants("joined", "k=a:sent1@5 k=a:sent3@6")
		}
	})
}

func TestFailedResultOfAForeignJoinIsTriedWithItsOwnAnswer(t *testing.T) {
	fails := true
	w := run(t, func(b *topology.Builder) {
		foreignJoins["inner"](b.Table("l", words, few), b.Table("r", more, few)).Stream().Peek(func(_, _ string) {
			if fails {
				panic("a bug")
			}
		}).To(joinedTopic)
	}, func(w *world) { w.env.OnProcess.Kind = graph.Skip })
	w.held = answers
	w.say("more a=1@1", "words k=a:new@4", "words k=a:sent@4")
	w.answer(1)
	fails = false
	w.answer(1)
	w.wants("joined", "k=a:sent1@4")
}

func TestLastResultOfAForeignJoinHasTheTimeOfItsRow(t *testing.T) {
	w := run(t, foreign("inner"))
	w.held = answers
	w.say("more a=1@1", "words k=a:new@9", "words k=a:paid@7", "words k=a:packed@5", "words k=a:sent@3")
	w.answer(4)
	w.wants("joined", "k=a:sent1@9 k=a:sent1@3")
}

// 0.5.0 passes the header of a second subscription on to its results, which another join may read.
func TestHeaderOfAnotherForeignJoinSuppressesNoResult(t *testing.T) {
	first := run(t, foreign("inner"))
	first.say("more a=1@1", "words k=a@2")
	first.held = answers
	first.send("words", "k=∅@3", "k=a@4")
	first.answer(1)
	headers := first.sent[requests][len(first.sent[requests])-1].headers
	if len(headers) != 1 {
		t.Fatalf("the second subscription has the headers %v", headers)
	}
	w := run(t, foreign("inner"))
	w.send("more", "a=1@1")
	for _, e := range []emitted{{topic: "words", key: data("k"), value: data("a"), at: 2, headers: headers},
		{topic: "more", key: data("a"), value: data("2"), at: 3, headers: headers}} {
		if err := w.give(e); err != nil {
			t.Fatal(err)
		}
	}
	w.wants("joined", "k=a1@2 k=a2@3")
}

// The task of the former foreign key is slow, so its null comes after the result.
func TestLateNullRepeatsNoResultOfAForeignJoin(t *testing.T) {
	for _, updates := range []string{"k=x@3 k=b@4", "k=∅@3 k=b@4"} {
		w := run(t, foreign("inner"))
		w.say("more a=1@1", "more b=2@1", "words k=a@2")
		w.held = answers
		w.send("words", strings.Fields(updates)...)
		slices.Reverse(w.late)
		w.answer(1)
		w.wants("joined", "k=b2@4")
		for len(w.late) > 0 {
			w.forgetMemory()
			w.answer(1)
		}
		w.wants("joined", "")
	}
}

func TestResultOfASecondSubscriptionHasNoHeaderOfKolk(t *testing.T) {
	w := run(t, foreign("inner"))
	w.say("more a=1@1", "words k=a@2")
	w.held = answers
	w.send("words", "k=∅@3", "k=x@4")
	w.held = ""
	w.answer(len(w.late))
	if sent := w.sent["joined"]; len(sent) != 1 || sent[0].value != nil || len(sent[0].headers) > 0 {
		t.Errorf("got %#v, want one delete without headers", sent)
	}
}

func TestForeignJoinSendsEachUpdateOfTheRightRowAfterANewEncoding(t *testing.T) {
	eachForeignJoin(t, func(_ *testing.T, _ string, begin func() *world, width *int) {
		w := begin()
		w.say("more a=1@1", "words k=a@2")
		*width++
		w.send("more", "a=1@3", "a=1@4", "a=2@4")
		w.wants("joined", "k=a1@3 k=a1@4 k=a2@4")
	})
}

// The row is always two updates ahead of its responses.
func TestBusyRowOfAForeignJoinHasResultsAndNoRepeats(t *testing.T) {
	for restartAt, want := range map[int]string{
		-1: "k=a:31@3 k=a:41@4 k=a:51@5 k=a:61@6",
		4:  "k=a:31@3 k=a:51@5 k=a:61@6",
		6:  "k=a:31@3 k=a:41@4 k=a:51@5 k=a:61@6",
	} {
		eachForeignJoin(t, func(_ *testing.T, _ string, begin func() *world, _ *int) {
			w := begin()
			w.held = answers
			w.say("more a=1@1", "words k=a:1@1", "words k=a:2@2")
			for i := 3; i <= 6; i++ {
				w.send("words", fmt.Sprintf("k=a:%d@%d", i, i))
				w.answer(1)
				if i == restartAt {
					w.forgetMemory()
				}
			}
			w.answer(2)
			w.wants("joined", want)
		})
	}
}

// The response to the first "on" comes after its result, and finds the row "on" again.
func TestBusyRowThatReturnsToAValueHasOneResultForEachVisit(t *testing.T) {
	w := run(t, foreign("inner"))
	w.held = answers
	w.say("more a=1@1", "words k=a:1@1", "words k=a:2@2", "words k=a:on@3")
	w.answer(1)
	w.send("words", "k=a:off@4")
	w.answer(1)
	w.send("words", "k=a:on@5")
	w.answer(3)
	w.wants("joined", "k=a:on1@3 k=a:off1@4 k=a:on1@5")
}

// Together the rows are larger than the memory for their copies.
func TestEachOfManyBusyRowsHasResults(t *testing.T) {
	const rows, rounds = 40, 12
	w := run(t, foreign("inner"))
	w.send("more", "a=1@1")
	w.held = answers
	for round := range rounds {
		for row := range rows {
			w.send("words", fmt.Sprintf("k%d=a:%d%s@%d", row, round, strings.Repeat("x", 100_000), 1+round))
		}
		if round > 0 {
			w.answer(rows)
		}
	}
	hasResult := map[string]bool{}
	for _, e := range w.sent["joined"] {
		hasResult[string(e.key)] = true
	}
	if len(hasResult) != rows {
		t.Errorf("%d of %d rows have a result", len(hasResult), rows)
	}
}

// No two values are equal, so no result may come twice. Restarts are drawn only where the join
// needs no memory for that: each update is newer than the one before, and keeps the foreign key.
func TestForeignJoinRepeatsNothingAtAnySpeeds(t *testing.T) {
	eachForeignJoin(t, func(t *testing.T, kind string, begin func() *world, _ *int) {
		for seed := range uint64(200) {
			r, w, restarts := rand.New(rand.NewPCG(seed, 0)), begin(), seed%2 == 0
			w.send("more", "a=A@0", "b=B@0")
			rows := map[string]string{"a": "A", "b": "B"}
			for i := range int64(16) {
				e := emitted{topic: "words", key: data("k"), value: fmt.Appendf(nil, "a:%d", i), at: 1 + i}
				switch dice := r.IntN(8); {
				case dice < 2:
					e.topic, e.key, e.value = "more", data("a"), fmt.Appendf(nil, "A%d", i)
				case restarts:
				case dice == 2:
					e.value[0] = 'b'
				case dice == 3 && i < 15:
					e.value = nil
				case dice == 4 && i < 15:
					e.value[0] = 'x' // which has no row
				}
				if !restarts {
					e.at /= 3
				}
				rows[string(e.key)] = text(e.value)
				w.queue = append(w.queue, e)
			}
			var waiting []emitted
			for len(w.queue) > 0 {
				next := w.queue[r.IntN(len(w.queue))] // each foreign key has a partition of its own
				isFirst := func(e emitted) bool { return e.topic == next.topic && string(e.key) == string(next.key) }
				if err := w.deliver(slices.IndexFunc(w.queue, isFirst)); err != nil {
					t.Fatal(err)
				}
				if restarts && r.IntN(6) == 0 {
					waiting, w.queue = w.queue, nil
					w.forgetMemory()
					w.queue = waiting
				}
			}
			last, seen := null, map[string]bool{}
			for _, e := range w.sent["joined"] {
				last = text(e.value)
				if e.value != nil && seen[last] {
					t.Fatalf("seed %d: %s comes twice in %s", seed, last, w.took("joined"))
				}
				seen[last] = true
			}
			want := null
			switch key, _ := named("k", rows["k"]); {
			case rows["k"] == null:
			case key != "x":
				want = shownBoth(rows["k"], rows[key])
			case kind == "left":
				want = shownLeft(rows["k"], nil)
			}
			if last != want {
				t.Fatalf("seed %d: the last result is %s, want %s", seed, last, want)
			}
		}
	})
}
