package sqlsink

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/retry"
)

// partition copies one partition. After any error it begins again with what the database says. That
// also settles a commit whose outcome is unknown.
type partition struct {
	*member
	group    *kgo.Client
	index    int32
	progress *progress

	at          position           // as last read or written
	unnoted     position           // after a record that is committed, while the offset is not
	limit       int                // of records in a transaction
	unsure      map[position]int64 // rows of the commits from there whose outcome is unknown
	probes      map[string]probe
	singles     singles
	types       tableTypes
	publishedAt time.Time

	zone         driverZone
	sessions     roundedSessions
	hasRightKeys bool // see oldkeys.go

	lockAskedAt  time.Time
	lockRefusals int // in a row; see askForLock

	failures  int // at this position
	succeeded time.Time
	setbacks  []time.Time // the first failures after successes
	lastError error

	storedName              string            // the name of the sink in its row
	expected                map[position]bool // where the offset may go without a rival
	moves                   int               // by rivals
	movedAt, foreignMovedAt time.Time

	contents contents
	recent   recentRows

	gap         gap
	emptyUntil  int64 // compaction has left no record between the position and this offset
	retention   int64 // delete.retention.ms
	mayCompact  bool
	retentionAt time.Time
}

func newPartition(m *member, group *kgo.Client, index int32) *partition {
	return &partition{member: m, group: group, index: index, progress: &progress{started: time.Now()}, limit: maxBatch,
		probes: make(map[string]probe), succeeded: time.Now(), expected: make(map[position]bool),
		unsure: make(map[position]int64)}
}

// errAgain says to begin again at once.
var errAgain = errors.New("the offset must be read again")

func (p *partition) start(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	p.owned.set(p.index, p.progress)
	go func() {
		defer close(done)
		defer p.owned.set(p.index, nil)
		defer p.endAll(p.index)
		for err := p.follow(ctx); ctx.Err() == nil; err = p.follow(ctx) {
			p.cfg.Log.Debug("a SQL sink begins again", "sink", p.name, "partition", p.index, "error", err)
			if err != errAgain { // somebody has moved the offset of an idle partition
				p.progress.retry()
			}
			if !errors.Is(err, errAgain) {
				p.fail(err)
				retry.Sleep(ctx, min(50*time.Millisecond<<min(p.failures, 10), checkEvery))
			}
		}
	}()
	return func() {
		cancel()
		<-done
	}
}

// A partition with maxSetbacks within setbacksWithin crawls, although it does not stand still.
const maxSetbacks, setbacksWithin = 5, 5 * time.Minute

// fail reports an error, unless it is the first and has come quickly, as from a stale connection.
func (p *partition) fail(err error) {
	_, isProblem := errors.AsType[problem](err)
	if p.failures++; p.failures == 1 && !isProblem && !errors.Is(err, errFenced) {
		p.setbacks, p.lastError = append(p.setbacks, time.Now()), err
	}
	if p.failures > 1 || time.Since(p.succeeded) > 2*checkEvery {
		p.report(p.index, err)
	}
}

// succeed ends the notice of a wait, unless transactions keep failing.
func (p *partition) succeed() {
	p.failures, p.succeeded = 0, time.Now()
	p.setbacks = slices.DeleteFunc(p.setbacks, func(at time.Time) bool { return time.Since(at) > setbacksWithin })
	var err error
	if n := len(p.setbacks); n >= maxSetbacks {
		err = problem{fmt.Errorf("the sink goes on, but has failed %d times in %v, last with: %w", n, setbacksWithin,
			p.lastError), p.databaseRemedy(p.lastError)}
	}
	p.report(p.index, err)
}

// follow copies records until something fails.
func (p *partition) follow(ctx context.Context) error {
	fetcher, err := p.newFetcher()
	if err != nil {
		return p.ofKafka(err)
	}
	defer fetcher.close()
	cl := fetcher.cl
	before := p.at
	if err := p.locate(ctx, cl); err != nil {
		return err
	}
	if p.at != before {
		p.failures = 0
	}
	cl.AddConsumePartitions(map[string]map[int32]kgo.Offset{p.topic: {p.index: kgo.NewOffset().At(p.at.next)}})
	for {
		if time.Since(p.publishedAt) >= checkEvery {
			p.publish(ctx, cl)
			p.reportGap()
			p.reportRival()
		}
		end := p.progress.lastEnd()
		records, err := p.poll(ctx, fetcher)
		for !p.mayWrite() && ctx.Err() == nil { // the records may be those of another version
			retry.Sleep(ctx, time.Second)
		}
		if was := p.at; err == nil && len(records) == 0 {
			if err = p.locate(ctx, cl); err == nil && p.at != was {
				err = errAgain
			} else if err == nil {
				p.checkTail(ctx, cl, end)
				p.checkEmptied(ctx, cl)
			}
		} else if err == nil {
			if err = p.checkGaps(ctx, cl, records); err == nil {
				p.checkEmptied(ctx, cl)
				err = p.write(ctx, records)
			}
		}
		if err != nil {
			return err
		}
		fetcher.written()
		p.succeed()
	}
}

