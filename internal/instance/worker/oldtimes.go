package worker

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/markers"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/internal/state"
)

// Brokers delete the leading segments of a partition whose timestamps are all older than the
// retention. A transaction's marker has the broker's time, so it protects its segment and all later
// ones. But the marker after old results is over segment.ms newer than they are, and so begins a
// new segment. Only a marker before them keeps them. Their timestamps must stay, since consumers
// take event time from them.

// outputAges keeps old results for at least half of their topic's retention. A nil one does
// nothing.
type outputAges struct {
	retention   func(topic string) int64 // cluster.Topics.OutputRetention, which takes a lock
	partitions  func(topic string) int32
	mark        func(topic string, partitions int32) error
	notify      func(notice.Notice)
	topics      map[string]*outputAge
	last        *outputAge
	transaction int64 // counts from 1
}

type outputAge struct {
	topic       string
	transaction int64 // in which cutoff was computed
	cutoff      int64 // earlier times need a recent marker
	// The last attempt to write markers:
	markedAt   time.Time
	partitions int32
	err        error
	hasNotice  bool
}

const (
	// markAgainAfter keeps a short retention, or brokers that fail, from slowing each transaction
	// down.
	markAgainAfter = 15 * time.Second
	// longestRetention is in ms. Some topics have the largest int64, which no Duration holds.
	longestRetention = int64(math.MaxInt64 / time.Millisecond)
)

var (
	errNoTransactions = errors.New("only exactly-once protects such results")
	errNoMarkerYet    = errors.New("old results wait for a transaction that protects them from retention")
)

func (w *Worker) newOutputAges() *outputAges {
	env := w.env
	mark := func(topic string, partitions int32) error {
		if env.Guarantee == exactlyonce.AtLeastOnce {
			return errNoTransactions
		}
		if w.driver.Err() != nil { // a wait for each topic would take longer than the transaction may
			return errNoMarkerYet
		}
		// The worker's own transaction may be open, and must not time out meanwhile.
		err := env.Cluster.Markers().Write(w.ctx, w.transactionalID()+"-marker", topic, partitions, env.TransactionTimeout/3)
		switch {
		case err == nil:
			return nil
		case markers.IsTemporary(err) && !cluster.IsGone(err): // the record's own error names a deleted topic
			return fmt.Errorf("%w: %v", errNoMarkerYet, err) // the driver would take the code for that of the record
		}
		return fmt.Errorf("the transaction that protects it has failed: %w", err)
	}
	return &outputAges{retention: env.Cluster.Topics.OutputRetention, partitions: env.Cluster.Topics.Count, mark: mark,
		notify: env.Observer.Notice, topics: make(map[string]*outputAge), last: new(outputAge), transaction: 1}
}

// endTransaction makes the next record of each topic look at the clock.
func (a *outputAges) endTransaction() {
	if a != nil {
		a.transaction++
	}
}

// protect takes the time of a record that is about to be written. After an error the record must
// not be written, and the transaction must be tried again.
func (a *outputAges) protect(topic string, at int64) error {
	if a == nil || at == state.NoTime {
		return nil
	}
	if a.last.topic != topic {
		a.last = a.topics[topic]
		if a.last == nil {
			a.last = &outputAge{topic: topic}
			a.topics[topic] = a.last
		}
	}
	if a.last.transaction != a.transaction || at < a.last.cutoff {
		return a.check(a.last, at)
	}
	return nil
}

func (a *outputAges) check(x *outputAge, at int64) error {
	x.transaction, x.cutoff = a.transaction, 0
	retention, now := time.Duration(min(a.retention(x.topic), longestRetention))*time.Millisecond, time.Now()
	if retention == 0 {
		return nil
	}
	x.cutoff = now.Add(-retention / 2).UnixMilli()
	if at >= x.cutoff {
		return nil
	}
	lasts, partitions := max(markAgainAfter, retention/4), a.partitions(x.topic)
	if x.err != nil {
		lasts = markAgainAfter
	}
	if now.Sub(x.markedAt) >= lasts || partitions != x.partitions {
		err := a.mark(x.topic, partitions)
		if errors.Is(err, errNoMarkerYet) {
			x.cutoff = 0 // the transaction is lost, so its other records need not wait for a marker
			return err
		}
		x.markedAt, x.partitions, x.err = time.Now(), partitions, err
	}
	x.cutoff = now.Add(-retention).UnixMilli()
	if x.err != nil && !x.hasNotice && at >= x.cutoff {
		return nil // only an expired result gets a notice
	}
	x.cutoff = 0
	if x.err == nil || x.hasNotice {
		return nil
	}
	x.hasNotice = true
	a.notify(notice.Notice{Kind: notice.ExpiredOutput, Subject: "retention of output " + x.topic,
		Problem: fmt.Sprintf("a result has the event time %s, and the topic keeps records for %v, so the brokers may "+
			"delete it before it is read; %v", time.UnixMilli(at).UTC().Format(time.RFC3339), retention, x.err),
		Remedy: "raise the topic's retention.ms above the age of the input; this notice stays until the next start"})
	return nil
}

func timeUnitNotice(partition string, at int64) notice.Notice {
	return notice.Notice{Kind: notice.TimeUnit, Subject: "unit of event time of " + partition,
		Problem: fmt.Sprintf("its event time is %s, as if seconds were taken for milliseconds; windows and time-outs "+
			"then take a thousand times as long", time.UnixMilli(at).UTC().Format(time.DateOnly)),
		Remedy: report.SecondsRemedy}
}
