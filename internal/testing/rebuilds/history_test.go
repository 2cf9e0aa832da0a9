//go:build scenarios

package rebuilds

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

const allowMissing, allowErased = "--allow-missing-history", "--allow-erased-history"

func TestNoCommandShortensATotal(t *testing.T) {
	inWorld(t, totals, func(w *world) {
		w.send("ann=1000 ann=5")
		w.stop("app")
		w.run(0, reset) // the input is whole
		w.start("app")
		w.expect("ann=1005")
		w.cut(1)
		refusal := []string{"retention has removed records of in", allowMissing}
		w.run(verbs.Negative, "backfill totals --no-save --execute").Says(refusal...)
		w.run(verbs.Negative, earliest).Says(refusal...)
		w.stop("app")
		w.run(verbs.Negative, reset).Says(refusal...)
		w.run(verbs.Negative, reset, allowErased).Says(refusal...)
		w.declare = nil
		w.run(verbs.Negative, reset).Says(refusal...)
		w.declare = totals
		w.start("app")
		w.send("ann=1")
		w.expect("ann=1006")

		w.stop("app")
		w.run(0, reset, allowMissing)
		w.run(0, reset) // nothing is left to lose
		w.start("app")
		w.expect("ann=6")
	})
}

func TestOnlyStateThatNeedsTheHistoryIsRefused(t *testing.T) {
	cut := func(w *world) { w.cut(1) }
	compact := func(w *world) {
		w.compacts("in")
		w.Fake.Compact()
	}
	table := func(b *topology.Builder) { b.Table("rows", in, many).Store() }
	for name, c := range map[string]struct {
		declare func(*topology.Builder)
		age     func(*world)
		refusal string
	}{
		"no store":        {func(b *topology.Builder) { b.Stream(in).To(out) }, cut, ""},
		"windows":         {days, cut, ""},
		"rows with a TTL": {func(b *topology.Builder) { b.Table("rows", in, store.TTL(time.Hour)).Store() }, cut, ""},
		"a total with a TTL": {func(b *topology.Builder) {
			b.Stream(in).GroupByKey().Reduce("totals", store.TTL(time.Hour), sum).To(out)
		}, cut, "retention has removed"},
		"a cut table":                {table, cut, "retention has removed"},
		"a compacted table":          {table, compact, ""},
		"a total of compacted input": {totals, compact, "compaction may have removed"},
		"no compaction so far":       {totals, func(w *world) { w.compacts("in") }, ""},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, c.declare, func(w *world) {
				w.send("ann=1000 ann=5 bo=1")
				c.age(w)
				w.stop("app")
				for _, command := range []string{"dualrun start v2 --from earliest", "reset"} {
					if c.refusal == "" {
						w.run(0, command)
					} else {
						w.run(verbs.Negative, command).Says(c.refusal)
						w.run(0, command, allowMissing)
					}
				}
			})
		})
	}
}

func TestTransactionsAreNotTakenForCompaction(t *testing.T) {
	inWorld(t, totals, func(w *world) {
		w.compacts("in")
		ctx := w.T.Context()
		producer, err := kgo.NewClient(kgo.SeedBrokers(w.Fake.ListenAddrs()...), kgo.Dialer(w.Net.DialContext),
			kgo.TransactionalID("producer"))
		w.OK(err)
		defer producer.Close()
		for _, end := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort, kgo.TryCommit, kgo.TryCommit} {
			w.OK(producer.BeginTransaction())
			w.OK(producer.ProduceSync(ctx, &kgo.Record{Topic: "in", Key: []byte("ann"), Value: []byte("5")}).FirstErr())
			w.OK(producer.EndTransaction(ctx, end))
		}
		w.expect("ann=15")
		w.stop("app")
		w.run(0, "dualrun start v2 --from earliest")
		w.run(0, "reset")
		w.Fake.Compact()
		w.run(verbs.Negative, "reset").Says("compaction may have removed")
	})
}

func TestBackfillFindsTheGrowthOfAnInputWithFewKeys(t *testing.T) {
	inWorld(t, totals, func(w *world) {
		const backfill, want = "backfill totals --no-save --execute", "a=2 b=2 c=2 d=2 e=2 f=2 g=2"
		w.send("a=1 b=1 c=1 d=1 e=1 f=1 g=1")
		dir := filepath.Join(w.T.TempDir(), "savepoint")
		w.run(0, "savepoint create --execute", dir)
		w.stop("app")
		_, err := w.Admin.UpdatePartitions(w.T.Context(), 4, "in")
		w.OK(err)
		w.Wait(10 * time.Minute) // for the producer's metadata
		w.run(0, "savepoint restore --replace --execute", dir)
		w.start("app")
		later := filepath.Join(w.T.TempDir(), "later")
		w.run(0, "savepoint create --execute", later)
		w.send("a=1 b=1 c=1 d=1 e=1 f=1 g=1")
		w.expect(want)
		w.run(verbs.Negative, backfill, allowMissing).Says("in has probably got more partitions")
		w.run(0, backfill, "--start", later)
		w.expect(want)
	})
}

