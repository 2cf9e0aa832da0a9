package cluster

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
)

// Topics has what the brokers said about topics: partitions, ids and limits.
type Topics struct {
	client   *kgo.Client
	admin    *kadm.Client
	app      string
	declared []string             // topics that the topology names
	logs     map[string]Changelog // changelogs of stores, by topic
	shapes   *shapesTopic         // set by CompareShapes if a store has JSON types

	watched []string                             // inputs whose growth ends the instance
	growth  atomic.Pointer[changelog.TopicError] // set once a broker has confirmed it
	checks  atomic.Int64                         // counts the checks for it

	// Only a read-only Cluster sets these two.
	isImpatient bool // a missing topic is not waited for
	missing     []string

	mu         sync.Mutex
	counts     map[string]int32
	written    map[string]bool // topics that may get more partitions
	ids        map[string][16]byte
	unknown    map[string]time.Time // when a broker last said that a topic does not exist
	tombstones map[string]time.Duration
	largest    map[string]int32      // the largest batch that a topic accepts, bytes
	stated     map[string]sizeLimit  // what the brokers say; largest may have been lowered since
	times      map[string]timeLimits // of topics that do not accept every time
	compacted  map[string]bool       // topics that accept no record without a key
	appendTime map[string]bool       // see Settings.HasAppendTime
	segments   map[string]int64      // segment.bytes
	retention  map[string]int64      // see OutputRetention
	dirty      map[string]float64    // min.cleanable.dirty.ratio
	lifetimes  map[string]lifetimes
}

// sizeLimit is the max.message.bytes of a topic; zero if it is not known.
type sizeLimit struct {
	bytes int32
	isCap bool // it is set for the topic, and below Kafka's default; kolk only raises limits
}

// Changelog is the changelog of a store as it was found at the start.
type Changelog struct {
	Store *state.Decl
	Topic changelog.Topic
}

const (
	// askAgain is how long kolk goes by the answer that a topic does not exist.
	askAgain = 5 * time.Second
	// lookUpWithin is how long a worker waits for the answer. Its transaction is open meanwhile.
	lookUpWithin = 5 * time.Second
)

const maxMessageBytes = "max.message.bytes"

// Kafka's default for the largest batch, and the limit of any request.
const (
	defaultBatch = 1_000_012
	maxBatch     = 64 << 20
)

func newTopics(cl *kgo.Client, app string) *Topics {
	return &Topics{
		client: cl, admin: kadm.NewClient(cl), app: app, logs: make(map[string]Changelog),
		counts: make(map[string]int32), written: make(map[string]bool), ids: make(map[string][16]byte),
		unknown: make(map[string]time.Time), tombstones: make(map[string]time.Duration),
		retention: make(map[string]int64), lifetimes: make(map[string]lifetimes),
		largest: make(map[string]int32), times: make(map[string]timeLimits), compacted: make(map[string]bool),
		stated: make(map[string]sizeLimit), segments: make(map[string]int64), dirty: make(map[string]float64),
		appendTime: make(map[string]bool),
	}
}

// Counts returns the number of partitions of each topic.
func (t *Topics) Counts() map[string]int32 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return maps.Clone(t.counts)
}

// Count returns the number of partitions of a topic; 0 if the topic is not known.
func (t *Topics) Count(topic string) int32 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.counts[topic]
}

// Tasks returns the number of tasks of a sub-topology.
func (t *Topics) Tasks(s *graph.Sub) int32 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return s.Tasks(t.app, t.counts)
}

// ID returns the id of a topic; zero if the topic is not known.
func (t *Topics) ID(topic string) [16]byte {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.ids[topic]
}

// HexID returns the id of a topic as checkpoints store it.
func (t *Topics) HexID(topic string) string {
	id := t.ID(topic)
	return hex.EncodeToString(id[:])
}

// Changelogs returns the changelogs of all stores, by topic.
func (t *Topics) Changelogs() map[string]Changelog { return t.logs }

// TombstoneLife returns how long a compacted topic keeps deletes.
func (t *Topics) TombstoneLife(topic string) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	if d := t.tombstones[topic]; d > 0 {
		return d
	}
	return 24 * time.Hour
}

