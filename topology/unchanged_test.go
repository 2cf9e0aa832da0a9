package topology_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

var bothGuarantees = map[string]func(*world){"exactly once": func(w *world) { w.env.MaxIdle = -1 }, "at least once": atLeastOnce}

// initials keeps the first letter of each row, and sends only its changes.
func initials(rows textTable) textTable {
	return rows.MapValues(func(v string) string { return v[:1] }).SkipUnchanged()
}

func skipping(b *topology.Builder) { initials(b.Table("l", words, few)).To(joinedTopic) }

func TestIrrelevantUpdatesOfAForeignRowSendNoResult(t *testing.T) {
	for name, guarantee := range bothGuarantees {
		w := run(t, func(b *topology.Builder) {
			foreignJoins["inner"](b.Table("l", words, few), initials(b.Table("r", more, few))).To(joinedTopic)
		}, guarantee)
		results := func(want int, after string) {
			if got := len(strings.Fields(w.took("joined"))); got != want {
				t.Errorf("%s: %d results after %s, want %d", name, got, after, want)
			}
		}
		w.send("more", "A=X@1")
		for i := range 100 {
			w.send("words", fmt.Sprintf("k%d=A@2", i))
		}
		results(100, "the left rows")
		for i := range 10 {
			w.send("more", fmt.Sprintf("A=X%d@3", i))
			w.commit()
		}
		results(0, "irrelevant updates")
		w.send("more", "A=Y@4")
		results(100, "a change")
	}
}

func TestSkipUnchangedSendsOnlyChanges(t *testing.T) {
	for name, c := range map[string]struct {
		table       func(l, r textTable) textTable
		steps, want string
	}{
		"source": {func(l, _ textTable) textTable { return l },
			"words a=∅@1,words a=x1@2,words a=x2@3,words b=x@4,words a=y@5,words a=∅@6,words a=∅@7,words a=y@8",
			"a=∅@1|a=x@2||b=x@4|a=y@5|a=∅@6|a=∅@7|a=y@8"},
		"aggregate": {func(l, _ textTable) textTable {
			return l.Stream().GroupByKey().Reduce("most", few, func(a, b string) string { return max(a, b) })
		}, "words a=x@1,words a=w@2,words a=y@3", "a=x@1||a=y@3"},
		"join": {func(l, r textTable) textTable { return l.Join(r, shownBoth) },
			"words a=x@1,more a=1@2,more a=2@3,words a=y@4,more a=∅@5,words a=∅@6", "|a=x@2||a=y@4|a=∅@5|"},
		"foreign-key join": {func(l, r textTable) textTable { return foreignJoins["inner"](l, r) },
			"more A=1@1,words a=A@2,more A=2@3,words a=B@4,words a=∅@5", "|a=A@2||a=∅@4|a=∅@5"},
	} {
		w := run(t, func(b *topology.Builder) {
			initials(c.table(b.Table("l", words, few), b.Table("r", more, few))).To(joinedTopic)
		})
		if got := w.say(strings.Split(c.steps, ",")...); got != c.want {
			t.Errorf("%s:\ngot  %s\nwant %s", name, got, c.want)
		}
	}
}

func TestSkipUnchangedSeesAChangeInPlace(t *testing.T) {
	for _, opts := range [][]topology.StateOption{nil, {store.KeepDecoded()}} {
		w := run(t, func(b *topology.Builder) {
			b.Stream(words).GroupByKey().Aggregate("seen", serde.JSON[map[string]int](), few,
				func(_, v string, seen map[string]int) map[string]int {
					if seen == nil {
						seen = map[string]int{}
					}
					seen[v] = 1
					return seen
				}, opts...).SkipUnchanged().MapValues(func(seen map[string]int) string { return fmt.Sprint(len(seen)) }).To(joinedTopic)
		})
		w.send("words", "a=x@1", "a=y@2", "a=x@3", "a=z@4", "a=y@5")
		w.wants("joined", "a=1@1 a=2@2 a=3@4")
	}
}

