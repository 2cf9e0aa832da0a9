//go:build scenarios

package verbs_test

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

func plainTopic(name string) topology.Topic[string, string] {
	return topology.NewTopic(name, serde.String(), serde.String())
}

// uncommit makes a partition look as if its task had not come to its first commit.
func uncommit(w *apptest.World, app, topic string, partition int32) {
	_, err := w.Admin.DeleteOffsets(w.T.Context(), app, kadm.TopicsSet{topic: {partition: {}}})
	w.OK(err)
}

// The instance has died before the task of partition 1 came to its first commit.
func TestRestoreGivesATaskWithoutACommitNoClocks(t *testing.T) {
	for name, group := range map[string]func(topology.Stream[string, string]) topology.Grouped[string, string]{
		"with state": func(s topology.Stream[string, string]) topology.Grouped[string, string] { return s.GroupByKey() },
		"without state": func(s topology.Stream[string, string]) topology.Grouped[string, string] {
			return s.Repartition("again").GroupByKey()
		},
	} {
		t.Run(name, func(t *testing.T) {
			savepointWorld(t, map[string]int32{"in": 2, "out": 1}, func(w *apptest.World) {
				declare := func() *topology.Builder {
					b := topology.NewUnordered()
					group(b.Stream(plainTopic("in"))).Windowed(window.Tumbling(10 * time.Second)).Count("n").Stream().
						ByKey(func(window.Key[string], int64) string { return "counted" }).To(plainTopic("out"))
					return b
				}
				now := time.Now().Truncate(time.Minute)
				old := binaryOf(w, "old", declare)
				w.SendAtOnce(&kgo.Record{Topic: "in", Key: []byte("a"), Value: []byte("x"), Timestamp: now})
				old.whileRunning(func() { w.Wait(3 * time.Second) })
				uncommit(w, "old", "in", 1)
				w.SendAtOnce(&kgo.Record{Topic: "in", Key: []byte("g"), Value: []byte("x"), Timestamp: now.Add(-time.Minute)})
				restored := binaryOf(w, "new", declare)
				restored.restore(0, old.savepoint())
				offsets, err := w.Admin.FetchOffsets(w.T.Context(), "new")
				w.OK(err)
				if m, err := meta.DecodeMeta(offsets["in"][1].Metadata); err != nil || m.PartitionTime != -1 {
					t.Errorf("in/1 has the time %d (%v), although none of its records was read", m.PartitionTime, err)
				}
				restored.whileRunning(func() { w.Wait(3 * time.Second) })
				if got := len(w.Read("out")); got != 2 {
					t.Errorf("%d records are counted, want 2", got)
				}
			})
		})
	}
}

func TestRestoreKeepsTheStartOfATaskWithoutACommit(t *testing.T) {
	savepointWorld(t, map[string]int32{"in": 2, "out": 1}, func(w *apptest.World) {
		declare := func() *topology.Builder {
			b := topology.NewUnordered()
			b.Stream(plainTopic("in"), topology.From(topology.Latest)).To(plainTopic("out"))
			return b
		}
		w.Send("in", "a=history", "g=history")
		old, restored := binaryOf(w, "old", declare), binaryOf(w, "new", declare)
		old.whileRunning(func() { w.Wait(3 * time.Second) })
		uncommit(w, "old", "in", 1)
		dir := old.savepoint()
		w.Send("in", "g=new")
		restored.restore(0, dir)
		restored.whileRunning(func() { w.Wait(3 * time.Second) })
		if got := w.Read("out"); len(got) != 1 || string(got[0].Value) != "new" {
			t.Errorf("%d results, want only that of the new record", len(got))
		}
	})
}

func TestDualRunRefusesUnreadRecordsOfATaskWithoutACommit(t *testing.T) {
	savepointWorld(t, map[string]int32{"in": 2, "between": 2, "out": 1}, func(w *apptest.World) {
		old := binaryOf(w, "old", func() *topology.Builder {
			b := topology.NewUnordered()
			b.Stream(plainTopic("in")).To(plainTopic("between"))
			b.Stream(plainTopic("between")).To(plainTopic("out"))
			return b
		})
		w.Send("in", "a=x", "g=x")
		old.whileRunning(func() { w.Wait(3 * time.Second) })
		uncommit(w, "old", "between", 1)
		old.exits(verbs.Negative, "dualrun", "start", "v2", "--savepoint", old.savepoint()).says("unread at the savepoint")
	})
}

