//go:build scenarios

package bothreleases

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

var (
	in, rows, out = topic("in"), topic("rows"), topic("out")
	bound         = store.FiniteKeys(100_000)
)

func topic(name string) topology.Topic[string, string] {
	return topology.NewTopic(name, serde.String(), serde.String())
}

func built(declare func(*topology.Builder)) *topology.Builder {
	b := topology.New()
	declare(b)
	return b
}

// record returns a record. An empty value is null.
func record(topic, key, value string, at time.Time) *kgo.Record {
	r := &kgo.Record{Topic: topic, Key: []byte(key), Timestamp: at}
	if value != "" {
		r.Value = []byte(value)
	}
	return r
}

// results returns the output as key=value, in the order of each partition.
func results(w *apptest.World) (all []string) {
	for _, r := range w.Read("out") {
		all = append(all, string(r.Key)+"="+string(r.Value))
	}
	return all
}

// expect fails unless the output has these results, in any order.
func expect(w *apptest.World, want []string) {
	w.T.Helper()
	got, want := slices.Sorted(slices.Values(results(w))), slices.Sorted(slices.Values(want))
	if !slices.Equal(got, want) {
		w.T.Errorf("got %q, want %q", got, want)
	}
}

// liveAndAfterADowntime expects the results that send returns, whether an instance runs meanwhile
// or not.
func liveAndAfterADowntime(t *testing.T, declare func(*topology.Builder), send func(*apptest.World) []string) {
	for name, isDown := range map[string]bool{"live": false, "downtime": true} {
		t.Run(name, func(t *testing.T) {
			apptest.Run(t, map[string]int32{"in": 3, "rows": 3, "out": 1}, func(w *apptest.World) {
				config := w.Config("shop")
				first := w.Start(built(declare), config).Ready()
				if isDown {
					w.OK(first.Stop())
				}
				want := send(w)
				if isDown {
					w.Start(built(declare), config).Ready()
				}
				w.Wait(20 * time.Second)
				expect(w, want)
			})
		})
	}
}
