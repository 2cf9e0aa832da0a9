package topology_test

import (
	"fmt"
	"testing"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/avro"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

var commandsIn = topology.NewTopic("commands", serde.String(), serde.String())

func oneTransaction(t *testing.T, b *topology.Builder) *topologytest.Driver {
	t.Helper()
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	return topologytest.New(t, top, topologytest.ManualCommit())
}

// The program never changes defaults, and each aggregate has it once.
func TestDefaultsInAnAggregateAreNotShared(t *testing.T) {
	type cards map[string]map[string]int // limits by card
	defaults := map[string]int{"daily": 100}
	limits := topology.NewTopic("limits", serde.String(), serde.JSON[cards]())
	b := topology.New()
	b.Stream(commandsIn).GroupByKey().Aggregate("cards", serde.JSON[cards](), store.FiniteKeys(10),
		func(_, command string, c cards) cards {
			switch command {
			case "open":
				c = cards{"debit": {"daily": 100}}
			case "add credit card":
				c["credit"] = defaults
			case "raise":
				c["credit"]["daily"] += 5000
			}
			return c
		}).OnCommit().To(limits)
	d := oneTransaction(t, b)
	in := d.Input(commandsIn)
	for _, command := range []string{"open", "add credit card", "raise"} {
		in.Send("ada", command)
	}
	d.Commit()
	in.Send("bob", "open")
	in.Send("bob", "add credit card")
	d.Commit()
	if got := d.Output(limits).Map()["bob"]["credit"]["daily"]; got != 100 {
		t.Errorf("the limit of bob is %d, want 100; the defaults are now %v", got, defaults)
	}
}

// The serde does not store Alert, so the function gets it as false each time.
func TestAFieldThatTheSerdeLeavesOutIsReset(t *testing.T) {
	type account struct {
		Owner string `avro:"owner"`
		Count int64  `avro:"count"`
		Alert bool   `avro:"-"`
	}
	alerts := topology.NewTopic("alerts", serde.String(), serde.String())
	b := topology.New()
	b.Stream(commandsIn).GroupByKey().Aggregate("accounts", avro.SingleObject[account](), store.FiniteKeys(10),
		func(owner, _ string, a account) account {
			if a.Owner, a.Count = owner, a.Count+1; a.Count == 1100 {
				a.Alert = true
			}
			return a
		}).Stream().FilterValues(func(a account) bool { return a.Alert }).
		MapValues(func(a account) string { return fmt.Sprint("alert at ", a.Count) }).To(alerts)
	d := oneTransaction(t, b)
	for range 2000 {
		d.Input(commandsIn).Send("ada", "pay")
	}
	d.Commit()
	if got := len(d.Output(alerts).Take()); got != 1 {
		t.Errorf("%d alerts, want 1", got)
	}
}