func TestGrownInputIsNotReadAgain(t *testing.T) {
	inWorld(t, totals, func(w *world) {
		w.SendN(100, func(i int) *kgo.Record { return &kgo.Record{Topic: "in", Key: fmt.Append(nil, i), Value: []byte("1")} })
		w.Wait(3 * time.Second)
		w.stop("app")
		_, err := w.Admin.UpdatePartitions(w.T.Context(), 2, "in")
		w.OK(err)
		w.run(verbs.Negative, earliest).Says("in has probably got more partitions", allowMissing)
		w.run(verbs.Negative, reset).Says("in has probably got more partitions", allowMissing)
		w.run(0, reset, allowMissing)
	})
}

func TestInputThatHasLostItsEndIsNotReadAgain(t *testing.T) {
	inWorld(t, totals, func(w *world) {
		w.send("ann=1000 ann=5")
		w.stop("app")
		offsets, err := w.Admin.FetchOffsets(w.T.Context(), "app")
		w.OK(err)
		_, err = w.Admin.DeleteTopic(w.T.Context(), "in")
		w.OK(err)
		w.Create("in", 1)
		w.OK(w.Admin.CommitAllOffsets(w.T.Context(), "app", offsets.Offsets())) // as after an unclean election
		w.run(verbs.Negative, reset).Says("in has fewer records than the application has read", allowMissing)
		w.run(0, reset, allowMissing)
	})
}

func TestShadowsAndRetiredVersionsAreAlwaysReset(t *testing.T) {
	inWorld(t, totals, func(w *world) {
		w.send("ann=1000 bo=5 bo=2")
		w.run(0, eraseAnn)
		w.cut(2)
		for _, label := range []string{"v1", "v2"} {
			w.run(0, "dualrun start --execute", label)
			w.start("app-dualrun-" + label)
		}
		w.stop("app-dualrun-v1")
		w.run(0, reset, "--application=app-dualrun-v1")
		w.run(0, cutover)
		w.stop("app")
		w.run(0, reset)
		w.stop(shadow)
		w.run(verbs.Negative, reset, "--application="+shadow).Says("retention has removed")
		w.expect("bo=7")
	})
}

func TestResetRevivesNoErasedKey(t *testing.T) {
	inWorld(t, totals, func(w *world) {
		w.send("ann=5 bo=7")
		w.run(0, eraseAnn)
		w.run(0, "state set totals bo 9 --execute")
		w.send("cy=1")
		w.stop("app")
		w.run(verbs.Negative, reset).Says(`erased from store "totals"`, allowErased)
		w.run(verbs.Negative, earliest).Says(`erased from store "totals"`, allowErased)
		w.run(0, "reset", allowErased)
		w.cut(1)
		w.run(verbs.Negative, reset, allowMissing).Says(allowErased)
		w.cut(2)
		w.run(0, reset, allowMissing).Says("`state set` that are undone: 1")
		w.start("app")
		w.run(verbs.Negative, "state get totals ann")
		w.run(0, "state journal").Says("erase totals").Lacks("set totals")
	})
}

func TestRefusedResetNamesTheConditionsOfARestore(t *testing.T) {
	inWorld(t, totals, func(w *world) {
		w.send("ann=1000 bo=5")
		w.run(0, eraseAnn)
		w.cut(1)
		w.stop("app")
		w.run(verbs.Negative, "reset").Says("stop the instances, and run `savepoint restore --replace SAVEPOINT`",
			"an erasure that it cannot repeat")
	})
}

func TestPlanSaysThatCompactionCanRefuseADualRun(t *testing.T) {
	const condition = "it refuses if compaction has removed needed records of in"
	inWorld(t, func(b *topology.Builder) { b.Stream(in).To(events) }, func(w *world) {
		w.send("ann=1000 ann=5")
		w.declare = func(b *topology.Builder) { // no backfill repairs a store whose output is read again
			totals(b)
			b.Stream(out).GroupByKey().Count("updates", many)
		}
		w.run(0, "plan").Says("--from earliest").Lacks(condition)
		w.compacts("in")
		w.run(0, "plan").Says("--from earliest", condition)
	})
}

func TestRestoreLeavesOutAnErasedKeyThatAnotherPartitionHasDeleted(t *testing.T) {
	inWorld(t, func(b *topology.Builder) { b.Table("rows", out, many).Store() }, func(w *world) {
		producer, err := kgo.NewClient(kgo.SeedBrokers(w.Fake.ListenAddrs()...), kgo.Dialer(w.Net.DialContext),
			kgo.RecordPartitioner(kgo.ManualPartitioner()))
		w.OK(err)
		defer producer.Close()
		for _, partition := range []int32{1, 0} {
			r := &kgo.Record{Topic: "out", Partition: partition, Key: []byte("ann"), Value: []byte("5")}
			w.OK(producer.ProduceSync(w.T.Context(), r).FirstErr())
			w.Wait(3 * time.Second)
			if partition == 1 {
				w.run(0, eraseAnn)
			}
		}
		dir := filepath.Join(w.T.TempDir(), "savepoint")
		w.run(0, "savepoint create --execute", dir)
		w.run(0, eraseAnn)
		w.stop("app")
		w.run(0, "savepoint restore --replace", dir).Says("leave out erased keys: 1")
	})
}
