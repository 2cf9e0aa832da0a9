package main

import (
	"encoding/binary"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kolkstreams/kolk/integration/contract"
	"github.com/kolkstreams/kolk/integration/requests"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/avro"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/serde/registry/registrytest"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// keys is how many keys a scenario may have before kolk calls it more than declared.
const keys = 5_000_000

// The windows of the scenarios window and ssjoin.
var (
	minutes = window.Tumbling(time.Minute).Grace(10 * time.Second)
	near    = window.Within(10 * time.Second).Grace(30 * time.Second)
)

// scenario builds the topology of a scenario.
func scenario(f contract.Flags) (*topology.Topology, error) {
	if strings.HasPrefix(f.Scenario, "timed-") {
		return timed(f)
	}
	b := topology.New()
	name, isUnordered := strings.CutSuffix(f.Scenario, contract.Unordered)
	if isUnordered {
		b, f.Scenario = topology.NewUnordered(), name
	}
	in := topology.NewTopic(f.In[0], serde.String(), serde.Bytes())
	switch f.Scenario {
	case "count":
		out := topology.NewTopic(f.Out, serde.String(), serde.Int64())
		b.Stream(in).GroupByKey().Count("counts", store.FiniteKeys(keys)).To(out)
	case "count-cached":
		out := topology.NewTopic(f.Out, serde.String(), serde.Int64())
		b.Stream(in).GroupByKey().Count("counts", store.FiniteKeys(keys)).OnCommit().To(out)
	case "hop":
		out := topology.NewTopic(f.Out, serde.String(), serde.Int64())
		b.Stream(in).GroupBy(func(key string, _ []byte) string { return key + "+" }).
			Count("counts", store.FiniteKeys(keys)).To(out)
	case "hop-window":
		b.Stream(in).GroupBy(func(key string, _ []byte) string { return key + "+" }).Windowed(minutes).
			Count("counts").Stream().ByKey(func(_ window.Key[string], count int64) int64 { return count }).
			To(topology.NewTopic(f.Out, serde.String(), serde.Int64()))
	case "window":
		out := topology.NewTopic(f.Out, window.KeySerde(serde.String(), minutes), serde.Int64())
		b.Stream(in).GroupByKey().Windowed(minutes).Count("counts").To(out)
	case "join", "left-join", "ssjoin", "ssjoin-hour", "article-price":
		if len(f.In) != 2 {
			return nil, fmt.Errorf("scenario %s takes 2 input topics, not %q", f.Scenario, f.In)
		}
		right := topology.NewTopic(f.In[1], serde.String(), serde.Bytes())
		out := topology.NewTopic(f.Out, serde.String(), serde.Bytes())
		switch f.Scenario {
		case "join":
			b.Stream(in).JoinTable(b.Table("table", right, store.FiniteKeys(keys)), numbers).To(out)
		case "left-join":
			b.Stream(in).LeftJoinTable(b.Table("table", right, store.FiniteKeys(keys)), sides).
				To(topology.NewTopic(f.Out, serde.String(), serde.Int64()))
		case "article-price":
			byArticle(b.Stream(in)).JoinTable(b.Table("prices", right, store.FiniteKeys(keys)), numbers).To(out)
		case "ssjoin-hour":
			b.Stream(in).Join("join", b.Stream(right), window.Within(time.Hour).Grace(30*time.Second), bothEnds).To(out)
		default:
			b.Stream(in).Join("join", b.Stream(right), near, numbers).To(out)
		}
	case "dedup":
		b.Stream(in).Deduplicate("ids", time.Hour, func(id string, _ []byte) string { return id }).
			To(topology.NewTopic(f.Out, serde.String(), serde.Bytes()))
	case "tally", "tally-ends":
		step := tally
		if f.Scenario == "tally-ends" {
			step = tallyEnds
		}
		b.Stream(in).GroupByKey().Aggregate("rows", serde.Bytes(), store.FiniteKeys(1000*keys), step).Stream().
			MapValues(func(row []byte) []byte { return row[:8] }).To(topology.NewTopic(f.Out, serde.String(), serde.Bytes()))
	case "tally-hour":
		hours := window.Tumbling(time.Hour).Grace(10 * time.Second)
		b.Stream(in).GroupByKey().Windowed(hours).Aggregate("rows", serde.Bytes(), tallyEnds).Stream().
			MapValues(func(row []byte) []byte { return row[:8] }).
			To(topology.NewTopic(f.Out, window.KeySerde(serde.String(), hours), serde.Bytes()))
	case "regroup":
		requests.EachCount(b.Stream(in).GroupByKey().Count("counts", store.FiniteKeys(keys))).
			GroupBy(func(key string, _ int64) string { return key[1:] + key[:1] }).
			Aggregate("sums", serde.Int64(), store.FiniteKeys(keys), func(_ string, n, sum int64) int64 { return sum + n }).
			To(topology.NewTopic(f.Out, serde.String(), serde.Int64()))
	case "article-count":
		byArticle(b.Stream(in)).GroupByKey().Count("counts", store.TTL(time.Hour)).
			To(topology.NewTopic(f.Out, serde.String(), serde.Int64()))
	case "revenue":
		revenue(b.Stream(in), window.Tumbling(5*time.Minute).Grace(time.Minute), f.Out)
	case "revenue-live":
		revenue(b.Stream(in), window.Tumbling(time.Second).Grace(0), f.Out)
	case "avro":
		reg, known := registrytest.New()
		known.SeedSchema(f.In[0]+"-value", 1, 1, sr.Schema{Schema: contract.AvroOrder})
		known.SeedSchema(f.AppID+"-sums-changelog-value", 1, 2, sr.Schema{Schema: contract.AvroTotal})
		orders := topology.NewTopic(f.In[0], serde.String(), avro.For[order](reg))
		b.Stream(orders).GroupByKey().
			Aggregate("sums", avro.For[total](reg, registry.WithSchema(contract.AvroTotal)), store.FiniteKeys(keys), add).
			Stream().
			MapValues(func(t total) int64 { return t.Cents }).To(topology.NewTopic(f.Out, serde.String(), serde.Int64()))
	default:
		return nil, fmt.Errorf("kolk's contender has no scenario %q, only count, count-cached, hop, hop-window, "+
			"window, join, left-join, ssjoin, ssjoin-hour, dedup, avro, tally, tally-ends, tally-hour, regroup, "+
			"article-count, article-price, revenue and revenue-live", f.Scenario)
	}
	return b.Build()
}

func byArticle(orders topology.Stream[string, []byte]) topology.Stream[string, []byte] {
	return orders.SelectKey(func(_ string, order []byte) string { return string(order[8:20]) }).Repartition("by-article")
}

// tally returns the value, with the count of its key in the first 8 bytes.
func tally(_ string, value, row []byte) []byte {
	count := uint64(1)
	if len(row) > 0 {
		count += binary.BigEndian.Uint64(row)
	}
	return append(binary.BigEndian.AppendUint64(make([]byte, 0, len(value)), count), value[8:]...)
}

// ends returns the sum of the first and the last 8 bytes, or zero for no value.
func ends(value []byte) uint64 {
	if len(value) == 0 {
		return 0
	}
	return binary.BigEndian.Uint64(value) + binary.BigEndian.Uint64(value[len(value)-8:])
}

// tallyEnds returns the value, with the ends of the old row in the first 8 bytes.
func tallyEnds(_ string, value, row []byte) []byte {
	return append(binary.BigEndian.AppendUint64(make([]byte, 0, len(value)), ends(row)), value[8:]...)
}

func bothEnds(left, right []byte) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(make([]byte, 0, 16), ends(left)), ends(right))
}