func TestDualRunAcceptsRecordsBeforeTheStartOfATaskWithoutACommit(t *testing.T) {
	savepointWorld(t, map[string]int32{"in": 2, "between": 2, "out": 1}, func(w *apptest.World) {
		old := binaryOf(w, "old", func() *topology.Builder {
			b := topology.NewUnordered()
			b.Stream(plainTopic("in")).To(plainTopic("between"))
			b.Stream(plainTopic("between"), topology.From(topology.Latest)).To(plainTopic("out"))
			return b
		})
		w.Send("between", "a=history", "g=history")
		old.whileRunning(func() { w.Wait(3 * time.Second) })
		uncommit(w, "old", "between", 1)
		old.exits(0, "dualrun", "start", "v2", "--savepoint", old.savepoint(), "--sole-writer")
	})
}

func TestDualRunNamesRecordsOfATopicWithoutAnyOffset(t *testing.T) {
	savepointWorld(t, map[string]int32{"in": 1, "between": 1, "out": 1}, func(w *apptest.World) {
		old := binaryOf(w, "old", func() *topology.Builder {
			b := topology.NewUnordered()
			b.Stream(plainTopic("in")).To(plainTopic("between"))
			b.Stream(plainTopic("between")).To(plainTopic("out"))
			return b
		})
		w.Send("in", "a=x")
		old.whileRunning(func() { w.Wait(3 * time.Second) })
		uncommit(w, "old", "between", 0)
		old.exits(0, "dualrun", "start", "v2", "--savepoint", old.savepoint(), "--sole-writer").
			says("old has no offsets for between")
	})
}

func matching(opts ...topology.SourceOption) func() *topology.Builder {
	return func() *topology.Builder {
		b := topology.NewUnordered()
		b.StreamMatching(plainTopic("all"), `in-.*`, 2, opts...).GroupByKey().Windowed(window.Tumbling(10 * time.Second)).
			Count("n").Stream().ByKey(func(window.Key[string], int64) string { return "counted" }).To(plainTopic("out"))
		return b
	}
}

func TestRestoreKeepsTheStartOfAPatternForATaskWithoutACommit(t *testing.T) {
	savepointWorld(t, map[string]int32{"in-a": 2, "out": 1}, func(w *apptest.World) {
		declare := matching(topology.From(topology.Latest))
		w.Send("in-a", "a=history", "g=history")
		old, restored := binaryOf(w, "old", declare), binaryOf(w, "new", declare)
		old.whileRunning(func() { w.Wait(3 * time.Second) })
		uncommit(w, "old", "in-a", 1)
		uncommit(w, "old", "old-all-2-anchor", 1)
		restored.restore(0, old.savepoint())
		restored.whileRunning(func() { w.Wait(3 * time.Second); w.Send("in-a", "g=new"); w.Wait(3 * time.Second) })
		if got := len(w.Read("out")); got != 1 {
			t.Errorf("%d results, want only that of the new record", got)
		}
	})
}

// Only the task of partition 0 has committed since the pattern has found the topic.
func TestRestoreGivesANewMatchNoClocks(t *testing.T) {
	savepointWorld(t, map[string]int32{"in-a": 2, "out": 1}, func(w *apptest.World) {
		old, restored := binaryOf(w, "old", matching()), binaryOf(w, "new", matching())
		w.Send("in-a", "a=x")
		old.whileRunning(func() { w.Wait(3 * time.Second) })
		uncommit(w, "old", "in-a", 1)
		restored.restore(0, old.savepoint())
		offsets, err := w.Admin.FetchOffsets(w.T.Context(), "new")
		w.OK(err)
		if m, err := meta.DecodeMeta(offsets["in-a"][1].Metadata); err != nil || m.PartitionTime != -1 {
			t.Errorf("in-a/1 has the time %d (%v), although none of its records was read", m.PartitionTime, err)
		}
	})
}

