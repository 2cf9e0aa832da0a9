// Package globals keeps the copies of global tables. The tables are filled before the instance
// joins its group. Then one goroutine follows their topics, while tasks read the tables.
//
// Each lookup takes the mutex of its table, which all workers share: see global.Table. A damaged
// copy is emptied and filled again. The tasks wait meanwhile, and are opened again.
package globals

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/fetch"
	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance/statedir"
	"github.com/kolkstreams/kolk/internal/instance/worker"
)

// Tables are the global tables of an instance.
type Tables struct {
	env     *worker.Env
	tables  []*table
	client  *kgo.Client
	ctx     context.Context // ends when the tables are closed
	cancel  context.CancelFunc
	done    sync.WaitGroup
	queried map[string]*queried // by store
	pause   time.Duration       // of the last poll, while updates are held back
}

const (
	saveEvery   = 10 * time.Second // how often a table is written to disk
	pollAtMost  = time.Second      // how often the follower looks at its tables while no record comes
	pollRecords = 10_000
	mostAbove   = 100_000 // updates that are held back for a record under way
)

// Open fills the global tables: from disk, and with what has come since from their topics. It
// returns nil if there are none.
func Open(env *worker.Env, decls []*graph.GlobalTable) (*Tables, error) {
	if len(decls) == 0 {
		return nil, nil
	}
	g := &Tables{env: env, queried: make(map[string]*queried)}
	g.ctx, g.cancel = context.WithCancel(context.Background())
	err := env.Cluster.Retry(env.Context, "topics of global tables", func() error {
		return env.Cluster.CheckGlobals(env.Context)
	})
	if err != nil {
		return g, err
	}
	for _, decl := range decls {
		t := &table{g: g, saved: time.Now(), observer: env.Observer.Global(decl), queried: new(queried)}
		g.queried[decl.Store.Name] = t.queried
		g.tables = append(g.tables, t)
		env.Observer.Joining(fmt.Sprintf("copying global table %q", decl.Store.Name))
		if err := t.open(decl); err != nil {
			return g, fmt.Errorf("global table %q: %w", decl.Store.Name, statedir.OpenError(err))
		}
	}
	if err := g.connect(); err != nil {
		return g, err
	}
	for _, t := range g.tables {
		t.observer.Measured(0, true) // it was just filled
	}
	g.done.Go(func() { g.watchLag(decls) })
	g.done.Go(g.follow)
	return g, nil
}

// Close ends the follower and writes what is not on disk. No task may read the tables any more.
func (g *Tables) Close() {
	if g == nil {
		return
	}
	g.cancel()
	g.done.Wait()
	if g.client != nil {
		g.client.Close()
	}
	for _, t := range g.tables {
		t.close(g.client != nil)
	}
}

// connect begins to read the topics from the positions of the tables.
func (g *Tables) connect() (err error) {
	from := make(map[string]map[int32]kgo.Offset)
	for _, t := range g.tables {
		parts := from[t.Decl().Topic]
		if parts == nil {
			parts = make(map[int32]kgo.Offset)
			from[t.Decl().Topic] = parts
		}
		for p, next := range t.next {
			if o, ok := parts[int32(p)]; !ok || next < o.EpochOffset().Offset {
				parts[int32(p)] = kgo.NewOffset().At(next)
			}
		}
	}
	const fetchBytes = 8 << 20
	sizer := new(fetch.Sizer)
	g.client, err = kgo.NewClient(append(g.env.Cluster.Options("globals"), kgo.ConsumePartitions(from),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(), // a query may wait for the end of a topic
		kgo.ConsumeResetOffset(kgo.NoResetOffset()), kgo.FetchMaxWait(500*time.Millisecond),
		kgo.FetchMaxBytes(fetchBytes), kgo.WithHooks(sizer))...)
	if err != nil {
		return fmt.Errorf("kolk: make a Kafka client for global tables: %w", err)
	}
	sizer.Resize(g.client, fetchBytes, g.client.OptValue(kgo.FetchMaxPartitionBytes).(int32))
	return nil
}

