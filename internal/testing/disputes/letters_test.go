//go:build scenarios

package disputes

import (
	"fmt"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/topology"
)

// byCustomer totals amounts whose last digit is the customer. An amount fails if it is poison,
// before or after a repartition topic. The factor 1 is right.
func byCustomer(poison, factor int64, failsInside bool) job {
	return func(b *topology.Builder) {
		apptest.Strict(b)
		in := b.Stream(usage).Deduplicate("seen", time.Hour, func(_ string, n int64) string { return fmt.Sprint(n) })
		if failsInside {
			in = in.SelectKey(func(string, int64) string { return "tea" }).Repartition("by-product")
		}
		in.Filter(func(_ string, n int64) bool {
			if n == poison {
				panic("poison")
			}
			return true
		}).GroupBy(func(_ string, n int64) string { return fmt.Sprint("c", n%10) }).
			Reduce("totals", few, func(sum, n int64) int64 { return sum + n*factor })
	}
}

func TestDeadLetterExcusesOnlyTheKeysThatItReaches(t *testing.T) {
	for _, failsInside := range []bool{false, true} {
		inWorld(t, func(w *world) {
			w.onError = topology.DeadLetter("dead")
			for i, n := range []int64{11, 12, 21, 22, 31} {
				w.send(usage, "shop", n, time.Duration(i-10)*time.Second)
			}
			w.run(byCustomer(21, 1, failsInside))
			right, wrong := byCustomer(0, 1, failsInside), byCustomer(0, 2, failsInside)
			check := func() {
				w.T.Helper()
				w.command(verbs.CannotTell, wrong, "explain totals c1", "dead letters")
				w.command(verbs.Negative, wrong, "explain totals c2", "has 34, and the recomputation 56")
				w.command(verbs.Negative, wrong, "reconcile", "store totals different 0 0 0 1 1")
			}
			w.command(verbs.CannotTell, right, "reconcile", "other dead letters")
			check()
			w.beside(right, "dlq replay --execute")
			if failsInside {
				check()
				return
			}
			w.command(0, right, "reconcile", "store totals equal")
			w.command(verbs.Negative, wrong, "explain totals c1", "has 63, and the recomputation 115")
		})
	}
}

// The original would find no row. The recomputation gives it the place of the copy.
func TestRecomputationRepeatsAReplayToARepartitionTopic(t *testing.T) {
	declare := func(poison int64) job {
		return func(b *topology.Builder) {
			apptest.Strict(b)
			b.Stream(usage).Repartition("again").Filter(func(_ string, n int64) bool {
				if n == poison {
					panic("poison")
				}
				return true
			}).JoinTable(b.Table("prices", prices, few), func(n, price int64) int64 { return n * price }).
				GroupBy(func(string, int64) string { return "all" }).Reduce("totals", few, add)
		}
	}
	inWorld(t, func(w *world) {
		w.onError = topology.DeadLetter("dead")
		w.send(usage, "tea", 100, -time.Minute)
		w.run(declare(100))
		w.send(prices, "tea", 2, 0)
		w.beside(declare(0), "dlq replay --execute", "has changed since", "Letters sent: 0.")
		w.beside(declare(0), "dlq replay --state risky --execute", "Letters sent: 1.")
		w.command(0, declare(0), "explain totals all", "the same value")
	})
}

// The application has the total 11 for c1. With original and copy, the recomputation would have 21.
func TestReplayCountsOnceInTheKeysThatATotalChooses(t *testing.T) {
	declare := func(poison int64) job {
		return func(b *topology.Builder) {
			apptest.Strict(b)
			b.Stream(usage).Filter(func(_ string, n int64) bool {
				if n == poison {
					panic("poison")
				}
				return true
			}).GroupByKey().Reduce("totals", few, add).
				GroupBy(func(_ string, n int64) (string, int64) { return fmt.Sprint(n), 1 }).Count("sizes", few)
		}
	}
	inWorld(t, func(w *world) {
		w.onError = topology.DeadLetter("dead")
		w.send(usage, "c2", 11, -3*time.Second)
		w.send(usage, "c1", 1, -2*time.Second)
		w.send(usage, "c1", 10, -time.Second)
		w.run(declare(10))
		w.beside(declare(0), "dlq replay --execute")
		w.command(0, declare(0), "reconcile --store sizes", "store sizes equal")
	})
}
