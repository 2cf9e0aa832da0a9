// Command shop runs the service of package shoptest. Its own flags stand for other builds.
package main

import (
	"flag"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/cli"
	"github.com/kolkstreams/kolk/internal/testing/shoptest"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// account is another value type for the store "totals". It cannot read the JSON of a Total.
type account struct{ Purchases, Paid int64 }

func toAccount(t shoptest.Total) (account, error) { return account{t.Events, t.Cents}, nil }

func accounts(prices topology.Grouped[string, int64], customers store.Bound) topology.Table[string, shoptest.Total] {
	add := func(_ string, cents int64, a account) account { return account{a.Purchases + 1, a.Paid + cents} }
	return prices.Aggregate("totals", serde.JSON[account](), customers, add).
		MapValues(func(a account) shoptest.Total { return shoptest.Total{Events: a.Purchases, Cents: a.Paid} })
}

func main() {
	var s shoptest.Shop
	flag.StringVar(&s.Prefix, "shop-prefix", "", "the prefix of the topics")
	flag.BoolVar(&s.Refunds, "shop-refunds", false, "accept negative cents")
	flag.Int64Var(&s.Cap, "shop-cap", 0, "the highest price")
	hasAccounts := flag.Bool("shop-accounts", false, "keep the totals in another type")
	delay := flag.Duration("shop-delay", 0, "the time that a price takes")
	s.Peek = func(shoptest.Event) { time.Sleep(*delay) }
	cli.Main(cli.Service{
		Config: kolk.Config{Application: "shop"},
		Topology: func() (*topology.Topology, error) {
			if *hasAccounts {
				s.Totals = accounts
			}
			return s.Topology()
		},
		Migrations:    []cli.Migration{cli.ConvertValues("totals", serde.JSON[shoptest.Total](), toAccount)},
		NoSideEffects: true,
	})
}