// takings are the orders of a region in a window.
type takings struct{ orders, amount int64 }

var takingsSerde = serde.Func(
	func(dst []byte, t takings) ([]byte, error) {
		return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, uint64(t.orders)), uint64(t.amount)), nil
	},
	func(src []byte) (takings, error) {
		if len(src) != 16 {
			return takings{}, fmt.Errorf("takings of %d bytes, want 16", len(src))
		}
		return takings{int64(binary.BigEndian.Uint64(src)), int64(binary.BigEndian.Uint64(src[8:]))}, nil
	},
)

// revenue sends the takings of each region and window when the window has closed.
func revenue(orders topology.Stream[string, []byte], windows window.Spec, out string) {
	orders.GroupBy(func(_ string, order []byte) string { return string(order[8:]) }).Windowed(windows).
		Aggregate("revenue", takingsSerde, func(_ string, order []byte, t takings) takings {
			return takings{t.orders + 1, t.amount + int64(binary.BigEndian.Uint64(order))}
		}).Final().To(topology.NewTopic(out, window.KeySerde(serde.String(), windows), takingsSerde))
}

// order and total are the input and the state of the scenario avro.
type (
	order struct {
		Number int64  `avro:"number"`
		Cents  int32  `avro:"cents"`
		Note   []byte `avro:"note"`
	}
	total struct {
		Orders int64 `avro:"orders"`
		Cents  int64 `avro:"cents"`
	}
)

func add(_ string, o order, t total) total { return total{t.Orders + 1, t.Cents + int64(o.Cents)} }

// sides counts the sides of a left join that are present.
func sides(_ []byte, row *[]byte) int64 {
	if row == nil {
		return 1
	}
	return 2
}

// numbers is what both sides of a joined record begin with.
func numbers(left, right []byte) []byte {
	out := make([]byte, 0, 16)
	return append(append(out, left[:8]...), right[:8]...)
}
