// Package retention makes brokers keep what stores still need of internal topics, and no more.
//
// Brokers delete records by their own clock, but stores go by event time. A windowed changelog
// keeps records for the store's retention and one more day. In a replay of old records, or while an
// input stands still, the event time of a store may be more than that day behind the clock, and the
// broker would delete state. So the broker's limit is taken off the topic before event time is half
// of the day behind. The owner of a partition deletes records that have expired by event time, with
// or without a limit.
//
// The changelog of a versioned store has another limit: the age from which on the broker compacts
// records. This limit is raised and not taken off, because only the broker compacts a changelog.
//
// Nobody puts a limit back. One instance does not know how far the stores of the others have come.
//
// Records of repartition topics are kept without a limit, so that nothing is lost while an
// application stands still. They are deleted once the tasks behind the topic have processed them.
//
// Changing a limit needs ALTER_CONFIGS, and deleting records needs DELETE. Without ALTER_CONFIGS,
// Run ends with the command to run, or only has a notice if a store has merely had no updates for
// half a day. After a replay, users may lower the min.compaction.lag.ms of a versioned store again.
// One below its history is raised within about five minutes, but until then the broker may compact
// versions that are needed.
package retention

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Keeper knows which records of internal topics are needed.
type Keeper struct {
	client *kgo.Client
	admin  *kadm.Client
	notice func(notice.Notice)
	log    *slog.Logger

	processed *purger   // records of repartition topics
	expired   *purger   // records of changelogs
	checked   time.Time // see checkEvery

	mu sync.Mutex
	// spare is how far behind the clock event time may be, in ms, by changelog with a limit of age.
	spare map[string]int64
	logs  map[logPart]*storeTime

	hasLoggedLift atomic.Bool
}

// noLimit is the value of Keeper.spare if the broker has no limit at present.
const noLimit = math.MaxInt64

type logPart struct {
	topic     string
	partition int32
}

// storeTime is how far the store of a changelog partition has come.
type storeTime struct {
	store    *state.Decl
	keeps    int64 // ms of event time that the store needs
	at       state.Times
	marks    []mark // ascending
	hasFirst bool   // the first mark comes from findExpired
}

// A mark says that every changelog record before the offset belongs to an entry of the time latest
// or earlier. So all of these records have expired once the time of the store has passed latest by
// the retention.
type mark struct{ offset, latest int64 }

// marksKept limits the marks of a partition: there is one for each such part of the retention.
const marksKept = 4

// unlimited is the age from which on a limit of a topic counts as none.
const unlimited = 100 * 365 * 24 * time.Hour

// New returns a Keeper for the internal topics of an application.
func New(c *cluster.Cluster) *Keeper {
	k := newKeeper()
	k.client, k.admin, k.notice, k.log = c.Client, c.Admin, c.Notice, c.Log
	for topic, log := range c.Topics.Changelogs() {
		k.found(topic, log)
		k.noticeIgnoredLag(topic, log)
	}
	return k
}

// noticeIgnoredLag reports a broker that accepts min.compaction.lag.ms and forgets it. A lag that
// the broker reports is above zero here: changelog.Ensure has raised it, or refused the start.
func (k *Keeper) noticeIgnoredLag(topic string, log cluster.Changelog) {
	needsLag := HasAgeLimit(log.Store) && !Expires(log.Store)
	if needsLag && log.Topic.Partitions > 0 && log.Topic.CompactionLag == 0 {
		k.notice(notice.Notice{Kind: notice.LostVersions, Subject: "compaction of " + topic,
			Problem: "the brokers report no min.compaction.lag.ms, so they may compact old versions away, and a restored " +
				"store would lack them",
			Remedy: "use brokers that have this setting, or do without a versioned table (docs/requirements.md)"})
	}
}

func newKeeper() *Keeper {
	return &Keeper{processed: newPurger(), expired: newPurger(), spare: make(map[string]int64),
		logs: make(map[logPart]*storeTime)}
}

// found takes over the limit of a changelog.
func (k *Keeper) found(topic string, log cluster.Changelog) {
	if !HasAgeLimit(log.Store) {
		return
	}
	limit := log.Topic.Retention
	if cluster.KindOf(log.Store) == changelog.Versioned {
		limit = log.Topic.CompactionLag
	}
	k.spare[topic] = noLimit
	if limit > 0 && limit < unlimited {
		k.spare[topic] = max(0, limit.Milliseconds()-log.Store.Retention)
	}
}

