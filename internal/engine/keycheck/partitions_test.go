package keycheck_test

import (
	"fmt"
	"hash/crc32"
	"hash/fnv"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/keycheck"
)

// byJava, byLibrdkafka and bySarama return the partition that these producers choose for a key.
func byJava(key []byte, n int32) int32 { return graph.Partition(key, n) }
func byLibrdkafka(key []byte, n int32) int32 {
	return int32(crc32.ChecksumIEEE(key) % uint32(n))
}
func bySarama(key []byte, n int32) int32 {
	h := fnv.New32a()
	h.Write(key)
	p := int32(h.Sum32()) % n
	return max(p, -p)
}

// The functions above must put known keys into known partitions.
func TestHashesPutKnownKeysIntoKnownPartitions(t *testing.T) {
	for _, c := range []struct {
		key                    string
		n, java, rdkafka, goka int32
	}{{"alice", 6, 3, 5, 5}, {"order-42", 6, 0, 4, 2}, {"user-1", 6, 2, 2, 0}, {"TT0124", 15, 10, 9, 2}} {
		k := []byte(c.key)
		if j, r, g := byJava(k, c.n), byLibrdkafka(k, c.n), bySarama(k, c.n); j != c.java || r != c.rdkafka || g != c.goka {
			t.Errorf("%s/%d: %d|%d|%d, want %d|%d|%d", c.key, c.n, j, r, g, c.java, c.rdkafka, c.goka)
		}
	}
}

// look checks n keys, each in the partition that by returns.
func look(p *keycheck.PartitionCheck, n int, by func([]byte, int32) int32) {
	for i := range n {
		key := fmt.Appendf(nil, "key-%d", i)
		if p.Due() {
			p.Count(key, 6, by(key, 6), graph.Partition(key, 6), int64(i),
				func() string { return keycheck.Readable(string(key)) })
		}
	}
}

func TestPartitionCheck(t *testing.T) {
	for _, c := range []struct {
		by     func([]byte, int32) int32
		own    bool
		n      int
		remedy string
	}{
		{byJava, false, 1000, ""},
		{byLibrdkafka, false, 1000, "librdkafka"},
		{bySarama, false, 1000, "sarama"},
		{func(key []byte, n int32) int32 { return (graph.Partition(key, n) + 1) % n }, false, 1000,
			"let its producers hash keys"},
		{byLibrdkafka, true, 1000, "PartitionedBy"},
		{byLibrdkafka, false, 4, "let its producers hash keys"}, // too few keys for a likely cause
	} {
		p := &keycheck.PartitionCheck{Topic: "in", HasPartitioner: c.own}
		look(p, c.n, c.by)
		want := int64(min(c.n, 500))
		if c.n > 500 {
			want += int64((c.n - 500) / 97)
		}
		if p.Sampled != want {
			t.Errorf("%d of %d were looked at, want %d", p.Sampled, c.n, want)
		}
		if c.remedy == "" {
			if p.Misplaced != 0 {
				t.Errorf("%d lie elsewhere", p.Misplaced)
			}
			continue
		}
		e := p.Example
		if p.Misplaced == 0 || e.Partition == e.Expected || e.Key != fmt.Sprintf("%q", fmt.Sprint("key-", e.Offset)) ||
			!strings.Contains(p.Remedy(), c.remedy) || !strings.Contains(p.Remedy(), ".Repartitioned() to the Topic of in;") {
			t.Errorf("%+v: %s", p, p.Remedy())
		}
		where := fmt.Sprintf("key %s lies at in/%d@%d and belongs to partition %d", e.Key, e.Partition, e.Offset, e.Expected)
		if text := p.Problem(); !strings.Contains(text, where) {
			t.Error(text)
		}
		none := keycheck.PartitionCheck{Topic: "in"}
		if sum := none.Add(*p).Add(*p); sum.Misplaced != 2*p.Misplaced || sum.Example != e ||
			(c.n > 4 && !c.own && sum.Remedy() != p.Remedy()) {
			t.Errorf("the sum is %+v", sum)
		}
		p.Stop()
		if previous := p.Sampled; p.Due() || p.Sampled != previous {
			t.Error("it goes on")
		}
	}
}

func TestReadable(t *testing.T) {
	type pair struct{ A, B int }
	if got := keycheck.Readable("a\x00é"); got != `"a\x00é"` {
		t.Error(got)
	}
	if got := keycheck.Readable(pair{1, 2}); got != `{"A":1,"B":2}` {
		t.Error(got)
	}
	if got := keycheck.Readable(strings.Repeat("x", 5000)); len(got) > 210 || !strings.HasPrefix(got, `"xxx`) ||
		!strings.HasSuffix(got, `x…"`) {
		t.Error(got)
	}
}

func BenchmarkPartitionCheck(b *testing.B) {
	p := &keycheck.PartitionCheck{Topic: "in"}
	key := []byte("customer-1234567")
	for b.Loop() {
		if p.Due() {
			p.Count(key, 6, 0, graph.Partition(key, 6), 0, func() string { return "" })
		}
	}
}

// A table with Repartitioned needs a reset, so a join is first told to repartition its stream.
func TestRemedyForAJoinOffersToRepartitionTheStream(t *testing.T) {
	p := &keycheck.PartitionCheck{Topic: "cities", With: []string{"orders"}, HasRows: true}
	look(p, 1000, byLibrdkafka)
	before, _, _ := strings.Cut(p.Remedy(), ".Repartitioned() to the Topic of cities")
	const want = ".PartitionedAs(topology.Librdkafka) to this Topic and .Repartitioned() to the stream's"
	if !strings.Contains(before, want) {
		t.Error(p.Remedy())
	}
}