func TestSkipUnchangedSkipsANilSliceThatTheStoreReturnsEmpty(t *testing.T) {
	type list struct{ Items []string }
	w := run(t, func(b *topology.Builder) {
		b.Table("l", words, few).MapValues(func(v string) list {
			if v == "none" {
				return list{}
			}
			return list{[]string{v}}
		}).WithValue(serde.JSON[list]()).Stored("s").SkipUnchanged().
			MapValues(func(l list) string { return fmt.Sprint(len(l.Items)) }).To(joinedTopic)
	})
	for _, update := range []string{"a=none@1", "a=none@2", "a=x@3", "a=none@4", "a=none@5"} {
		w.send("words", update)
		w.commit()
	}
	w.wants("joined", "a=0@1 a=1@3 a=0@4")
}

func TestSkippedUpdateRenewsOnlyTheTTLUpstream(t *testing.T) {
	w := run(t, func(b *topology.Builder) {
		rows := initials(b.Table("l", words, store.TTL(10*time.Millisecond)))
		rows.To(joinedTopic)
		rows.Stream().ToTable("copy", store.TTL(10*time.Millisecond)).To(more)
	})
	w.send("words", "a=x@1", "a=x@9", "b=y@12")
	w.wants("joined", "a=x@1 b=y@12")
	w.wants("more", "a=x@1 a=∅@12 b=y@12")
	w.send("words", "c=y@20")
	w.commit()
	w.wants("joined", "a=∅@20 c=y@20")
}

// crash takes all tasks back to their stores' last commit, with new operators.
func (w *world) crash() {
	for _, task := range w.tasks {
		if err := task.Rollback(); err != nil {
			w.t.Fatal(err)
		}
	}
}

func TestSkipUnchangedLosesNoChangeInACrash(t *testing.T) {
	for _, update := range []string{"a=y@2", "a=∅@2"} {
		for name, guarantee := range bothGuarantees {
			t.Run("lost output/"+name+"/"+update, func(t *testing.T) {
				w := run(t, skipping, guarantee)
				w.send("words", "a=x@1")
				w.commit()
				w.send("words", update)
				if w.env.KeepsAborted { // the changelog has the update, but the offset is not committed
					w.commit()
				}
				w.took("joined")
				w.crash()
				w.send("words", update)
				w.wants("joined", update)
			})
		}
	}
	t.Run("lost state", func(t *testing.T) {
		w := run(t, func(b *topology.Builder) { initials(b.Table("l", words, few).OnCommit()).To(joinedTopic) }, atLeastOnce)
		w.send("words", "a=x@1")
		w.commit()
		w.send("words", "a=y@2", "b=y@2")
		if err := w.tasks[0].Prepare(); err != nil {
			t.Fatal(err)
		}
		w.wants("joined", "a=x@1 a=y@2 b=y@2")
		w.crash()
		w.send("words", "a=y@2", "b=y@2", "a=x@3", "b=∅@3")
		w.commit()
		w.wants("joined", "a=x@3 b=∅@3")
	})
}

func TestSkipUnchangedSendsRepairs(t *testing.T) {
	w := run(t, skipping)
	w.send("words", "a=x@1")
	replayed := emitted{topic: "words", key: data("a"), value: data("x"), at: 2,
		headers: []engine.Header{{Key: engine.ReplayHeader, Value: []byte("id")}}}
	if err := w.give(replayed); err != nil {
		t.Fatal(err)
	}
	if err := w.tasks[0].Correct(0, []state.Found{{Key: data("a"), At: 2}}, data("x")); err != nil {
		t.Fatal(err)
	}
	w.wants("joined", "a=x@1 a=x@2 a=x@2")
}

func TestDeploysAroundSkipUnchangedLoseNoChange(t *testing.T) {
	isShown := func(_, v string) bool { return v != "hidden" }
	without := build(t, func(b *topology.Builder) { b.Table("l", words, few).Filter(isShown).To(joinedTopic) })
	with := build(t, func(b *topology.Builder) {
		b.Table("l", words, few).Filter(isShown).SkipUnchanged().Filter(isShown).To(joinedTopic)
	})
	d := topologytest.New(t, without)
	in, out := d.Input(words), d.Output(joinedTopic)
	deploy := func(top *topology.Topology) {
		if err := d.Upgrade(top, topologytest.AllowMovedOffsets()); err != nil {
			t.Fatal(err)
		}
		out.Take()
	}
	in.Send("a", "x")
	in.Send("b", "x")

	deploy(with) // its store lacks both rows
	in.SendNull("a")
	out.NextDeleted("a")
	in.Send("b", "hidden")
	out.NextDeleted("b")
	in.Send("c", "x")
	in.Send("c", "x")
	out.Next("c", "x")
	out.None()

	deploy(without)
	in.Send("c", "y")
	deploy(with) // its store still has x
	in.Send("c", "x")
	out.Next("c", "x")
}