// Compaction returns the settings that say when a topic is compacted; 0 and -1 if unknown.
func (t *Topics) Compaction(topic string) (segmentBytes int64, dirtyRatio float64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if ratio, ok := t.dirty[topic]; ok {
		return t.segments[topic], ratio
	}
	return t.segments[topic], -1
}

// BatchLimit returns the largest batch that a topic accepts, in bytes before compression.
func (t *Topics) BatchLimit(topic string) int32 {
	t.mu.Lock()
	defer t.mu.Unlock()
	if n := t.largest[topic]; n > 0 {
		return min(n, maxBatch)
	}
	return defaultBatch
}

func (t *Topics) statedLimit(topic string) sizeLimit {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.stated[topic]
}

// LowerBatchLimit lowers the largest batch of a topic, because a broker has refused a batch of a
// client whose limit was used. The new limit is what the topic says now, or half of used if that is
// not less. LowerBatchLimit returns false if a record of the given size would not fit then: the
// record itself is too large.
func (t *Topics) LowerBatchLimit(ctx context.Context, topic string, used int32, record int) bool {
	ctx, cancel := context.WithTimeout(ctx, lookUpWithin)
	defer cancel()
	_ = t.readLimits(ctx, topic) // the application may not be allowed to
	limit := t.BatchLimit(topic)
	if limit >= used {
		limit = used / 2
	}
	if int(limit) < record+batchOverhead {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.largest[topic] = limit
	return true
}

// NeedsKeys reports whether brokers refuse records without a key, because the topic is compacted.
func (t *Topics) NeedsKeys(topic string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.compacted[topic]
}

// HasAppendTime reports whether the brokers replace the timestamps of an output's records.
func (t *Topics) HasAppendTime(topic string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.appendTime[topic]
}

// AcceptedTimes returns the times that all topics accept, now and later. The span is empty if a
// topic refuses old records, because its limit moves with the clock.
func (t *Topics) AcceptedTimes(now int64) (from, to int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	to = math.MaxInt64
	for _, x := range t.times {
		if x.behind < math.MaxInt64 {
			return 1, 0
		}
		if x.ahead < math.MaxInt64-now {
			to = min(to, now+x.ahead)
		}
	}
	return 0, to
}

// Refusal returns the reason why a topic does not accept a record of a time; nil if it does.
func (t *Topics) Refusal(topic string, at, now int64) error {
	t.mu.Lock()
	x, limited := t.times[topic]
	t.mu.Unlock()
	if !limited {
		return nil
	}
	when := time.UnixMilli(at).UTC().Format(time.RFC3339)
	switch {
	case at > now && at-now > x.ahead:
		return fmt.Errorf("the record is of %s, and topic %s takes none that is more than %v ahead of the clock: "+
			"drop such records at the source with Config.MaxAhead, or raise the topic's %s",
			when, topic, time.Duration(x.ahead)*time.Millisecond, x.aheadKey)
	case at < now && now-at > x.behind:
		return fmt.Errorf("the record is of %s, and topic %s takes none that is more than %v behind the clock: "+
			"raise the topic's %s",
			when, topic, time.Duration(x.behind)*time.Millisecond, x.behindKey)
	}
	return nil
}

// Partitions returns the number of partitions of a topic; 0 if the topic does not exist, and -1 if
// no broker answers.
func (t *Topics) Partitions(topic string) int32 {
	n, err := t.LookUp(topic)
	if err != nil {
		return -1
	}
	return n
}

// LookUp returns the number of partitions of a topic; 0 if the topic does not exist, or if the
// application may not use it. The first call for a topic asks the brokers. The error is a
// *serde.Outage, because no broker answers: the record that names the topic has to wait.
func (t *Topics) LookUp(topic string) (int32, error) {
	t.mu.Lock()
	n, ok := t.counts[topic]
	ok = ok || time.Since(t.unknown[topic]) < askAgain
	t.mu.Unlock()
	if ok {
		return n, nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), lookUpWithin)
	defer cancel()
	err := retry.Policy{Pause: 200 * time.Millisecond}.Do(ctx, func() (err error) {
		n, err = t.ask(ctx, topic)
		return err
	})
	if err != nil {
		return 0, &serde.Outage{Err: fmt.Errorf("look up its partitions: %w", err)}
	}
	return n, nil
}

