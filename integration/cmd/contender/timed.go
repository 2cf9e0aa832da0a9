package main

import (
	"encoding/binary"
	"fmt"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/integration/contract"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// timed builds the scenarios that declare an event time.
func timed(f contract.Flags) (*topology.Topology, error) {
	name, isInLogOrder := strings.CutSuffix(f.Scenario, contract.InLogOrder)
	input := func(i int) topology.Topic[string, []byte] {
		t := topology.NewTopic(f.In[i], serde.String(), serde.Bytes()).TimedBy(func(_ string, value []byte) time.Time {
			return time.UnixMilli(int64(binary.BigEndian.Uint64(value[8:])))
		})
		if name == "timed-left-join" {
			t = topology.NewTopic(f.In[i], serde.String(), serde.Bytes()).TimedByTimestamp()
		}
		if isInLogOrder {
			return t.InLogOrder()
		}
		return t
	}
	b := topology.New()
	switch in := b.Stream(input(0)); name {
	case "timed-sum":
		in.GroupByKey().Windowed(minutes).Aggregate("sums", serde.Int64(), func(_ string, value []byte, sum int64) int64 {
			return sum + int64(binary.BigEndian.Uint64(value))
		}).To(topology.NewTopic(f.Out, window.KeySerde(serde.String(), minutes), serde.Int64()))
	case "timed-join":
		in.JoinTable(b.Table("table", input(1), store.FiniteKeys(keys)), numbers).
			To(topology.NewTopic(f.Out, serde.String(), serde.Bytes()))
	case "timed-left-join":
		in.LeftJoinTable(b.Table("table", input(1), store.FiniteKeys(keys)), sides).
			To(topology.NewTopic(f.Out, serde.String(), serde.Int64()))
	case "timed-process":
		in.Process("count", func() *counter { return new(counter) }, counts).Stream.
			To(topology.NewTopic(f.Out, serde.String(), serde.Int64()))
	default:
		return nil, fmt.Errorf("kolk's contender has no scenario %q, only timed-sum, timed-join, timed-left-join "+
			"and timed-process", name)
	}
	return b.Build()
}

var counts = store.NewKeyValue("counts", serde.String(), serde.Int64(), store.FiniteKeys(keys))

// counter is a processor that counts the records of each key.
type counter struct{ counts store.KeyValue[string, int64] }

func (c *counter) Init(ctx *processor.Context[string, int64]) error {
	c.counts = ctx.Store(counts)
	return nil
}

func (c *counter) Process(ctx *processor.Context[string, int64], r processor.Record[string, []byte]) error {
	n, _ := c.counts.Get(r.Key)
	c.counts.Put(r.Key, n+1)
	ctx.Forward(processor.Record[string, int64]{Key: r.Key, Value: n + 1, Time: r.Time})
	return nil
}