// HasAgeLimit reports whether the broker deletes or compacts records of a store's changelog by
// their age.
func HasAgeLimit(d *state.Decl) bool {
	return d.Source == "" && cluster.KindOf(d) != changelog.KeyValue
}

// Expires reports whether records that were deleted from the beginning of a store's changelog have
// expired in the store. A versioned store needs the newest version of each key, however old.
func Expires(d *state.Decl) bool {
	return HasAgeLimit(d) && cluster.KindOf(d) != changelog.Versioned
}

// Processed is called when all records before an offset of a repartition topic were processed.
func (k *Keeper) Processed(topic string, partition int32, offset int64) {
	k.processed.add(topic, partition, offset)
}

// Committed is called when a store has committed, and has come to the times at. All records of the
// changelog are before next.
func (k *Keeper) Committed(topic string, partition int32, d *state.Decl, at state.Times, next int64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	p := logPart{topic, partition}
	s := k.logs[p]
	if s == nil {
		// A join still needs records that are exactly as old as the retention.
		s = &storeTime{store: d, keeps: d.Retention + d.Beyond + 1}
		k.logs[p] = s
	}
	s.at = at
	if !Expires(d) {
		return
	}
	if n := len(s.marks); n == 0 || at.Latest-s.marks[n-1].latest > s.keeps/marksKept {
		s.marks = append(s.marks, mark{next, at.Latest})
	}
	for len(s.marks) > 1 && at.Expiry-s.marks[1].latest >= s.keeps {
		s.marks = s.marks[1:]
	}
}

// Written is called when everything before the offset durable of a changelog is in the local store.
// Expired records past durable are kept: they are read again after a crash. It returns the offset
// before which records will be deleted, or 0.
func (k *Keeper) Written(topic string, partition int32, durable int64) (upTo int64) {
	if upTo = k.deletable(topic, partition, durable); upTo > 0 {
		k.expired.add(topic, partition, upTo)
	}
	return upTo
}

// deletable returns the offset before which all records of a changelog have expired.
func (k *Keeper) deletable(topic string, partition int32, durable int64) int64 {
	k.mu.Lock()
	defer k.mu.Unlock()
	s := k.logs[logPart{topic, partition}]
	if s == nil || len(s.marks) == 0 || s.at.Expiry-s.marks[0].latest < s.keeps {
		return 0
	}
	return min(s.marks[0].offset, durable)
}

// Closed is called when a task has closed its store.
func (k *Keeper) Closed(topic string, partition int32) {
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.logs, logPart{topic, partition})
}

// Protect takes the broker's limit off the changelog of a store if the stream time of the store,
// at, is far behind the clock. The caller is about to write records of that time.
func (k *Keeper) Protect(ctx context.Context, topic string, d *state.Decl, at int64) error {
	if !HasAgeLimit(d) || !k.isShort(topic, at, time.Now()) {
		return nil
	}
	return k.lift(ctx, topic, d, at)
}

// ProtectRestore does the same before a store is restored. If kolk may not alter the topic, the
// restore goes on, and Health has a notice.
func (k *Keeper) ProtectRestore(ctx context.Context, topic string, d *state.Decl, at int64) {
	if HasAgeLimit(d) && k.isShort(topic, at, time.Now()) {
		k.tryLift(ctx, topic, d, at)
	}
}

// isShort reports whether a limit may take records that a store of a time still needs.
func (k *Keeper) isShort(topic string, at int64, now time.Time) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	spare, limited := k.spare[topic]
	return limited && now.UnixMilli()-at > min(spare, spare/2) // a lowered limit can leave less than 0
}

