//go:build scenarios

package eventtime

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

const orders = 10_000

// backlog writes an order each 100 ms to the topic in, and its payment two seconds later to the
// topic other. Keys and values are the number of the order, but the keys of payments have a prefix.
func (w world) backlog(prefix string) {
	var all []*kgo.Record
	for i := range orders {
		n, at := strconv.Itoa(i), past.Add(time.Duration(i)*100*time.Millisecond)
		all = append(all, record("in", n, n, at), record("other", prefix+n, n, at.Add(2*time.Second)))
	}
	for len(all) > 0 { // in requests that the broker takes
		w.SendAtOnce(all[:2000]...)
		all = all[2000:]
	}
}

// work takes 0.1 ms for a record on average, because virtual time would stand still otherwise.
func work(_, v string) {
	if strings.HasSuffix(v, "0") {
		<-time.After(time.Millisecond)
	}
}

func TestBacklogIsCompleteWherePathsMeet(t *testing.T) {
	one := func(_, _ string) string { return "1" }
	detourOfOdd := func(s stream) {
		split := s.Peek(work).Split()
		odd := split.Branch("odd", func(_, v string) bool { return v[len(v)-1]%2 == 1 })
		show(odd.SelectKey(byValue).Repartition("odd").Merge(split.Rest()).GroupByKey().
			Windowed(window.Tumbling(time.Minute).Grace(10 * time.Second)).Count("n").Stream())
	}
	for _, c := range []struct {
		name       string
		partitions int32
		declare    func(b *topology.Builder)
	}{
		{"orders join payments", 1, func(b *topology.Builder) {
			payments := b.Stream(other).Peek(work).SelectKey(byValue)
			b.Stream(in).Join("paid", payments, window.Within(5*time.Second).Grace(10*time.Second), one).To(out)
		}},
		{"one branch is repartitioned", 1, func(b *topology.Builder) { detourOfOdd(b.Stream(in)) }},
		{"the same behind a repartition topic", 3, func(b *topology.Builder) {
			detourOfOdd(b.Stream(in).SelectKey(byValue).Repartition("first"))
		}},
		{"a cogroup without final results", 1, func(b *topology.Builder) {
			add := func(_, _ string, n int64) int64 { return n + 1 }
			split := b.Stream(in).Peek(work).Split()
			odd := split.Branch("odd", func(_, v string) bool { return v[len(v)-1]%2 == 1 })
			show(odd.GroupBy(byValue).Cogroup(add).And(split.Rest().GroupByKey(), add).
				Windowed(window.Tumbling(time.Minute).Grace(10*time.Second)).Aggregate("n", serde.Int64()).Stream())
		}},
		{"orders wait for a rekeyed table", 1, func(b *topology.Builder) {
			payments := b.Stream(other).Peek(work).SelectKey(byValue).ToTable("payments", many)
			b.Stream(in).JoinTableWithin("unpaid", payments, time.Minute, one).To(out)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			inWorld(t, c.partitions, func(w world) {
				w.backlog("payment-")
				w.wantTotal(w.start(0, c.declare), 30*time.Second, orders)
			})
		})
	}
}

// One commit of the backlog spans minutes of event time, and the rows come with it.
func TestRowThatWaitsForTheCommitIsInTime(t *testing.T) {
	inWorld(t, 3, func(w world) {
		w.backlog("")
		r := w.start(0, func(b *topology.Builder) {
			paid := b.Stream(other).Peek(work).GroupByKey().Count("payments", many).OnCommit()
			b.Stream(in).JoinTableWithin("unpaid", paid, time.Minute, func(string, int64) string { return "1" }).To(out)
		})
		w.wantTotal(r, 30*time.Second, orders)
	})
}
