//go:build scenarios

package reconcile

import (
	"crypto/sha256"
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster/control"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/instance/correction"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/tools/diff"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

type kindCase struct {
	kind     *kind
	declare  func(*topology.Builder)
	fact     func(*scene) // the evidence; nil if the topology or the row has it
	row      probe        // the kind explains it
	beside   probe        // it stays different; by default, a row of the store "apart"
	isForAll bool         // the fact concerns all rows, so beside is judged without it
}

var kindCases = []kindCase{
	{kind: truncatedInput, declare: hourly, beside: probe{hour: 100}, fact: func(s *scene) {
		s.limit(recompute.Retention, hourMs)
	}},
	{kind: compactedInput, declare: counted, fact: func(s *scene) {
		s.lack("words", recompute.Missing{MayBeThinned: true})
	}},
	{kind: laterStart, declare: counted, fact: func(s *scene) {
		s.lack("words", recompute.Missing{HasUnknownStart: true})
	}},
	{kind: movedOffsets, declare: counted, fact: func(s *scene) {
		s.commit(func(m *meta.Meta) { m.Source.Offset = meta.Some(7) })
	}},
	{kind: resetSinceStart, declare: counted, isForAll: true, fact: func(s *scene) {
		s.Start = new(savepoint.Savepoint)
		s.reset = &control.Reset{Time: time.Unix(1, 0)}
	}},
	{kind: backfilledSinceStart, declare: hourly, beside: probe{hour: 100}, fact: func(s *scene) {
		s.Start = new(savepoint.Savepoint)
		s.atStart[firstWords] = meta.Committed{Known: true, Meta: meta.Meta{PartitionTime: hourMs, Marks: new(meta.Marks)}}
		s.commit(func(m *meta.Meta) { m.Clocks = map[meta.Clock]int64{meta.BackfillClock(s.StoreOf(s.node())): 1} })
	}},
	{kind: restored, declare: counted, fact: func(s *scene) {
		s.limit(recompute.Restore, engine.Never)
	}},
	{kind: addedStore, declare: counted, fact: func(s *scene) {
		s.commit(func(m *meta.Meta) { m.PartitionTime = 0 })
	}},
	{kind: addedRepartition, declare: regrouped, fact: func(s *scene) {
		s.commit(func(m *meta.Meta) { m.PartitionTime = 0 })
	}},
	{kind: otherFormat, declare: counted, fact: func(s *scene) {
		s.advance(0)
		s.commit(func(m *meta.Meta) { m.Parts[0].Format++ })
	}},
	{kind: corrected, declare: counted, beside: probe{key: "b"}, fact: func(s *scene) {
		s.journal = []correction.Entry{{Store: "r", KeyHash: fmt.Sprintf("%.16x", sha256.Sum256([]byte("a")))}}
	}},
	{kind: skippedFailure, declare: counted, beside: probe{key: "b"}, fact: func(s *scene) {
		s.dropped(drops.Drop{Reason: "skipped", Node: s.node().Name, Topic: "words", Key: keyA}, local.Origin{})
	}},
	{kind: skippedInside, declare: regrouped, fact: func(s *scene) {
		s.Env.SkipRecords = []string{again + "/0@1"}
	}},
	{kind: replayedInput, declare: counted, beside: probe{key: "b"}, fact: func(s *scene) {
		s.fetched(firstWords, []engine.Record{{Key: keyA, Headers: []engine.Header{{Key: "kolk.replay"}}}})
	}},
	{kind: replayedInside, declare: regrouped, beside: probe{key: "b"}, fact: func(s *scene) {
		s.doubtReplayOf(keyA, letterFrom(again))
	}},
	{kind: otherLetters, declare: counted, beside: probe{key: "b"}, fact: func(s *scene) {
		s.countLetter(keyA, letterFrom("words"), got)
	}},
	{kind: moreLosses, declare: joined, fact: loseRecord},
	{kind: laterStreamTime, declare: hourly, fact: func(s *scene) {
		s.commit(func(m *meta.Meta) { m.Times.Stream = meta.Some(9) })
	}},
	{kind: earlyRows, declare: func(b *topology.Builder) {
		counts(b.Stream(words)).Throttle("slow", time.Second).To(out)
	}, row: probe{of: "topic out"}, fact: func(s *scene) {
		s.wasDual = true
	}},
	{kind: repeated, declare: counted, beside: probe{edit: missing}, fact: func(s *scene) {
		s.Env.KeepsAborted = true
	}},
	{kind: unchangedRows, declare: func(b *topology.Builder) {
		counts(b.Stream(words)).SkipUnchanged().To(out)
	}, row: probe{of: "topic out", edit: missing}, beside: probe{of: "topic out"}, fact: addStoreBeforeStart},
	{kind: uncommitted, declare: func(b *topology.Builder) {
		b.Stream(words).MapValues(func(string) int64 { return 1 }).To(out)
	}, row: probe{of: "topic out", edit: extra}, beside: probe{of: "topic out", edit: missing}, fact: func(s *scene) {
		s.Env.KeepsAborted, s.unreadInputs = true, nodes{s.inputs["words"].Node: true}
	}},
	{kind: openOrder, declare: func(b *topology.Builder) {
		counts(shuffled(b)).Throttle("slow", time.Second).To(out)
	}, row: probe{of: "topic out"}, beside: probe{key: "a"}},
	{kind: openOrder, declare: func(b *topology.Builder) {
		shuffled(b).GroupByKey().Count("sizes", few).Changes(func(key string, _ topology.Change[int64]) string { return key }).
			GroupByKey().Count("r", few)
	}, beside: probe{of: "store sizes"}},
	{kind: openOrder, declare: joined},
	{kind: openOrder, declare: expiring, fact: outliveTTL},
	{kind: openOrder, declare: func(b *topology.Builder) {
		b.Stream(words).To(topic("via"))
		hours(b.Stream(topic("via")))
	}},
	{kind: openOrder, declare: ordered(func(b *topology.Builder) {
		type record = processor.FixedKeyRecord[string, string]
		shuffled(b).MapRecordValues(func(r record) record { return r }).Deduplicate("seen", time.Hour, second).
			GroupByKey().Count("r", few)
	}), fact: func(s *scene) {
		s.after[local.Partition{Topic: again}].Meta.Marks.Order.SetsBack = meta.Some(1)
	}},
	{kind: openOrder, declare: ordered(hourly), fact: func(s *scene) {
		s.commit(func(m *meta.Meta) { m.Marks.Order.Disorder = meta.Some(1) })
	}},
	{kind: openOrder, declare: func(b *topology.Builder) {
		b.Stream(words).Map(func(_, v string) (string, int64) { return v, 1 }).To(out)
	}, row: probe{of: "topic out"}, fact: func(s *scene) {
		s.Tables = []string{"out"}
	}},
	{kind: pastGrace, declare: hourlyAgain, beside: probe{hour: 5}, fact: func(s *scene) {
		s.dropped(drops.Drop{Reason: "late", Node: s.node().Name, Topic: again, Key: keyA}, local.Origin{})
	}},
	{kind: mixedUpdates, declare: func(b *topology.Builder) {
		counts(inTurn(shuffled(b))).Stream().Filter(func(string, int64) bool { return true }).To(out)
	}, row: probe{of: "topic out"}, beside: probe{key: "a"}},
	{kind: emptyGroups, declare: groupedRows,
		row: probe{edit: func(g *group) { extra(g); clear(g.cells[got][0].value) }}, beside: probe{edit: extra}},
	{kind: changedBack, declare: func(b *topology.Builder) {
		counts(inTurn(shuffled(b))).Filter(func(string, int64) bool { return true }).To(out)
	}, row: probe{of: "topic out", edit: extra}, beside: probe{of: "topic out"}, fact: func(s *scene) {
		s.Start = new(savepoint.Savepoint)
	}},
	{kind: updatesByCommit, declare: func(b *topology.Builder) {
		latest(b.Stream(words)).OnCommit().Stream().GroupByKey().Count("r", few)
	}, beside: probe{of: "store latest"}},
	{kind: updatesByCommit, declare: func(b *topology.Builder) {
		in := b.Stream(words)
		counts(in.JoinTable(latest(in).OnCommit().Stream().ToTable("kept", few), second))
	}},
	{kind: expiryByCommit, declare: func(b *topology.Builder) {
		latest(b.Stream(words)).OnCommit().Stream().GroupByKey().Count("r", store.TTL(time.Hour))
	}, fact: outliveTTL},
	{kind: expiryByNudge, declare: ordered(expiring), row: probe{edit: extra}, beside: probe{key: "a"},
		fact: outliveTTL},
	{kind: globalTable, declare: func(b *topology.Builder) {
		rows := b.GlobalTable("rows", topic("rows"), few)
		counts(b.Stream(words).JoinGlobal(rows, func(k, _ string) (string, bool) { return k, true }, second))
	}, fact: func(s *scene) {
		s.fetched(firstWords, []engine.Record{{Time: 1}})
		s.fetched(firstRows, []engine.Record{{Time: 2}})
	}},
	{kind: wallTimer, declare: counted, fact: func(s *scene) {
		s.task().agenda = []clocks.Pending{{Kind: clocks.PeriodicWallTimers, Node: s.node()}}
	}},
	{kind: droppedAhead, declare: counted, fact: func(s *scene) {
		s.Env.MaxAhead, s.task().inputs = 1, []inputFacts{{Input: s.inputs["words"], time: 9}}
	}},
	{kind: closedIdle, declare: hourly, fact: func(s *scene) {
		s.Env.CloseIdle = 1
		nudge(s)
	}},
	{kind: pastAllInput, declare: hourly, fact: nudge},
	{kind: nudgedClock, declare: func(b *topology.Builder) {
		hours(b.Stream(words).InOrder("sorted", time.Minute))
	}, fact: func(s *scene) {
		nudge(s)
		s.commit(func(m *meta.Meta) { m.PartitionTime = 9 })
	}},
	{kind: truncatedOutput, declare: counted, row: probe{of: "topic out", edit: missing},
		beside: probe{of: "topic out"}, fact: func(s *scene) {
			s.onTally = func(t *tally) { s.incomplete[t.target] = truncatedOutput.say("out") }
		}},
	{kind: compactedOutput, declare: counted, row: probe{of: "topic out", edit: missing},
		beside: probe{of: "topic out", edit: extra}, fact: func(s *scene) {
			s.onTally = func(t *tally) { s.incomplete[t.target] = compactedOutput.say("out") }
		}},
	{kind: scattered, declare: counted, row: probe{of: "topic out", edit: func(g *group) { g.isScattered = true }},
		beside: probe{of: "topic out"}},
	{kind: stale, declare: counted, row: probe{of: "topic out", edit: func(g *group) { extra(g); g.isEarlier = true }},
		beside: probe{of: "topic out", edit: extra}},
	{kind: earlierRun, declare: counted, row: probe{of: "topic out", edit: extra}, beside: probe{of: "topic out"},
		fact: func(s *scene) {
			s.reset = new(control.Reset)
		}},
	{kind: resent, declare: func(b *topology.Builder) {
		b.Stream(words).To(topic("out"))
	}, row: probe{of: "topic out", edit: func(g *group) { g.cells[got] = slices.Repeat(g.cells[want], 2) }},
		beside: probe{of: "topic out", edit: extra}, fact: func(s *scene) {
			s.wasResent = true
		}},
	{kind: takenOver, declare: counted, row: probe{of: "topic out"}, beside: probe{of: "topic out", edit: missing},
		fact: func(s *scene) {
			s.heir = "next"
		}},
	{kind: sharedOutput, declare: counted, row: probe{of: "topic out"}, beside: probe{of: "topic out", edit: missing},
		fact: func(s *scene) {
			s.SharedOutputs = []string{"out"}
		}},
	{kind: chosenOutput, declare: func(b *topology.Builder) {
		b.Stream(words).ToEach(topic("each"), second)
	}, row: probe{of: "topic chosen", edit: extra}, beside: probe{of: "topic chosen"}},
	{kind: backlogInside, declare: regrouped, fact: func(s *scene) {
		s.backlogs = []string{again}
	}},
	{kind: midStep, declare: counted, fact: func(s *scene) {
		s.commit(func(m *meta.Meta) { m.Step.Done, m.Times.Stream = meta.Some(0), meta.Some(0) })
	}},
	{kind: callsInFlight, declare: counted, fact: func(s *scene) {
		s.commit(func(m *meta.Meta) { m.Marks.HasCalls = true })
	}},
	{kind: ranksInFlight, declare: func(b *topology.Builder) {
		topology.Last(shuffled(b).GroupByKey(), "last", few, 3).Slots().Stream().
			SelectKey(func(k topology.Slot[string], _ string) string { return k.Key }).To(topic("out"))
	}, row: probe{of: "topic out"}, fact: func(s *scene) {
		s.Ranges[firstWords] = local.Range{End: 1}
	}},
	{kind: movedRows, declare: regrouped, row: probe{edit: func(g *group) { g.places[later] = 1 }},
		beside: probe{key: "b"}},
	{kind: unreadPeriod, declare: hourly, row: probe{edit: agreed}, beside: probe{key: "b"}, fact: func(s *scene) {
		s.isBehind = true
	}},
	{kind: splitKey, declare: counted, row: probe{edit: agreed}, beside: probe{key: "b"}, fact: func(s *scene) {
		s.homes.inputs = map[string]*keyedInput{"words": {source: s.inputs["words"], users: s.Writers["r"], split: keyA}}
	}},
	{kind: tooManyEvents, declare: counted, row: probe{edit: func(g *group) { g.isCut = true }},
		beside: probe{key: "b"}},
	{kind: unfitTarget, declare: counted, row: probe{edit: agreed}, beside: probe{key: "b"}, fact: func(s *scene) {
		s.leftOut = []*target{{isGap: true}}
	}},
	{kind: noRows, declare: counted, row: probe{edit: func(g *group) { extra(g); missing(g) }},
		beside: probe{key: "b"}, fact: func(s *scene) {
			s.Stores = []string{"r"}
		}},
	{kind: openWindows, declare: hourly, row: probe{hour: 5}, beside: probe{hour: 3}, fact: func(s *scene) {
		s.isBehind = true
		s.advance(5)
	}},
	{kind: notAtRest, declare: counted, isForAll: true, fact: func(s *scene) {
		s.isBehind = true
	}},
	{kind: absentFinals, declare: func(b *topology.Builder) {
		hours(b.Stream(words)).Final().ByKey(func(_ window.Key[string], n int64) int64 { return n }).To(out)
	}, row: probe{of: "topic out", edit: missing}, beside: probe{of: "topic out"}},
	{kind: expiredWindows, declare: hourly, row: probe{edit: missing}, beside: probe{hour: 100, edit: missing},
		fact: func(s *scene) {
			s.advance(100)
		}},
	{kind: duplicateLines, declare: counted,
		row: probe{edit: func(g *group) { g.cells[want] = slices.Repeat(g.cells[want], 2) }}, beside: probe{key: "b"}},
	{kind: totalLine, declare: counted, row: probe{key: "Total", edit: missing}, beside: probe{edit: missing}},
	{kind: noZone, declare: hourly, isForAll: true, fact: func(s *scene) {
		s.sheet.AssumedUTC = true
	}},
	{kind: noCommonRow, declare: counted, row: probe{edit: missing}, beside: probe{key: "b"}, fact: func(s *scene) {
		s.onTally = func(t *tally) { t.Extra++ }
	}},
	{kind: thinnedForOne, declare: counted, fact: func(s *scene) {
		s.compacted["words"] = true
		s.lack("words", recompute.Missing{MayBeThinned: true})
	}},
	{kind: thinnedRowsForOne, declare: joined, fact: func(s *scene) {
		s.lack("rows", recompute.Missing{MayBeThinned: true})
	}},
	{kind: moreLossesInOne, declare: joined, fact: loseRecord},
	{kind: copyByTiming, declare: func(b *topology.Builder) {
		shuffled(b).To(topic("via"))
		counts(b.Stream(topic("via")))
	}},
	{kind: copyByOrder, declare: func(b *topology.Builder) {
		b.Stream(words).To(topic("via"))
		latest(b.Stream(topic("via")))
	}, row: probe{of: "store latest"}},
	{kind: unknownTiming, declare: counted, isForAll: true, fact: func(s *scene) {
		s.leeway.unknown = unknownTiming.say("too much input")
	}},
}

func TestEachKindExplainsOneRowAndNotAnother(t *testing.T) {
	for _, k := range kinds {
		t.Run(k.name, func(t *testing.T) {
			if !slices.ContainsFunc(kindCases, func(c kindCase) bool { return c.kind == k }) {
				t.Fatal("the kind has no case")
			}
			for _, c := range kindCases {
				if c.kind == k {
					c.check(t)
				}
			}
		})
	}
}

func (c kindCase) check(t *testing.T) {
	firstMode := c.kind.in & -c.kind.in
	s, without := newScene(t, firstMode, c.declare), newScene(t, firstMode, c.declare).derive()
	if c.fact != nil {
		c.fact(s)
		if _, names := without.verdict(c.row); slices.Contains(names, c.kind.name) {
			t.Error("the doubt needs no evidence")
		}
	}
	s.derive()
	if v, names := s.verdict(c.row); v != diff.CannotTell || !slices.Contains(names, c.kind.name) {
		t.Errorf("the row: %v, with the doubts %q", v, names)
	}
	if c.isForAll {
		s = without
	} else if reflect.ValueOf(c.beside).IsZero() {
		c.beside.of = "store apart"
	}
	if v, names := s.verdict(c.beside); v != diff.Different {
		t.Errorf("the row beside it: %v, with the doubts %q", v, names)
	}
}

func TestCountOfChangesIsInDoubtOnlyIfRestartsMatter(t *testing.T) {
	for name, c := range map[string]struct {
		opts []topology.TableOption
		fact func(*scene)
		want diff.Verdict
	}{
		"complete store":      {nil, func(*scene) {}, diff.Different},
		"added store":         {nil, addStoreBeforeStart, diff.CannotTell},
		"at least once":       {nil, func(s *scene) { s.Env.KeepsAborted = true }, diff.CannotTell},
		"source as changelog": {[]topology.TableOption{topology.SourceIsChangelog()}, func(*scene) {}, diff.CannotTell},
	} {
		s := newScene(t, allKeys, func(b *topology.Builder) {
			counts(b.Table("rows", words, few, c.opts...).SkipUnchanged().Stream())
		})
		c.fact(s)
		v, names := s.derive().verdict(probe{})
		if v != c.want || slices.Contains(names, unchangedRows.name) != (v == diff.CannotTell) {
			t.Errorf("%s: %v, with the doubts %q", name, v, names)
		}
	}
}

func TestKindAppliesOnlyToItsComparisons(t *testing.T) {
	for m, want := range map[mode]diff.Verdict{allKeys: diff.CannotTell, withFile: diff.Different,
		withVersion: diff.Different} {
		s := newScene(t, m, counted)
		s.limit(recompute.Retention, engine.Never)
		if v, _ := s.derive().verdict(probe{}); v != want {
			t.Errorf("mode %04b: %v, want %v", m, v, want)
		}
	}
}

// The topologies.

type stream = topology.Stream[string, string]

const again = "app-again-repartition"

var (
	out       = topology.NewTopic("out", serde.String(), serde.Int64())
	keyA      = []byte("a")
	firstRows = local.Partition{Topic: "rows"}
)

func topic(name string) topology.Topic[string, string] {
	return topology.NewTopic(name, serde.String(), serde.String())
}

func second(_, v string) string                     { return v }
func shuffled(b *topology.Builder) stream           { return b.Stream(words).Repartition("again") }
func counts(s stream) topology.Table[string, int64] { return s.GroupByKey().Count("r", few) }
func latest(s stream) topology.Table[string, string] {
	return s.GroupByKey().Reduce("latest", few, second)
}

func hours(s stream) topology.WindowTable[string, int64] {
	return s.GroupByKey().Windowed(window.Tumbling(time.Hour)).Count("r")
}

func counted(b *topology.Builder)     { counts(b.Stream(words)).To(out) }
func regrouped(b *topology.Builder)   { counts(shuffled(b)) }
func hourly(b *topology.Builder)      { hours(b.Stream(words)) }
func hourlyAgain(b *topology.Builder) { hours(inTurn(shuffled(b))) }
func expiring(b *topology.Builder)    { shuffled(b).GroupByKey().Count("r", store.TTL(time.Hour)) }

func joined(b *topology.Builder) {
	counts(b.Stream(words).JoinTable(b.Table("rows", topic("rows"), few), second))
}

func groupedRows(b *topology.Builder) {
	b.Table("rows", words, few).OnCommit().GroupBy(func(k, v string) (string, string) { return v, k }).Count("r", few)
}

// inTurn adds a store that needs the order of a stream. The topic of a count is not sorted otherwise.
func inTurn(s stream) stream {
	s.GroupByKey().Reduce("in-turn", few, second)
	return s
}

func ordered(declare func(*topology.Builder)) func(*topology.Builder) {
	return func(b *topology.Builder) {
		apptest.Strict(b)
		declare(b)
	}
}

// The facts.

func nudge(s *scene)      { s.commit(func(m *meta.Meta) { m.Marks.Nudged = meta.Some(9) }) }
func outliveTTL(s *scene) { s.oldest["words"], s.task().reached = 0, 9*hourMs }

func addStoreBeforeStart(s *scene) {
	s.Start = new(savepoint.Savepoint)
	s.commit(func(m *meta.Meta) { m.PartitionTime = 0 })
	s.atStart[firstWords] = s.after[firstWords]
}

func loseRecord(s *scene) {
	join := s.tables["rows"].joins[0]
	s.lost = []taskLosses{{id: s.Sub[join].TaskID(0), losses: []drops.Loss{{Node: join, Reason: "no_row"}}}}
	s.commit(func(m *meta.Meta) { m.Lost = map[string]meta.Lost{"no_row": {Records: 1}} })
}

func letterFrom(topic string) []engine.Header {
	return []engine.Header{{Key: "kolk.node", Value: []byte("r")}, {Key: "__streams.errors.topic", Value: []byte(topic)}}
}
