package topology_test

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
)

// padded writes equal values with other bytes once width has changed, as a deploy may that adds a
// field.
type padded struct{ width *int }

func (p padded) Encode(dst []byte, v string) ([]byte, error) {
	return append(append(dst, v...), strings.Repeat(" ", *p.width)...), nil
}

func (padded) Decode(src []byte) (string, error) { return strings.TrimSpace(string(src)), nil }

type leftTopic = topology.Topic[string, string]

var leftTables = map[string]func(*topology.Builder, leftTopic) textTable{
	"stored": func(b *topology.Builder, in leftTopic) textTable { return b.Table("l", in, few) },
	"filtered": func(b *topology.Builder, in leftTopic) textTable {
		return b.Table("l", in, few).Filter(func(_, _ string) bool { return true })
	},
	"mapped": func(b *topology.Builder, in leftTopic) textTable {
		return b.Table("l", in, few).MapValues(func(v string) string { return v })
	},
	"versioned": func(b *topology.Builder, in leftTopic) textTable {
		return b.VersionedTable("l", in, few, time.Hour).Table
	},
}

// eachForeignJoin gives test a function that starts a join, and the width of its left rows.
func eachForeignJoin(t *testing.T, test func(t *testing.T, kind string, begin func() *world, width *int)) {
	for kind, join := range foreignJoins {
		for name, left := range leftTables {
			t.Run(kind+" "+name, func(t *testing.T) {
				var width int
				top := build(t, func(b *topology.Builder) {
					in := topology.NewTopic[string, string]("words", serde.String(), padded{&width})
					join(left(b, in), b.Table("r", more, few)).To(joinedTopic)
				})
				test(t, kind, func() *world { return start(t, top) }, &width)
			})
		}
	}
}

func TestForeignJoinFollowsTheRightTableAfterANewEncoding(t *testing.T) {
	eachForeignJoin(t, func(t *testing.T, _ string, begin func() *world, width *int) {
		w := begin()
		w.say("more a=1@1", "words k=a@5")
		*width++
		w.send("more", "a=2@2")
		if sent := w.sent["joined"]; len(sent) > 0 && len(sent[0].headers) > 0 {
			t.Errorf("the result has the headers %v", sent[0].headers)
		}
		w.wants("joined", "k=a2@2")
		w.dropped()
	})
}

// A subscription that is held for ever stands for a restore or a deploy, which send none.
func TestForeignJoinFollowsARowThatIsNewerWithoutAnUpdate(t *testing.T) {
	for _, left := range []func(*topology.Builder) textTable{
		func(b *topology.Builder) textTable { return b.Table("l", words, few, topology.SourceIsChangelog()) },
		func(b *topology.Builder) textTable {
			notes := b.Table("notes", topology.NewTopic("notes", serde.String(), serde.String()), few)
			return b.Table("l", words, few).LeftJoin(notes, func(v string, _ *string) string { return v })
		},
	} {
		w := run(t, func(b *topology.Builder) { foreignJoins["inner"](left(b), b.Table("r", more, few)).To(joinedTopic) })
		w.say("more a=1@1", "words k=a@2")
		w.held = requests
		if got := w.say("words k=a:x@9", "more a=2@3"); got != "|k=a:x2@9" {
			t.Error(got)
		}
	}
}

func TestTheOriginOfAnAnswerCountsUnlessItIsReplayed(t *testing.T) {
	for header, want := range map[string]string{"traceparent": "k=a1@2", engine.ReplayHeader: ""} {
		w := run(t, foreign("inner"))
		w.held = answers
		w.say("more a=1@1", "words k=a:x@2", "words k=a@2")
		first := w.late[0]
		first.headers = append(first.headers, engine.Header{Key: header})
		if err := w.give(first); err != nil {
			t.Fatal(err)
		}
		w.wants("joined", want)
	}
}

func TestForeignJoinSendsOneResultForQuickUpdates(t *testing.T) {
	eachForeignJoin(t, func(_ *testing.T, _ string, begin func() *world, _ *int) {
		w := begin()
		w.held = answers
		w.say("more a=1@1", "words k=a:x@2", "more a=2@2", "words k=a:y@3")
		w.held, w.queue = "", w.late
		w.send("more", "b=1@4")
		w.wants("joined", "k=a:y2@3")
	})
}

func TestForeignJoinGoesOnAfterAKeyThatHasNoPartition(t *testing.T) {
	w := run(t, func(b *topology.Builder) {
		right := more.PartitionedByKey(func(key string, _ int) int { return []int{0, 0}[len(key)] })
		foreignJoins["inner"](b.Table("l", words, few), b.Table("r", right, few)).To(joinedTopic)
	}, func(w *world) { w.env.OnProduce.Kind = graph.Skip })
	if got := w.say("more a=1@1", "words k=a@2", "words k=long@3", "words k=a:x@4"); got != "|k=a1@2||k=a:x1@4" {
		t.Error(got)
	}
}

// The task of a is slow. Its first answer fits the row that has come back, and it has none for the
// last subscription.
func TestForeignJoinForgetsAPartnerThatWentWhileTheRowWasAway(t *testing.T) {
	w := run(t, foreign("inner"))
	w.held = requests
	w.say("more a=1@1", "words k=a@2", "words k=b@3", "words k=∅@4")
	w.held, w.queue = "", slices.Clone(w.late[2:])
	w.say("more c=1@4")
	w.held = requests
	w.say("words k=a@6")
	w.held, w.queue = "", []emitted{w.late[0], w.late[1], {topic: "more", key: data("a"), at: 5}, w.late[4]}
	w.send("more", "c=2@7")
	w.wants("joined", "k=a1@2 k=∅@6")
}

func TestForeignJoinEndsRightAtAnySpeedsAndEncodings(t *testing.T) {
	eachForeignJoin(t, func(t *testing.T, kind string, begin func() *world, width *int) {
		for seed := range uint64(300) {
			r, w, rows := rand.New(rand.NewPCG(seed, 0)), begin(), map[string]string{"k": null, "a": null, "b": null}
			for at := range int64(12) {
				topic, key, value := "words", "k", []string{"a", "a:x", "b", "-", null}[r.IntN(5)]
				if r.IntN(3) == 0 {
					topic, key, value = "more", []string{"a", "b"}[r.IntN(2)], []string{"1", "2", null}[r.IntN(3)]
				}
				rows[key] = value
				w.queue = append(w.queue, emitted{topic: topic, key: data(key), value: data(value), at: at / 2})
			}
			for len(w.queue) > 0 { // each foreign key has a partition of its own
				e := w.queue[r.IntN(len(w.queue))]
				first := func(x emitted) bool { return x.topic == e.topic && string(x.key) == string(e.key) }
				if r.IntN(10) == 0 {
					*width = r.IntN(4)
				}
				if err := w.deliver(slices.IndexFunc(w.queue, first)); err != nil {
					t.Fatal(err)
				}
			}
			got, want := null, null
			for _, e := range w.sent["joined"] {
				got = text(e.value)
			}
			switch key, ok := named("k", rows["k"]); {
			case rows["k"] == null:
			case ok && rows[key] != null:
				want = shownBoth(rows["k"], rows[key])
			case kind == "left":
				want = shownLeft(rows["k"], nil)
			}
			if got != want {
				t.Fatalf("seed %d: the result is %s, want %s; the rows are %v", seed, got, want, rows)
			}
		}
	})
}
