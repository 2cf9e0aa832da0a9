//go:build scenarios

package sorting

import (
	"fmt"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

func TestRecordThatIsSetBackFindsNoRowThatHasExpiredAtItsPlace(t *testing.T) {
	type record = processor.Record[string, string]
	type fixedKey = processor.FixedKeyRecord[string, string]
	type stream = topology.Stream[string, string]
	named := func(name string) topology.Topic[string, string] {
		return topology.NewTopic(name, serde.String(), serde.String())
	}
	orders, offers, bills := named("orders"), named("offers"), named("bills")
	for name, shift := range map[string]func(stream, time.Duration) stream{
		"MapRecord": func(s stream, by time.Duration) stream {
			return s.MapRecord(func(r record) record { r.Time = r.Time.Add(by); return r }).Repartition("shifted")
		},
		"MapRecordValues": func(s stream, by time.Duration) stream {
			return s.MapRecordValues(func(r fixedKey) fixedKey { r.Time = r.Time.Add(by); return r })
		},
	} {
		for _, by := range []time.Duration{0, -30 * time.Minute} {
			t.Run(fmt.Sprint(name, " by ", by), func(t *testing.T) {
				b := topology.NewStrict(0)
				shift(b.Stream(orders), by).LeftJoinTable(b.Table("offers", offers, store.TTL(time.Hour)),
					func(order string, offer *string) string { return fmt.Sprint(order, " ", offer != nil) }).To(bills)
				top, err := b.Build()
				if err != nil {
					t.Fatal(err)
				}
				d := topologytest.New(t, top, topologytest.Partitions(1))
				d.Input(offers).SendAt(d.At(0), "tea", "cheap")
				d.Input(orders).SendAt(d.At(50*time.Minute), "tea", "first")
				d.Input(orders).SendAt(d.At(61*time.Minute), "tea", "second")
				d.End()
				out := d.Output(bills)
				out.Next("tea", "first true")
				out.Next("tea", "second false")
			})
		}
	}
}