// poll returns the next records, once there is memory for them.
func (p *partition) poll(ctx context.Context, f *fetcher) ([]*kgo.Record, error) {
	for {
		records, end, err := p.pollOnce(ctx, f)
		if err != nil {
			return nil, err
		}
		isKept := f.keep(records, end)
		if isKept {
			return f.next(p.limit), nil
		}
		if err := f.wait(ctx, p.topic, p.index, p.at.next); err != nil {
			return nil, err
		}
	}
}

// pollOnce also returns the last stable offset, as of the fetch.
func (p *partition) pollOnce(ctx context.Context, f *fetcher) (_ []*kgo.Record, end int64, err error) {
	poll, cancel := context.WithTimeout(ctx, checkEvery)
	defer cancel()
	fetches := f.poll(poll, p.limit)
	if err = fetches.Err(); errors.Is(err, context.DeadlineExceeded) {
		err = ctx.Err()
	}
	if loss, ok := errors.AsType[*kgo.ErrDataLoss](err); ok {
		p.cfg.Log.Error("the brokers have lost records that a SQL sink has read; compare its table with the topic",
			"sink", p.name, "error", loss)
	}
	fetches.EachTopic(func(t kgo.FetchTopic) {
		if t.TopicID != [16]byte{} && idText(t.TopicID) != p.at.topicID {
			err = kerr.UnknownTopicID
		}
	})
	fetches.EachPartition(func(part kgo.FetchTopicPartition) {
		end = part.LastStableOffset
		if end < 0 { // a broker without transactions
			end = part.HighWatermark
		}
	})
	return fetches.Records(), end, p.ofKafka(err)
}

func idText(id [16]byte) string { return fmt.Sprintf("%x", id) }

// locate reads the position, and checks that the topic still has it.
func (p *partition) locate(ctx context.Context, cl *kgo.Client) error {
	topic, err := p.describe(ctx, cl)
	if err != nil {
		return p.ofKafka(err)
	}
	// In this order, the progress of another writer cannot look like a fault.
	first, before := position{topicID: idText(topic.TopicID)}, p.at
	if first.next, err = p.list(ctx, cl, cluster.First); err != nil {
		return err
	}
	var r row
	var isNew bool
	if err := p.withTurn(ctx, false, func(ctx context.Context) (err error) {
		r, isNew, err = p.load(ctx, first)
		return err
	}); err != nil {
		return err
	}
	hasID := topic.TopicID != [16]byte{} // an id proves whose row it is, however that spells the topic
	if p.at, p.storedName = r.position, r.sink; r.topicID != first.topicID || !hasID && r.topic != p.topic {
		p.progress.reset(first.next, time.Time{})
		return p.foreign(r, before, first)
	}
	switch {
	case isNew || r.next == 0: // no row is written yet that a tombstone could delete
		p.emptyUntil, p.gap = 0, gap{}
		p.contents = contents{MayBeEmpty: true}
		p.progress.reset(r.next, time.Now())
	case before.topicID != r.topicID || before.next > r.next:
		p.emptyUntil = 0
		p.contents = contents{}
		p.progress.reset(r.next, p.inherit(ctx))
	case before.next < r.next:
		p.progress.move(r.next, p.unsure[p.at])
		p.contents.MayBeEmpty = true // the last of these records may be a tombstone
		clear(p.unsure)
		p.countMove(ctx, cl, before)
	}
	p.reportGap()
	p.reportRival()
	end, err := p.list(ctx, cl, cluster.Written)
	switch {
	case err != nil:
		return err
	case p.at.next < first.next:
		p.expected[first] = true
		return problem{fmt.Errorf("offsets %d to %d were deleted before they were written", p.at.next, first.next-1),
			"raise retention.ms; to go on without these records, run: " + p.move(p.at, first)}
	case p.at.next > end:
		return problem{fmt.Errorf("the database is at offset %d, but the partition ends at %d", p.at.next, end),
			"check whether the brokers have lost records; to go on from the end, run: " +
				p.move(p.at, position{first.topicID, end})}
	}
	return nil
}

func (p *partition) list(ctx context.Context, cl *kgo.Client, b cluster.Bound) (int64, error) {
	offset, err := cluster.List(ctx, cl, b, p.topic).At(p.topic, p.index)
	return offset, p.ofKafka(err)
}
