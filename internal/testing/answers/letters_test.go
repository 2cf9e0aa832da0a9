//go:build scenarios

package answers

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/topology"
)

func TestReplayAfterGrowthAdvisesByKey(t *testing.T) {
	var isFixed atomic.Bool
	sums := func(b *topology.Builder) table {
		return b.Stream(in).Filter(func(_, v string) bool {
			if v == "1" && !isFixed.Load() {
				panic("too small")
			}
			return true
		}).GroupByKey().Reduce("sums", many, sum).Store()
	}
	inWorld(t, map[string]int32{"in": 1, "letters": 1}, sums, func(w *world) {
		w.tune = func(c *kolk.Config) { c.OnProcessError = topology.DeadLetter("letters") }
		r, dir, keys := w.start("app"), t.TempDir(), []string{"a", "b", "c", "d"}
		for _, key := range keys {
			w.call(r, key, "50")
			w.call(r, key, "1")
		}
		w.OK(r.Stop())
		w.run(0, "savepoint create --execute", dir)
		_, err := w.Admin.UpdatePartitions(w.T.Context(), 4, "in")
		w.OK(err)
		w.run(0, "reset --execute")
		w.run(0, "savepoint restore --execute", dir)
		isFixed.Store(true)
		r = w.start("app")
		w.run(0, "dlq replay").Says("before the savepoint are not read again", "--state before-reset")
		w.run(0, "dlq replay --state before-reset --execute").Says("--by-key", "may miss the state").Lacks("--state risky")
		w.run(0, "dlq replay --state before-reset --by-key --execute")
		w.Wait(5 * time.Second)
		for _, key := range keys {
			w.expect(r, key, "51")
		}
	})
}

func TestDeadLetterOfAHeldRecordNamesItsOperatorAndTheRestore(t *testing.T) {
	var isFixed atomic.Bool
	sums := func(b *topology.Builder) table {
		return b.Stream(in).InOrder("sorted", time.Second).Filter(func(_, v string) bool {
			if v == "1" && !isFixed.Load() {
				panic("too small")
			}
			return true
		}).GroupByKey().Reduce("sums", many, sum).Store()
	}
	inWorld(t, map[string]int32{"in": 1, "letters": 1}, sums, func(w *world) {
		w.tune = func(c *kolk.Config) { c.OnProcessError = topology.DeadLetter("letters") }
		r, dir := w.start("app"), t.TempDir()
		send := func(record string) {
			w.SendAtOnce(&kgo.Record{Topic: "in", Key: []byte("a"), Value: []byte(record), Timestamp: time.Now()})
			w.Wait(5 * time.Second)
		}
		send("50")
		w.run(0, "savepoint create --execute", dir)
		send("1")
		send("0") // it ends the wait of the record before
		for _, command := range []string{"dlq list", "dlq replay"} {
			w.run(0, command).Says(`1 no-source: they were held back or made by "sorted"`, "backfill --all").
				Lacks("no topic")
		}
		w.OK(r.Stop())
		isFixed.Store(true)
		w.run(0, "savepoint restore --replace --execute", dir)
		r = w.start("app")
		w.Wait(5 * time.Second)
		w.expect(r, "a", "51")
		w.run(0, "dlq list").Says(`"sorted"`, "dismiss them").Lacks("--replace")
	})
}
