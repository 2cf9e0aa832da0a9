//go:build scenarios

package cost

import (
	"encoding/binary"
	"fmt"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/topology"
)

// sequencing finds a number with the remainder 0 modulo 4, then two with 1, and one with 3.
func sequencing(b *topology.Builder) {
	rest := func(n int64) func(int64) bool { return func(v int64) bool { return v&3 == n } }
	p := topology.First("begin", rest(0)).Then("twice", rest(1)).Times(2).Then("end", rest(3)).Within(1 << 40 * time.Millisecond)
	b.Stream(numbers).Sequence("seek", p, func(_ int64, m topology.Match[int64]) int64 { return m.At("begin") + m.At("end") }).To(sums)
}

// follow makes records with n keys. The values of each key are 0, 1, 1, 2, 3, again and again, so
// every fifth record completes a match.
func (p *pipe) follow(n int) {
	p.prepare(n)
	for i := range p.recs {
		binary.BigEndian.PutUint64(p.recs[i].Value, uint64([]int{0, 1, 1, 2, 3}[i/n%5]))
	}
}

// A record allocates nothing, whether a partial match takes it or not. A match needs two slices,
// and the next match new rows.
func TestSequenceAllocations(t *testing.T) {
	for _, policy := range []graph.PolicyKind{graph.Stop, graph.Skip} {
		t.Run(fmt.Sprint(policy), func(t *testing.T) {
			p := newPipe(t, graph.Policy{Kind: policy}, sequencing)
			p.follow(20)
			for range 3 {
				p.process(t)
				p.commit(t)
			}
			matched := float64(4 * batch / 5)
			if n := testing.AllocsPerRun(10, func() { p.process(t) }); n > matched+20 {
				t.Errorf("%v allocations for %d records, %v are those of the matches", n, batch, matched)
			}
		})
	}
}

// Each record is a step of a Sequence, or fits none. There is a commit every 500 records.
func BenchmarkSequence(b *testing.B) {
	for _, c := range []struct {
		name    string
		declare func(*topology.Builder)
		set     func(*pipe)
	}{
		{"steps", sequencing, func(p *pipe) { p.follow(100) }},
		{"nothing fits", sequencing, func(p *pipe) {
			p.prepare(100)
			for i := range p.recs {
				binary.BigEndian.PutUint64(p.recs[i].Value, 2)
			}
		}},
		{"100 partial matches a key", func(b *topology.Builder) {
			p := topology.First("any", func(int64) bool { return true }).Then("never", func(v int64) bool { return v < 0 }).Within(1 << 40 * time.Millisecond)
			in := b.Stream(numbers).Sequence("seek", p, func(int64, topology.Match[int64]) int64 { return 0 })
			in.To(sums)
		}, func(p *pipe) { p.follow(100) }},
	} {
		b.Run(c.name, func(b *testing.B) {
			p := newPipe(b, graph.Policy{}, c.declare)
			c.set(p)
			b.ReportAllocs()
			for i := 0; i < b.N; i += batch {
				p.process(b)
				p.commit(b)
			}
		})
	}
}

// Each record starts a partial match, which ends by time. So rows are added and deleted all the
// time.
func BenchmarkSequenceTime(b *testing.B) {
	p := newPipe(b, graph.Policy{}, func(b *topology.Builder) {
		p := topology.First("any", func(int64) bool { return true }).ThenNot("never", func(v int64) bool { return v < 0 }).Within(1000 * time.Millisecond)
		b.Stream(numbers).Sequence("seek", p, func(int64, topology.Match[int64]) int64 { return 0 }).To(sums)
	})
	p.prepare(250)
	b.ReportAllocs()
	for i := 0; i < b.N; i += batch {
		for j := range p.recs {
			p.recs[j].Time = int64(i + j)
			binary.BigEndian.PutUint64(p.recs[j].Key, uint64(i+j))
		}
		p.process(b)
		p.commit(b)
	}
}
