package markers

import (
	"context"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// confirmWithin is how long a commit waits for leaders. After that it pays for markers instead.
const confirmWithin = 250 * time.Millisecond

// Repeat adds partitions to the open transaction, unless their leaders have the marker of their
// last commit. So the next commit brings a lost marker. Check would repair it too, but if the
// process dies before, nobody knows the outcome any more.
//
// Call Repeat before a commit under transaction.version 2. It does not go by the version of the
// brokers, which may differ during an upgrade. client is the producer's. flush reports whether all
// its records are acknowledged.
func (g *Guard) Repeat(ctx context.Context, within time.Duration, client *kgo.Client, of iter.Seq2[string, int32],
	flush func() bool) error {
	var parts []partition
	for topic, i := range of {
		firsts := g.firsts[topic]
		if _, ok := g.unconfirmed[partition{topic, i}]; ok && (int(i) >= len(firsts) || firsts[i] == nil) {
			parts = append(parts, partition{topic, i})
		}
	}
	// An acknowledged record proves that the last transaction is complete. Before that, a leader may
	// have a marker that its followers lack.
	i := slices.IndexFunc(g.last, func(r *kgo.Record) bool { return r != nil })
	if len(parts) == 0 || i < 0 || !flush() {
		return nil
	}
	open := recordOf(g.last[i])
	if !time.Now().Before(g.confirmAt) {
		g.confirm(ctx, client, parts)
	}
	parts = slices.DeleteFunc(parts, func(p partition) bool {
		_, ok := g.unconfirmed[p]
		return !ok
	})
	if len(parts) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	// Not with the other client, whose connection may still wait for the answer of a leader.
	return add(ctx, client, g.id, open.Producer, open.Epoch, parts)
}

// confirm forgets the commits whose markers have arrived. It asks the leaders that the producer
// knows: another client may still know a former one, which has never seen the records.
func (g *Guard) confirm(ctx context.Context, client *kgo.Client, parts []partition) {
	ctx, cancel := context.WithTimeout(ctx, confirmWithin)
	defer cancel()
	views, led := make(map[partition]*view), make(map[int32][]partition)
	for _, p := range parts {
		if leader, _, err := client.PartitionLeader(p.Topic, p.Index); err == nil && leader >= 0 {
			views[p], led[leader] = &view{err: errNoAnswer}, append(led[leader], p)
		}
	}
	var all sync.WaitGroup
	for leader, parts := range led {
		all.Go(func() { g.brokers.describeProducers(ctx, leader, parts, views) })
	}
	if all.Wait(); ctx.Err() != nil {
		g.confirmAt = time.Now().Add(10 * confirmWithin)
	}
	for p, v := range views {
		if v.err == nil && !slices.ContainsFunc(v.open, func(by producer) bool { return by.ProducerID == g.unconfirmed[p] }) {
			delete(g.unconfirmed, p)
		}
	}
}
