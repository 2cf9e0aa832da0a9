// Deadletter handles records that cannot be read or make no sense.
//
// The problem: one bad record stops its partition, because every restart meets it again. Dropping
// it silently loses data. The right reaction depends on the place. So each source, operator and
// sink has an error policy:
//
//   - Stop, the default, ends Run with a *kolk.RecordError, which has topic, partition, offset
//     and reason.
//   - Skip drops the record and counts it.
//   - DeadLetter sends the record to a topic, with headers that say where it came from and why it
//     failed. This happens in the same transaction as all other output.
//
// Here payments that are not JSON, and payments in unknown currencies, go to a topic for people to
// look at. Payments of zero or less are skipped. A bug in the program still stops it.
//
// The example needs the topics payments, payments-in-euros and payments-rejected.
package main

import (
	"fmt"
	"log"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/cli"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
)

type payment struct {
	Currency string
	Amount   float64
}

var (
	payments = topology.NewTopic("payments", serde.String(), serde.JSON[payment]())
	inEuros  = topology.NewTopic("payments-in-euros", serde.String(), serde.Float64())
)

const rejected = "payments-rejected"

var euros = map[string]float64{"EUR": 1, "USD": 0.92, "GBP": 1.17}

func convert(p payment) (float64, error) {
	rate, ok := euros[p.Currency]
	if !ok {
		return 0, fmt.Errorf("no rate for currency %q", p.Currency)
	}
	return p.Amount * rate, nil
}

func positive(amount float64) (float64, error) {
	if amount <= 0 {
		return 0, fmt.Errorf("amount %g is not positive", amount)
	}
	return amount, nil
}

func deadLetter() (*topology.Topology, error) {
	b := topology.New()
	b.Stream(payments, topology.OnError(topology.DeadLetter(rejected))).
		TryMapValues(convert, topology.Named("convert"), topology.OnError(topology.DeadLetter(rejected))).
		TryMapValues(positive, topology.Named("positive"), topology.OnError(topology.Skip)).
		To(inEuros)
	return b.Build()
}

func main() {
	cli.Main(cli.Service{
		Topology: deadLetter,
		Config: kolk.Config{Application: "deadletter", Brokers: []string{"localhost:9092"},
			Hooks: &kolk.Hooks{
				OnDeadLetter: func(node string, err error) { log.Printf("rejected at %s: %v", node, err) },
			},
		},
	})
}