// The store is empty, as after a restore from a topic in which only the unread record is left.
func TestRowThatCompactionHasTakenIsDeletedDownstream(t *testing.T) {
	for name, c := range map[string]struct {
		table  func(textTable) textTable
		unread string
	}{
		"alone":         {initials, "a=∅@2"},
		"filter before": {func(l textTable) textTable { return initials(l.Filter(isX)) }, "a=y@2"},
		"filter behind": {func(l textTable) textTable { return initials(l).Filter(isX) }, "a=∅@2"},
	} {
		t.Run(name, func(t *testing.T) {
			w := run(t, func(b *topology.Builder) {
				c.table(b.Table("l", words, few, topology.SourceIsChangelog())).To(joinedTopic)
			})
			w.send("words", c.unread, c.unread)
			w.wants("joined", "a=∅@2")
		})
	}
}

func TestRowOfAFormerVersionOfAnAggregateIsDeletedDownstream(t *testing.T) {
	version := func(n int) *topology.Topology {
		return build(t, func(b *topology.Builder) {
			b.Stream(words).GroupByKey().Reduce("last", few, func(_, v string) string { return v }, store.Version(n)).
				Filter(isX).SkipUnchanged().To(joinedTopic)
		})
	}
	d := topologytest.New(t, version(1))
	d.Input(words).Send("a", "x")
	if err := d.Upgrade(version(2)); err != nil {
		t.Fatal(err)
	}
	d.Input(words).Send("a", "y")
	out := d.Output(joinedTopic)
	out.Next("a", "x")
	out.NextDeleted("a")
}

func TestRemediesSendTheResultOfAChangedFunction(t *testing.T) {
	skips := func(l textTable) textTable { return l.SkipUnchanged() }
	stores := func(l textTable) textTable { return l.Stored("sent").SkipUnchanged() }
	for name, deploys := range map[string][3]func(textTable) textTable{
		"stored from the start": {stores, stores, stores},
		"a deploy without it":   {skips, func(l textTable) textTable { return l }, skips},
	} {
		t.Run(name, func(t *testing.T) {
			version := func(i int, f func(string) string) *topology.Topology {
				return build(t, func(b *topology.Builder) {
					mapped := b.Table("r", more, few).MapValues(func(v string) string { return f(v[:1]) })
					foreignJoins["inner"](b.Table("l", words, few), deploys[i](mapped)).To(joinedTopic)
				})
			}
			d := topologytest.New(t, version(0, strings.ToLower))
			d.Input(more).Send("A", "x0")
			d.Input(words).Send("k", "A")
			for i := 1; i < len(deploys); i++ {
				if err := d.Upgrade(version(i, strings.ToUpper)); err != nil {
					t.Fatal(err)
				}
				d.Input(more).Send("A", fmt.Sprint("x", i))
			}
			out := d.Output(joinedTopic)
			out.Next("k", "Ax")
			out.Next("k", "AX")
			out.None()
		})
	}
}

