//go:build scenarios

package disputes

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

type hours = topology.WindowTable[string, int64]

var hour = window.Tumbling(time.Hour)

func sendFinals(t hours) {
	t.Final().ByKey(func(_ window.Key[string], cents int64) int64 { return cents }).To(invoices)
}

func sendUpdates(t hours) {
	t.To(topology.NewTopic("invoices", window.KeySerde(serde.String(), hour), serde.Int64()))
}

// billing is right with the factor 1.
func billing(rows topic, factor int64, send func(hours)) job {
	return func(b *topology.Builder) {
		priced := b.Stream(usage).JoinTable(b.Table("prices", rows, few), func(n, price int64) int64 {
			return n * price * factor
		})
		send(priced.GroupByKey().Windowed(hour).Reduce("hours", add))
	}
}

const disputed = "explain hours c1 --since 1999-12-22T00:00:00Z --until 1999-12-22T01:00:00Z"

// bill leaves an invoice of 12 cents whose window has expired.
func (w *world) bill(declare job, pricedAt time.Duration) {
	w.send(prices, "c1", 4, pricedAt)
	w.send(usage, "c1", 1, -240*time.Hour)
	w.send(usage, "c1", 2, -240*time.Hour+time.Minute)
	w.send(usage, "c1", 5, -239*time.Hour)
	w.run(declare)
	old := w.Read("app-hours-changelog")
	w.send(usage, "c1", 7, 0)
	w.run(declare)
	w.truncate("app-hours-changelog", old[len(old)-1].Offset+1)
}

func TestExplainComparesAnExpiredWindowWithWhatWasSent(t *testing.T) {
	for _, send := range []func(hours){sendFinals, sendUpdates} {
		inWorld(t, func(w *world) {
			w.maxDelay = time.Millisecond
			right := billing(prices, 1, send)
			w.bill(right, -300*time.Hour)
			w.command(0, right, disputed, "2 changes", "topic invoices has the same results")
			w.command(verbs.Negative, billing(prices, 50, send), disputed, "sent 12, and the recomputation 600")
			w.truncate("usage", 3)
			w.command(verbs.CannotTell, right, disputed, "sent 12", "retention has removed records of usage")
		})
	}
}

func TestExplainSaysThatItHasNotComparedAWindow(t *testing.T) {
	inWorld(t, func(w *world) {
		w.bill(billing(prices, 1, func(hours) {}), -300*time.Hour)
		w.command(verbs.CannotTell, billing(prices, 50, func(hours) {}), disputed, "Not compared: 1 expired windows")
	})
}

// The price was in Kafka first, although its timestamp is later.
func TestDropsThatTheTotalsRuleOutAreNotListed(t *testing.T) {
	inWorld(t, func(w *world) {
		right := billing(prices.Repartitioned(), 1, sendFinals)
		w.bill(right, 0)
		w.command(verbs.CannotTell, right, disputed, "0 dropped records", "Not listed: 2 records", "NewUnordered")
	})
}

func TestExplainListsOnlyTheDropsOfTheApplication(t *testing.T) {
	inWorld(t, func(w *world) {
		declare := billing(prices, 1, sendFinals)
		w.send(prices, "c1", 4, -time.Hour)
		w.send(usage, "c1", 1, 0)
		w.send(usage, "c2", 1, 0)
		w.run(declare)
		w.command(0, declare, "explain hours c2", "1 dropped records", "no_row")
		w.truncate("prices", -1)
		w.command(verbs.CannotTell, declare, "explain hours c1", "0 dropped records", "Not listed: 1 records")
	})
}
