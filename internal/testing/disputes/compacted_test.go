//go:build scenarios

package disputes

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/topology"
)

// compactFirst takes the first record of the prices away, as compaction does.
func (w *world) compactFirst() {
	w.truncate("prices", 1)
	_, err := kadm.NewClient(w.Client).AlterTopicConfigs(w.T.Context(),
		[]kadm.AlterConfig{{Name: "cleanup.policy", Value: new("compact")}}, "prices")
	w.OK(err)
}

func priced(combine func(a, b int64) int64) job {
	return func(b *topology.Builder) {
		apptest.Strict(b)
		b.Stream(usage).JoinTable(b.Table("prices", prices, few), func(n, price int64) int64 { return n * price }).
			GroupByKey().Reduce("totals", few, combine)
	}
}

// The application and the recomputation each drop one record, but not the same one.
func TestExplainListsNoDropThatCompactionCauses(t *testing.T) {
	last := func(_, b int64) int64 { return b }
	for code, declare := range map[int]job{verbs.CannotTell: priced(add), 0: priced(last)} {
		inWorld(t, func(w *world) {
			w.send(prices, "tea", 2, -5*time.Hour)
			w.send(usage, "gum", 1, -4*time.Hour)
			w.send(usage, "tea", 50, -3*time.Hour)
			w.send(prices, "tea", 3, -2*time.Hour)
			w.send(usage, "tea", 1, -time.Hour)
			w.run(declare)
			w.truncate("usage", 1)
			w.compactFirst()
			w.command(code, declare, "explain totals tea", "1 changes, 0 dropped records", "Not listed: 1 records")
		})
	}
}

func TestExplainListsRealDropsAfterCompaction(t *testing.T) {
	inWorld(t, func(w *world) {
		w.send(prices, "tea", 2, -5*time.Hour)
		w.send(usage, "gum", 1, -4*time.Hour)
		w.send(usage, "tea", 50, -3*time.Hour)
		w.send(prices, "tea", 3, -2*time.Hour)
		w.run(priced(add))
		w.compactFirst()
		w.command(0, priced(add), "explain totals gum", "1 dropped records", "no_row")
		w.command(verbs.CannotTell, priced(add), "explain totals tea", "0 dropped records", "Not listed: 1 records")
	})
}

func billingInOrder(factor int64) job {
	return func(b *topology.Builder) {
		apptest.Strict(b)
		billing(prices, factor, sendWindows)(b)
	}
}

// The drop is real, but nothing proves it. That must not fail a script that 0.5.0 let pass.
func TestUnprovenDropDoesNotChangeTheExitCode(t *testing.T) {
	inWorld(t, func(w *world) {
		w.send(prices, "tea", 2, -300*time.Hour)
		w.send(prices, "tea", 3, -250*time.Hour)
		w.send(usage, "tea", 1, -249*time.Hour)
		w.send(usage, "gum", 1, -240*time.Hour)
		w.send(prices, "mint", 1, -2*time.Hour)
		w.send(usage, "tea", 1, -time.Hour)
		w.run(billingInOrder(1))
		w.truncate("usage", 1)
		w.compactFirst()
		w.command(0, billingInOrder(1), "explain hours gum", "0 dropped records", "Not listed: 1 records")
	})
}

func TestCompactionExcusesOnlyTheWindowsBeforeIt(t *testing.T) {
	inWorld(t, func(w *world) {
		w.send(prices, "tea", 2, -9*time.Hour)
		w.send(usage, "tea", 50, -8*time.Hour)
		w.send(prices, "tea", 3, -7*time.Hour+time.Minute)
		w.send(usage, "tea", 1, -5*time.Hour)
		w.send(usage, "tea", 1, -time.Hour)
		w.run(billingInOrder(1))
		w.compactFirst()
		w.command(verbs.CannotTell, billingInOrder(1), "reconcile --topic invoices",
			"compaction may have removed records of prices", "--since 1999-12-31T17:01:01Z")
		w.command(0, billingInOrder(1), "reconcile --topic invoices --since 1999-12-31T17:01:01Z")
		w.command(verbs.Negative, billingInOrder(2), "reconcile --topic invoices", "6 3")
	})
}

// The price that has replaced the removed one is beyond the application's offsets, as with --end.
func TestRowThatUnreadInputHasReplacedExcusesAllWindows(t *testing.T) {
	inWorld(t, func(w *world) {
		w.send(prices, "tea", 2, -9*time.Hour)
		w.send(prices, "gum", 1, -8*time.Hour)
		w.send(usage, "tea", 1, -5*time.Hour)
		w.send(usage, "gum", 1, -time.Hour)
		w.send(prices, "gum", 1, -time.Minute)
		w.run(billingInOrder(1))
		w.send(prices, "tea", 3, 0)
		w.compactFirst()
		w.command(verbs.CannotTell, billingInOrder(1), "reconcile --topic invoices",
			"compaction may have removed records of prices")
	})
}