func TestReplayBehindABufferBringsTheRowBack(t *testing.T) {
	for name, buffer := range map[string]func(textTable) textTable{
		"OnCommit": textTable.OnCommit,
		"Throttle": func(l textTable) textTable { return l.Throttle("held", time.Millisecond) },
		"Suppress": func(l textTable) textTable { return l.Suppress("held", topology.UntilTimeLimit(time.Millisecond)) },
	} {
		t.Run(name, func(t *testing.T) {
			isBroken := true
			w := run(t, func(b *topology.Builder) {
				buffer(b.Table("l", words, few).MapValues(func(v string) string {
					if v == "y" && isBroken {
						panic("broken")
					}
					return v
				})).SkipUnchanged().To(joinedTopic)
			}, func(w *world) { w.env.OnProcess = graph.Policy{Kind: graph.Skip} })
			release := func(at int) {
				w.send("words", fmt.Sprint("clock=c@", at))
				w.commit()
			}
			w.send("words", "a=x@1")
			release(10)
			w.send("words", "a=y@11")
			release(20)
			isBroken = false
			if err := w.give(emitted{topic: "words", key: data("a"), value: data("y"), at: 21,
				headers: []engine.Header{{Key: engine.ReplayHeader, Value: []byte("id")}}}); err != nil {
				t.Fatal(err)
			}
			w.send("words", "a=y@21") // replaces the replayed update in the buffer
			release(30)
			w.wants("joined", "a=x@1 clock=c@10 a=∅@11 a=y@21")
		})
	}
}

// rowWriter puts its records into the store of a table.
type rowWriter struct {
	handle store.KeyValueHandle[string, string]
	rows   store.KeyValue[string, string]
}

func (p *rowWriter) Init(ctx *processor.Context[string, string]) error {
	p.rows = ctx.Store(p.handle)
	return nil
}

func (p *rowWriter) Process(_ *processor.Context[string, string], r processor.Record[string, string]) error {
	p.rows.Put(r.Key, r.Value)
	return nil
}

func TestUpdateToTheValueThatAProcessorHasStoredIsSent(t *testing.T) {
	w := run(t, func(b *topology.Builder) {
		rows := b.Table("l", words, few)
		initials(rows).To(joinedTopic)
		handle := rows.Store()
		b.Stream(more).Process("p", func() *rowWriter { return &rowWriter{handle: handle} }, handle)
	}, bothGuarantees["exactly once"])
	w.send("words", "a=x@1")
	w.send("more", "a=y@2")
	w.send("words", "a=y@3", "a=y@4")
	w.wants("joined", "a=x@1 a=y@3")
}

// The join takes an answer for outdated if its hash differs from that of the left row, and the row
// has a later time. But a skipped update has not subscribed again.
func TestLeftRowWithASkippedUpdateStillGetsResults(t *testing.T) {
	version := func(f func(textTable) textTable) *topology.Topology {
		return build(t, func(b *topology.Builder) {
			foreignJoins["inner"](f(b.Table("l", words, few)), b.Table("r", more, few)).To(joinedTopic)
		})
	}
	d := topologytest.New(t, version(func(l textTable) textTable { return l }))
	d.Input(more).Send("A", "1")
	d.Input(words).Send("k", "A:1")
	if err := d.Upgrade(version(initials)); err != nil {
		t.Fatal(err)
	}
	d.Input(words).Send("k", "A:2")
	d.Input(more).Send("A", "2")
	out := d.Output(joinedTopic)
	out.Next("k", "A:11")
	out.Next("k", "A2")
	out.None()
}

func TestBuildRefusesWhatNeedsSkippedUpdates(t *testing.T) {
	for want, declare := range map[string]func(*topology.Builder){
		"skip updates of the versioned table v": func(b *topology.Builder) {
			initials(b.VersionedTable("v", words, few, time.Hour).Table)
		},
		"call Stored on the table before it": func(b *topology.Builder) { initials(b.Table("l", words, few)).Stored("s") },
		"call Store on the table before SkipUnchanged": func(b *topology.Builder) {
			initials(b.Table("l", words, few)).Store()
		},
		"own time; declare v as a plain table": func(b *topology.Builder) {
			b.VersionedTable("v", words, few, time.Hour).SkipUnchanged()
		},
		"join the table before SkipUnchanged": func(b *topology.Builder) {
			b.Stream(more).JoinTableWithin("w", initials(b.Table("l", words, few)).Filter(keep), time.Hour, concat)
		},
		"call SkipUnchanged on the result of the join": func(b *topology.Builder) {
			l := b.Table("l", words, few)
			l.Join(initials(l.OnCommit()), concat)
		},
	} {
		b := topology.NewUnordered()
		declare(b)
		if _, err := b.Build(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
