//go:build scenarios

package cost

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// joinTask returns a function that sends a record to each side of a join. Each pair is 1 ms later
// than the one before. There is a commit every thousand pairs. The keys repeat.
func joinTask(tb testing.TB, keys int, declare func(b *topology.Builder)) (send func()) {
	p := newPipe(tb, graph.Policy{}, declare)
	p.task.Start(1, 0, 0, meta.Meta{PartitionTime: -1})
	names := make([][]byte, keys)
	for i := range names {
		names[i] = fmt.Appendf(nil, "key-%08d", i)
	}
	value := make([]byte, 100)
	var recs [1]engine.Record
	n := int64(0)
	return func() {
		for input := range 2 {
			recs[0] = engine.Record{Key: names[n%int64(keys)], Value: value, Time: 1_000_000 + n, Offset: n}
			p.task.Add(input, recs[:], n+1, n+1)
			if _, err := p.task.Process(0); err != nil {
				tb.Fatal(err)
			}
		}
		if n++; n%1000 == 0 {
			commitJoin(tb, p)
		}
	}
}

func commitJoin(tb testing.TB, p *pipe) {
	err := p.task.Prepare()
	if err == nil {
		err = p.task.Flush(func(*state.Decl, []byte, []byte, int64) error { return nil })
	}
	if err == nil {
		err = p.task.Committed()
	}
	if err != nil {
		tb.Fatal(err)
	}
}

var (
	numbersLeft  = topology.NewTopic("words", serde.String(), serde.Bytes())
	numbersRight = topology.NewTopic("more", serde.String(), serde.Bytes())
	numbersBoth  = topology.NewTopic("joined", serde.String(), serde.Bytes())
)

func innerOfNumbers(b *topology.Builder) {
	b.Stream(numbersLeft).Join("j", b.Stream(numbersRight), window.Within(time.Second).Grace(time.Second), func(l, _ []byte) []byte { return l[:8] }).To(numbersBoth)
}

func leftOfNumbers(b *topology.Builder) {
	b.Stream(numbersLeft).LeftJoin("j", b.Stream(numbersRight), window.Within(time.Second).Grace(time.Second), func(l []byte, _ *[]byte) []byte { return l[:8] }).To(numbersBoth)
}

// A pair of records allocates only what the serdes and the result need: two keys and three values,
// because the first record is decoded again for the second one. All other memory is allocated for
// many records at once.
func TestStreamJoinAllocations(t *testing.T) {
	for name, c := range map[string]struct {
		declare func(*topology.Builder)
		most    float64
	}{"inner": {innerOfNumbers, 6}, "left": {leftOfNumbers, 6}} {
		send := joinTask(t, 5000, c.declare)
		for range 5000 {
			send()
		}
		if n := testing.AllocsPerRun(20_000, send); n > c.most {
			t.Errorf("%s: %v allocations for a pair of records, want %v at most", name, n, c.most)
		}
	}
}

func BenchmarkStreamJoin(b *testing.B) {
	for _, c := range []struct {
		name    string
		keys    int
		declare func(*topology.Builder)
	}{{"inner", 100_000, innerOfNumbers}, {"inner-matched", 500, innerOfNumbers}, {"left-unmatched", 100_000, leftOfNumbers}} {
		b.Run(c.name, func(b *testing.B) {
			send := joinTask(b, c.keys, c.declare)
			b.ReportAllocs()
			for b.Loop() {
				send()
			}
		})
	}
}

type lot struct {
	ID, Seller, Price int64
	Name, Description string
	Expires           time.Time
}

// BenchmarkStreamJoinOfJSON joins each of many short records with one of a few long ones, as bids
// with their auctions.
func BenchmarkStreamJoinOfJSON(b *testing.B) {
	lots := topology.NewTopic("lots", serde.String(), serde.JSON[lot]())
	p := newPipe(b, graph.Policy{}, func(b *topology.Builder) {
		b.Stream(lots).Join("j", b.Stream(numbersRight), window.Within(10*time.Second).Grace(time.Second),
			func(_ lot, bid []byte) []byte { return bid[:8] }).To(numbersBoth)
	})
	p.task.Start(1, 0, 0, meta.Meta{PartitionTime: -1})
	values := [2][]byte{fmt.Appendf(nil, `{"ID":1,"Seller":2,"Price":3,"Name":"lamp","Description":"%0400d",`+
		`"Expires":"2020-01-01T00:00:00Z"}`, 0), make([]byte, 100)}
	var recs [1]engine.Record
	var key []byte
	b.ReportAllocs()
	for n := int64(0); b.Loop(); n++ {
		input, id := 1, n/16-n*7%100
		if n%16 == 0 {
			input, id = 0, n/16
		}
		key = strconv.AppendInt(key[:0], id, 10)
		recs[0] = engine.Record{Key: key, Value: values[input], Time: 1_000_000 + n, Offset: n}
		p.task.Add(input, recs[:], n+1, n+1)
		if _, err := p.task.Process(0); err != nil {
			b.Fatal(err)
		}
		if n%2000 == 1999 {
			commitJoin(b, p)
		}
	}
}