// ask is LookUp without what is known already. An error may pass.
func (t *Topics) ask(ctx context.Context, topic string) (int32, error) {
	found, err := t.admin.ListTopics(ctx, topic)
	d := found[topic]
	if err == nil {
		err = d.Err
	}
	n := int32(len(d.Partitions))
	_, isCode := errors.AsType[*kerr.Error](err)
	switch {
	case err == nil && n > 0:
	case err == nil || IsGone(err) || isCode && !IsTemporary(err): // also if the name is not valid
		t.mu.Lock()
		defer t.mu.Unlock()
		t.unknown[topic] = time.Now()
		return 0, nil
	default:
		return 0, err
	}
	if err := t.readLimits(ctx, topic); err != nil {
		return 0, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.counts[topic], t.ids[topic], t.written[topic] = n, d.ID, true
	return n, nil
}

// Forget makes the next LookUp ask the brokers for a topic again. It reports whether the topology
// does not name the topic: a record did.
func (t *Topics) Forget(topic string) bool {
	if slices.Contains(t.declared, topic) {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.counts, topic)
	return true
}

// Grown returns the topics that kolk writes and that have got more partitions, with their new
// number.
func (t *Topics) Grown(ctx context.Context) (map[string]int32, error) {
	t.mu.Lock()
	names := slices.Sorted(maps.Keys(t.written))
	t.mu.Unlock()
	if len(names) == 0 {
		return nil, nil
	}
	found, err := t.admin.ListTopics(ctx, names...)
	more := make(map[string]int32)
	for name, d := range found {
		if n := int32(len(d.Partitions)); d.Err == nil && n > t.Count(name) {
			more[name] = n
		}
	}
	return more, err
}

// SetCount sets the number of partitions of a topic that kolk writes.
func (t *Topics) SetCount(topic string, n int32) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.counts[topic] = n
}

// readLimits looks up the largest batch and the record times that each topic accepts. Batches are
// kept below the limit, so that a broker refuses only the record that is too large.
func (t *Topics) readLimits(ctx context.Context, names ...string) error {
	found, err := ReadSettings(ctx, t.client, names...)
	if err != nil {
		return lookUpError("configurations of topics", "DESCRIBE_CONFIGS", names, err)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for name, s := range found {
		t.retention[name], t.lifetimes[name] = retentionByRecordTime(s), lifetimesOf(s)
		if s.Policy.IsKnown {
			t.compacted[name] = s.Compacts
		}
		if ratio := s.Get("min.cleanable.dirty.ratio"); ratio.IsKnown {
			t.dirty[name], _ = strconv.ParseFloat(ratio.Text, 64)
		}
		if n := s.Get("segment.bytes").Or(0); n > 0 {
			t.segments[name] = n
		}
		if n := s.largestBatch(); n > 0 {
			t.largest[name] = n
			t.stated[name] = sizeLimit{bytes: n, isCap: s.Get(maxMessageBytes).IsOwn && n <= defaultBatch}
		}
		t.appendTime[name] = s.HasAppendTime
		if limits := timeLimitsOf(s); limits != noTimeLimits {
			t.times[name] = limits
		}
	}
	return nil
}

// largestBatch returns max.message.bytes; 0 if it is not known.
func (s Settings) largestBatch() int32 {
	return int32(min(s.Get(maxMessageBytes).Or(0), math.MaxInt32))
}

// readTombstoneLife takes over how long a topic keeps deletes, if its settings say so.
func (t *Topics) readTombstoneLife(topic string, s Settings) {
	if ms := s.DeleteRetentionMs.Or(-1); ms >= 0 && ms < math.MaxInt64/int64(time.Millisecond) {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.tombstones[topic] = max(1, time.Duration(ms)*time.Millisecond) // zero means that it is not known
	}
}