// lift takes the broker's limit off the changelog of a store that has reached the time at.
//
// For a versioned store it raises the limit to the history and a day, or two days, or four and so
// on: to the first with which the store may be twice as far behind. So instances whose stores are
// about equally far set the same limit.
func (k *Keeper) lift(ctx context.Context, topic string, d *state.Decl, at int64) error {
	now := time.Now()
	isShort := k.isShort(topic, at, now)
	old := changelog.OldLog{Topic: topic, Store: d.Name, Kind: cluster.KindOf(d), At: time.UnixMilli(at)}
	spare := int64(noLimit)
	if old.Kind == changelog.Versioned {
		spare = changelog.Slack.Milliseconds()
		for spare/2 < now.UnixMilli()-at {
			spare *= 2
		}
		old.Lag = time.Duration(min(spare+d.Retention, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond
	}
	if err := changelog.Protect(ctx, k.client, old); err != nil {
		return err
	}
	k.mu.Lock()
	k.spare[topic] = max(k.spare[topic], spare)
	k.mu.Unlock()
	if isShort {
		// This is normal for history, and happens for each window store.
		level := slog.LevelInfo
		isRepeat := k.hasLoggedLift.Swap(true)
		if isRepeat {
			level = slog.LevelDebug
		}
		k.log.Log(ctx, level, "event time is far behind the clock; changelogs keep records for longer, so that the broker "+
			"removes none that is still needed", "topic", topic, "store", d.Name, "event_time", old.At)
	}
	return nil
}

// tryLift is lift where no record is about to be written. A failure is reported: most of the
// records may not be needed any more.
func (k *Keeper) tryLift(ctx context.Context, topic string, d *state.Decl, at int64) {
	ctx, cancel := context.WithTimeout(ctx, Interval)
	defer cancel()
	err := k.lift(ctx, topic, d, at)
	if err != nil && cluster.IsTemporary(err) {
		k.log.Info("a changelog's limit of age was not raised", "topic", topic, "error", err)
		return
	}
	n := notice.Notice{Kind: notice.Retention, Subject: subject(topic)}
	if e, ok := errors.AsType[*changelog.TopicError](err); ok {
		n.Problem, n.Remedy = e.Problem, e.Remedy
	} else if err != nil {
		n.Problem, n.Remedy = err.Error(),
			"set retention.ms of the topic to -1, min.compaction.lag.ms if its store is versioned"
	}
	k.notice(n)
}

// subject returns the subject of notices about the limit of a changelog.
func subject(topic string) string { return "changelog " + topic }

// furthest returns the store of each changelog that is furthest behind the clock.
func (k *Keeper) furthest() map[string]storeTime {
	k.mu.Lock()
	defer k.mu.Unlock()
	out := make(map[string]storeTime)
	for p, s := range k.logs {
		if other, ok := out[p.topic]; !ok || s.at.Stream < other.at.Stream {
			out[p.topic] = *s
		}
	}
	return out
}

// Interval is how often Clean should be called.
const Interval = 30 * time.Second

// checkEvery is how often Clean looks whether a limit is still as high as it was set. Another
// instance may have set a lower one at the same moment, and so may whoever looks after the topics.
const checkEvery = 5 * time.Minute

// Clean deletes records that nothing needs any more, and protects the changelogs of stores that
// stand still.
func (k *Keeper) Clean(ctx context.Context) {
	k.findExpired(ctx)
	k.purge(ctx, k.processed, "processed records of repartition topics", changelog.Purge)
	k.purge(ctx, k.expired, "expired records of changelogs", changelog.Expire)
	now := time.Now()
	stores, isDue := k.furthest(), now.Sub(k.checked) >= checkEvery
	if isDue {
		k.checked = now
		for topic, s := range stores {
			k.readLimit(ctx, topic, s.store)
		}
	}
	for topic, s := range stores {
		at := s.at.Stream
		isBehind := now.UnixMilli()-at > changelog.Slack.Milliseconds()/2
		switch {
		case k.isShort(topic, at, now) || isBehind && isDue:
			k.tryLift(ctx, topic, s.store, at)
		case !isBehind:
			k.notice(notice.End(subject(topic))) // of an earlier failure
		}
	}
}

// readLimit takes over the present limit of a changelog.
func (k *Keeper) readLimit(ctx context.Context, topic string, d *state.Decl) {
	ctx, cancel := context.WithTimeout(ctx, Interval)
	defer cancel()
	found, _ := cluster.ReadSettings(ctx, k.client, topic)
	s := found[topic]
	if err := s.Err; err != nil {
		k.log.Info("a changelog's limit of age was not read", "topic", topic, "error", err)
		if cluster.IsTemporary(err) {
			k.checked = time.Time{}
		}
		return
	}
	var limit cluster.Setting
	if !Expires(d) {
		limit = s.CompactionLagMs
	} else if s.Deletes {
		limit = s.RetentionMs
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.spare[topic] = noLimit
	if ms := limit.Or(-1); ms >= 0 && ms < unlimited.Milliseconds() {
		k.spare[topic] = ms - d.Retention
	}
}