// follow keeps the tables up to date until they are closed.
func (g *Tables) follow() {
	for g.ctx.Err() == nil {
		err := g.turn()
		if slices.ContainsFunc(g.tables, (*table).isDamaged) {
			if err = g.refill(); err != nil && g.env.Context.Err() != nil {
				return // the instance stops
			}
		}
		if g.ctx.Err() != nil && (errors.Is(err, context.Canceled) || current.IsOutage(err)) {
			return // closed during an outage
		}
		if err != nil {
			g.env.Host.Fail(statedir.OpenError(err))
			return
		}
	}
}

// turn applies the records that have come, and writes to disk what is due.
func (g *Tables) turn() error {
	g.addPartitions()
	wait := pollAtMost
	if slices.ContainsFunc(g.tables, func(t *table) bool { return t.Pending() > 0 }) { // queries do not see those yet
		g.pause = min(2*g.pause+time.Millisecond, pollAtMost/10)
		wait = g.pause
	} else {
		g.pause = 0
	}
	ctx, cancel := context.WithTimeout(g.ctx, wait)
	defer cancel()
	if slices.ContainsFunc(g.tables, func(t *table) bool { return t.Pending() > mostAbove }) {
		// A task has been processing one record for long, and must not see later updates. They wait in
		// memory, so no more are read.
		retry.Sleep(ctx, pollAtMost/10)
		for _, t := range g.tables {
			if err := t.ApplyPending(); err != nil {
				return fmt.Errorf("global table %q: %w", t.Decl().Store.Name, err)
			}
		}
		return nil
	}
	fetches := g.client.PollRecords(ctx, pollRecords)
	var first error
	fetches.EachError(func(topic string, p int32, err error) {
		if first == nil {
			first = g.fetchFailed(topic, p, err)
		}
	})
	if first != nil {
		return first
	}
	for _, t := range g.tables {
		t.denial.endIfOver(t)
		if err := t.take(fetches); err != nil {
			return fmt.Errorf("global table %q: %w", t.Decl().Store.Name, err)
		}
	}
	return nil
}

// addPartitions begins to read partitions that the topics did not have at the start. The client
// learns of them when it refreshes its metadata.
func (g *Tables) addPartitions() {
	for _, t := range g.tables {
		topic := t.Decl().Topic
		for {
			p := int32(len(t.next))
			if leader, _, err := g.client.PartitionLeader(topic, p); err != nil || leader < 0 {
				break
			}
			g.env.Log.Info("the topic of a global table has a new partition", "table", t.Decl().Store.Name, "topic", topic,
				"partition", p)
			t.next, t.settled = append(t.next, 0), append(t.settled, 0)
			g.client.AddConsumePartitions(map[string]map[int32]kgo.Offset{topic: {p: kgo.NewOffset().AtStart()}})
		}
	}
}

// fetchFailed returns the errors that end the instance.
func (g *Tables) fetchFailed(topic string, p int32, err error) error {
	switch fault, loss := cluster.JudgeFetch(err); fault {
	case cluster.FetchEnded:
		return nil
	case cluster.FetchLostData:
		for _, t := range g.tables {
			if t.Decl().Topic == topic {
				if err := t.lostRows(loss); err != nil {
					return fmt.Errorf("global table %q: %w", t.Decl().Store.Name, err)
				}
			}
		}
		return nil
	case cluster.FetchOutOfRange:
		return fmt.Errorf("global tables: %s/%d: records were deleted before they were read, or the topic was made anew: "+
			"%w; start again, which copies the topic as it is", topic, p, err)
	case cluster.FetchGone:
		if !errors.Is(err, kerr.UnknownTopicOrPartition) { // a leader may not know a new partition yet
			return &changelog.TopicError{Topic: topic, Remedy: "create it again",
				Problem: fmt.Sprintf("it was deleted while a global table follows it (%v)", err)}
		}
	case cluster.FetchDenied:
		for _, t := range g.tables {
			if t.Decl().Topic == topic {
				t.denial.note(t, err)
			}
		}
		return nil
	}
	g.env.Log.Debug("fetch for a global table failed; the client tries again", "topic", topic, "partition", p,
		"error", err)
	return nil
}
