package markers

import (
	"context"
	"iter"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// confirmWithin is how long a commit waits for leaders. After that it pays for markers instead.
const confirmWithin = 250 * time.Millisecond

// confirmPause is how long no commit asks after a question has failed.
const confirmPause = 10 * confirmWithin

// confirmation asks leaders whether they have the markers of earlier commits.
type confirmation struct {
	client *kgo.Client // the producer's
	open   record      // of the open transaction
	expiry time.Time
	parts  []partition

	running sync.WaitGroup      // guards the answers
	views   map[partition]*view // nil if nobody was asked
	stable  map[partition]int64
}

// Confirm starts to ask leaders for the markers of earlier commits, in those partitions that the
// open transaction has not written. Repeat waits for the answers.
//
// Call Confirm after the last record under transaction.version 2. It does not go by the version of
// the brokers, which may differ during an upgrade. client is the producer's. flush reports whether
// all its records are acknowledged. expiry is when the transaction times out.
func (g *Guard) Confirm(ctx context.Context, expiry time.Time, client *kgo.Client, of iter.Seq2[string, int32],
	flush func() bool) {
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
		return
	}
	c := &confirmation{client: client, open: recordOf(g.last[i]), expiry: expiry, parts: parts}
	g.asked = c
	if !time.Now().Before(g.confirmAt) {
		c.running.Go(func() { c.ask(ctx, g.brokers) })
	}
}

// Repeat adds the partitions of Confirm to the open transaction, unless their leaders have the
// marker of their last commit. So this commit brings a lost marker. Check would repair it too, but
// if the process dies before, nobody knows the outcome any more. Call Repeat before EndTxn.
func (g *Guard) Repeat(ctx context.Context) error {
	c := g.asked
	if c == nil {
		return nil
	}
	c.running.Wait()
	if c.views != nil {
		g.forgetConfirmed(c)
	}
	parts := slices.DeleteFunc(c.parts, func(p partition) bool {
		_, ok := g.unconfirmed[p]
		return !ok
	})
	if len(parts) == 0 {
		return nil
	}
	// Half of the rest is for the commit. A late one may still succeed, so it must try too.
	ctx, cancel := context.WithTimeout(ctx, max(time.Until(c.expiry)/2, confirmWithin))
	defer cancel()
	// Not with the other client, whose connection may still wait for the answer of a leader.
	return add(ctx, c.client, g.id, c.open.Producer, c.open.Epoch, parts)
}

// ask turns to the leaders that the producer knows: another client may still know a former one,
// which has never seen the records.
func (c *confirmation) ask(ctx context.Context, b Brokers) {
	ctx, cancel := context.WithTimeout(ctx, min(confirmWithin, time.Until(c.expiry)/4))
	defer cancel()
	views, led := make(map[partition]*view), make(map[int32][]partition)
	var others []partition // a new client knows only the topics that it has written to
	for _, p := range c.parts {
		if leader, _, err := c.client.PartitionLeader(p.Topic, p.Index); err == nil && leader >= 0 {
			views[p], led[leader] = &view{err: errNoAnswer}, append(led[leader], p)
		} else {
			others = append(others, p)
		}
	}
	var all sync.WaitGroup
	for leader, parts := range led {
		all.Go(func() { b.describeProducers(ctx, leader, parts, views) })
	}
	c.views, c.stable = views, b.stableOffsets(ctx, others)
	all.Wait()
}

// forgetConfirmed forgets the commits whose markers have arrived.
func (g *Guard) forgetConfirmed(c *confirmation) {
	for _, p := range c.parts {
		switch v, last := c.views[p], g.unconfirmed[p]; {
		case v == nil && last.Offset >= 0 && c.stable[p] > last.Offset: // a former leader cannot be so far
			delete(g.unconfirmed, p)
		case v == nil || v.err != nil:
			g.confirmAt = time.Now().Add(confirmPause)
		case !slices.ContainsFunc(v.open, func(by producer) bool { return by.ProducerID == last.Producer }):
			delete(g.unconfirmed, p)
		}
	}
}

// stableOffsets returns the offsets below which all transactions have their markers. It leaves out
// the partitions that have an error.
func (b Brokers) stableOffsets(ctx context.Context, parts []partition) map[partition]int64 {
	if len(parts) == 0 {
		return nil
	}
	at, stable := b.Stable(ctx, slices.Collect(maps.Keys(byTopic(parts)))), make(map[partition]int64)
	for _, p := range parts {
		if offset, err := at(p.Topic, p.Index); err == nil {
			stable[p] = offset
		}
	}
	return stable
}
