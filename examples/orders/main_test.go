package main

import (
	"strconv"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/topology/topologytest"
)

func TestOrderWaitsForItsCustomer(t *testing.T) {
	top, err := withCustomers()
	if err != nil {
		t.Fatal(err)
	}
	d := topologytest.New(t, top, topologytest.Partitions(3))
	in, people, out := d.Input(orders), d.Input(customers), d.Output(knownOrders)
	at := func(minutes int) time.Time { return d.At(time.Duration(minutes) * time.Minute) }

	people.SendAt(at(0), "7", customer{"Ada", "London"})
	in.SendAt(at(1), "o1", order{"o1", "7", "engine"})
	out.Next("o1", known{"o1", "engine", "Ada", "London"})
	in.SendAt(at(2), "o2", order{"o2", "8", "compiler"}) // nobody knows 8
	out.None()

	d.Restart() // the disk is lost: the order that waits comes back from the changelog
	people.SendAt(at(62), "8", customer{"Grace", "New York"})
	out.Next("o2", known{"o2", "compiler", "Grace", "New York"})
	people.SendAt(at(63), "8", customer{"Grace", "Arlington"}) // the order was sent
	out.None()
}

// On a first start over old records, partitions are read at different speeds.
func TestEachOrderOfTheHistoryIsSentOnce(t *testing.T) {
	const n = 300
	for seed := range uint64(10) {
		top, err := withCustomers()
		if err != nil {
			t.Fatal(err)
		}
		d := topologytest.New(t, top, topologytest.Partitions(3), topologytest.RandomSpeeds(seed))
		in, people, out := d.Input(orders), d.Input(customers), d.Output(knownOrders)
		for i := range n + 6 { // an order every ten minutes, and its customer 59 minutes later
			at := d.At(time.Duration(i) * 10 * time.Minute)
			if i >= 6 {
				people.SendAt(at.Add(-time.Minute), strconv.Itoa(i-6), customer{"Ada", "London"})
			}
			if i < n {
				number := "o" + strconv.Itoa(i)
				in.SendAt(at, number, order{number, strconv.Itoa(i), "engine"})
			}
		}
		d.CatchUp()
		sent := make(map[string]bool)
		results := out.Take()
		for _, r := range results {
			sent[r.Key] = true
		}
		if len(results) != n || len(sent) != n {
			t.Errorf("seed %d: %d results for %d orders, want %d", seed, len(results), len(sent), n)
		}
	}
}