func TestRestoreNamesBothCausesOfATableWithoutOffsets(t *testing.T) {
	savepointWorld(t, map[string]int32{"in": 2, "out": 1}, func(w *apptest.World) {
		compact := "compact"
		_, err := w.Admin.AlterTopicConfigs(w.T.Context(), []kadm.AlterConfig{{Name: "cleanup.policy", Value: &compact}}, "in")
		w.OK(err)
		declare := func() *topology.Builder {
			b := topology.NewUnordered()
			b.Table("rows", plainTopic("in"), store.FiniteKeys(10), topology.SourceIsChangelog()).Store()
			return b
		}
		w.Send("in", "a=x")
		old := binaryOf(w, "old", declare)
		old.whileRunning(func() { w.Wait(3 * time.Second) })
		old.ok("savepoint", "create", t.TempDir(), "--execute").lacks("refused")
		uncommit(w, "old", "in", 1)
		binaryOf(w, "copy", declare).restore(0, old.savepoint())

		// 0.5.0 commits no partition count.
		offsets, err := w.Admin.FetchOffsets(w.T.Context(), "old")
		w.OK(err)
		first := offsets["in"][0].Offset
		m, err := meta.DecodeMeta(exactlyonce.SplitMetadata(first.Metadata))
		w.OK(err)
		m.Source.TaskCount = meta.Number{}
		first.Metadata = m.Encode()
		w.OK(w.Admin.CommitAllOffsets(w.T.Context(), "old", kadm.Offsets{"in": {0: first}}))
		dir := t.TempDir()
		old.exits(verbs.Negative, "savepoint", "create", dir, "--execute").
			says("will be refused", "table rows", "no offset for partition 1")
		binaryOf(w, "new", declare).restore(verbs.Negative, dir).says("its task has not committed yet")
	})
}

func TestRestoreKeepsTheStartOfATopicThatAPatternTakesOver(t *testing.T) {
	savepointWorld(t, map[string]int32{"in-a": 2, "out": 1}, func(w *apptest.World) {
		latest := topology.From(topology.Latest)
		old := binaryOf(w, "old", func() *topology.Builder {
			b := topology.NewUnordered()
			b.Stream(plainTopic("in-a"), latest).To(plainTopic("out"))
			return b
		})
		restored := binaryOf(w, "new", func() *topology.Builder {
			b := topology.NewUnordered()
			b.StreamMatching(plainTopic("all"), `in-.*`, 2, latest).To(plainTopic("out"))
			return b
		})
		w.Send("in-a", "a=history", "g=history")
		old.whileRunning(func() { w.Wait(3 * time.Second) })
		uncommit(w, "old", "in-a", 1)
		restored.restore(0, old.savepoint())
		restored.whileRunning(func() { w.Wait(3 * time.Second); w.Send("in-a", "g=new"); w.Wait(3 * time.Second) })
		if got := w.Read("out"); len(got) != 1 || string(got[0].Value) != "new" {
			t.Errorf("%d results, want only that of the new record", len(got))
		}
	})
}

func TestRestoreKeepsTheStartOfANewPattern(t *testing.T) {
	savepointWorld(t, map[string]int32{"first": 1, "in-a": 2, "out": 1}, func(w *apptest.World) {
		first := func() *topology.Builder {
			b := topology.NewUnordered()
			b.Stream(plainTopic("first")).To(plainTopic("out"))
			return b
		}
		old, restored := binaryOf(w, "old", first), binaryOf(w, "new", func() *topology.Builder {
			b := first()
			b.StreamMatching(plainTopic("all"), `in-.*`, 2, topology.From(topology.Latest)).To(plainTopic("out"))
			return b
		})
		w.Send("in-a", "a=history", "g=history")
		old.whileRunning(func() { w.Wait(3 * time.Second) })
		restored.restore(0, old.savepoint())
		restored.whileRunning(func() { w.Wait(3 * time.Second); w.Send("in-a", "g=new"); w.Wait(3 * time.Second) })
		if got := w.Read("out"); len(got) != 1 || string(got[0].Value) != "new" {
			t.Errorf("%d results, want only that of the new record", len(got))
		}
	})
}
