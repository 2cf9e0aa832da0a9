package manual

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

// These tests show the three things that docs/guarantees.md leaves to users, each with its remedy.

// An Output that is read before the commit is a consumer with read_uncommitted.
func TestUncommittedConsumerSeesAbortedResults(t *testing.T) {
	orders, invoices := topology.JSONTopic[int]("orders"), topology.JSONTopic[int]("invoices")
	d := limitsDriver(t, func(b *topology.Builder) { b.Stream(orders).To(invoices) }, topologytest.ManualCommit())
	uncommitted := d.Output(invoices)
	d.Input(orders).Send("o1", 500)
	uncommitted.Next("o1", 500)
	d.Abort()
	d.Commit()
	uncommitted.Next("o1", 500)

	limitsExpect(t, d, invoices, 500)
}

func TestRepeatedEventCountsTwiceUnlessDeduplicated(t *testing.T) {
	type payment struct {
		ID    string
		Cents int
	}
	payments, totals := topology.JSONTopic[payment]("payments"), topology.JSONTopic[int]("totals")
	run := func(deduplicates bool) *topologytest.Driver {
		d := limitsDriver(t, func(b *topology.Builder) {
			stream := b.Stream(payments)
			if deduplicates {
				stream = stream.Deduplicate("seen", time.Hour, func(_ string, p payment) string { return p.ID })
			}
			stream.MapValues(func(p payment) int { return p.Cents }).
				GroupByKey().Reduce("totals", limitsKeys, limitsSum).To(totals)
		})
		d.Input(payments).Send("ann", payment{"p1", 500})
		d.Input(payments).Send("ann", payment{"p1", 500})
		return d
	}
	limitsExpect(t, run(false), totals, 500, 1000)
	limitsExpect(t, run(true), totals, 500)
}

func TestSideEffectIsRepeatedAfterAnAbort(t *testing.T) {
	orders, mails := topology.JSONTopic[string]("orders"), topology.JSONTopic[string]("mails")
	sent := 0
	d := limitsDriver(t, func(b *topology.Builder) {
		b.Stream(orders).Peek(func(string, string) { sent++ }).To(mails)
	}, topologytest.ManualCommit())
	d.Input(orders).Send("o1", "tea")
	d.Abort()
	d.Commit()
	if sent != 2 {
		t.Errorf("the function has sent %d mails, want 2", sent)
	}

	limitsExpect(t, d, mails, "tea")
}
