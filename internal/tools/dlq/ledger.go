package dlq

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/cluster/replayed"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// The ledger is a compacted topic, because the offsets of a group would expire. Release 598abfd
// reads only its keys, so it sends no letter that was dismissed.
const (
	replayedKey = "replayed %s %d %x" // position and origin of a letter
	resetKey    = "reset %s %d"       // the end of a partition at a reset
)

type ledger struct {
	resets   map[string]int64 // by position.log
	settled  map[position]mark
	covering map[identity]mark
	newest   int64 // see nextTime
}

// nextTime returns the current.Copy.At of the next replay. It ascends whatever the clock says,
// because a pass tells by it which replays it has known.
func (g *ledger) nextTime(now int64) int64 {
	g.newest = max(g.newest+1, now)
	return g.newest
}

// mark is a letter's entry.
type mark struct {
	replayed.Entry
	at      position
	origin  [16]byte
	written int64 // in ms
}

// markOf returns the entry of a letter, or of one of its twins. With isAlone, the letter is about
// its node alone, so the dismissal of another branch's letter leaves it.
func (g *ledger) markOf(l *Letter, isAlone bool) (m mark, ok bool) {
	m, ok = g.settled[l.at]
	for _, node := range []string{l.Node, ""} {
		if !ok {
			m, ok = g.covering[g.identity(l.origin(), l.at, node)]
		}
	}
	if isAlone && m.IsDismissed && m.at != l.at && m.Node != l.Node && !m.CoversNodes {
		return mark{}, false
	}
	return m, ok
}

// identity names an input record. After a reset it is read again, and may fail again.
type identity struct {
	origin        [16]byte
	isBeforeReset bool
	node          string // see course.scope
}

func (g *ledger) identity(origin [16]byte, at position, node string) identity {
	return identity{origin, g.isBeforeReset(at), node}
}

func (g *ledger) isBeforeReset(at position) bool { return at.offset < g.resets[at.log] }

// noteBeforeReset is for a letter that is known to be from before a reset which the ledger lacks.
func (g *ledger) noteBeforeReset(at position) { g.resets[at.log] = max(g.resets[at.log], at.offset+1) }

// readLedger reads the entries that were written before a time, in ms.
func readLedger(ctx context.Context, c *admin.Client, in changelog.Range, until int64) (*ledger, error) {
	g := &ledger{resets: make(map[string]int64), settled: make(map[position]mark), covering: make(map[identity]mark)}
	err := c.Read(ctx, in, func(r changelog.Record) error {
		if r.Timestamp >= until {
			return nil
		}
		var at position
		var origin []byte
		key := string(r.Key)
		if _, err := fmt.Sscanf(key, replayedKey, &at.log, &at.offset, &origin); err == nil && len(origin) == 16 {
			m := mark{Entry: replayed.Decode(r.Value), at: at, origin: [16]byte(origin), written: r.Timestamp}
			of, _ := m.Copy()
			g.newest = max(g.newest, of.At)
			if !m.IsInherited {
				g.settled[at] = m
			}
		} else if _, err := fmt.Sscanf(key, resetKey, &at.log, &at.offset); err == nil {
			g.resets[at.log] = max(g.resets[at.log], at.offset)
		} else {
			return fmt.Errorf("read which dead letters were replayed: %s@%d has the unknown key %.80q; "+
				"use the release of kolk that wrote it", in, r.Offset, key)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	for at, m := range g.settled {
		if id := g.identity(m.origin, at, m.Node); m.written >= g.covering[id].written {
			g.covering[id] = m
		}
	}
	return g, nil
}

// Replays knows which letters were replayed, and when.
type Replays struct{ ledger *ledger }

// ReadReplays returns the replays of an application.
func ReadReplays(ctx context.Context, c *admin.Client) (Replays, error) {
	entries, err := c.Ledger(c.Application).Range(ctx, cluster.Written)
	if err != nil {
		return Replays{}, err
	}
	g, err := readLedger(ctx, c, entries, math.MaxInt64)
	return Replays{g}, err
}

// TimeOf returns when the letter at an offset was replayed. ok is false if it was not.
func (x Replays) TimeOf(in changelog.Range, offset int64) (at time.Time, ok bool) {
	m, isSettled := x.ledger.settled[position{logOf(in), offset}]
	return time.UnixMilli(m.written), isSettled && !m.IsDismissed
}

// IsRepeated reports whether a recomputation repeats the replay of the letter at an offset.
func (x Replays) IsRepeated(in changelog.Range, offset int64) bool {
	if x.ledger == nil {
		return false
	}
	m := x.ledger.settled[position{logOf(in), offset}]
	return m.IsRepeated()
}

// writer is the only writer of an application's ledger: a new one fences the one before.
type writer struct {
	*kgo.Client
	ledger cluster.Table
	id     string

	batches *cluster.Batches
}

const commitWithin = time.Minute

func newWriter(ctx context.Context, c *admin.Client) (_ *writer, err error) {
	w := &writer{ledger: c.Ledger(c.Application), id: c.Application + "-dlq-replay"}
	if err := w.ledger.Create(ctx); err != nil {
		return nil, err
	}
	// After a kill, the application waits at the open transaction until its timeout.
	w.batches = c.Batches()
	w.batches.AdmitAll()
	w.Client, err = kgo.NewClient(append(w.batches.Options(c.Options("replay")), kgo.TransactionalID(w.id),
		kgo.TransactionTimeout(cmp.Or(c.TransactionTimeout, 10*time.Second)),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	if err != nil {
		return nil, err
	}
	if err = c.Retry(ctx, "producer id", func() error { _, _, err := w.ProducerID(ctx); return err }); err != nil {
		w.Close()
		return nil, w.explain(err)
	}
	return w, nil
}

func (w *writer) entry(format string, args ...any) *kgo.Record {
	return &kgo.Record{Topic: w.ledger.Name, Key: fmt.Appendf(nil, format, args...), Value: []byte("{}")}
}

// settle returns the record with the entry of a letter.
func (w *writer) settle(l *Letter, e replayed.Entry) *kgo.Record {
	r := w.entry(replayedKey, l.at.log, l.at.offset, l.origin())
	r.Value = e.Encode() // parse has made the node's name valid UTF-8
	return r
}

// commit writes copies and then entries in one transaction. entries can see the offsets of the
// copies. After an error the writer must not be used again: it may have been fenced, and the ledger
// may have changed.
func (w *writer) commit(ctx context.Context, copies []*kgo.Record, entries func() []*kgo.Record) error {
	ctx, cancel := context.WithTimeout(ctx, commitWithin)
	defer cancel()
	defer context.AfterFunc(ctx, w.Close)() // records that were sent once ignore their context
	if err := w.BeginTransaction(); err != nil {
		return w.explain(err)
	}
	err := w.write(ctx, copies)
	if err == nil {
		err = w.write(ctx, entries())
	}
	if err != nil {
		_ = w.EndTransaction(ctx, kgo.TryAbort) // else its timeout ends it
		return w.explain(err)
	}
	return w.explain(w.EndTransaction(ctx, kgo.TryCommit))
}

func (w *writer) write(ctx context.Context, records []*kgo.Record) error {
	for _, sent := range w.batches.ProduceSync(ctx, w.Client, records) {
		if r := sent.Record; sent.Err != nil {
			what := "a record"
			for _, h := range r.Headers {
				if h.Key == ReplayHeader {
					what = "letter " + string(h.Value)
				}
			}
			return fmt.Errorf("write %s to %s/%d: %w", what, r.Topic, r.Partition, cmp.Or(ctx.Err(), sent.Err))
		}
	}
	return nil
}

func (w *writer) explain(err error) error {
	is := func(codes ...error) bool {
		return slices.ContainsFunc(codes, func(code error) bool { return errors.Is(err, code) })
	}
	remedy := ""
	switch {
	case err == nil:
		return nil
	case is(kerr.ProducerFenced, kerr.InvalidProducerEpoch):
		remedy = "another replay has taken over, or the transaction has timed out; "
	case is(kerr.TopicAuthorizationFailed):
		remedy = "grant WRITE on the topic, and "
	case is(kerr.TransactionalIDAuthorizationFailed):
		remedy = "grant WRITE on this transactional id, and "
	case is(kerr.MessageTooLarge, kerr.InvalidTimestamp, kerr.InvalidRecord):
		remedy = "raise the topic's limits, or leave the letter out with --except, and "
	}
	return fmt.Errorf("transaction of %s: %w; %srun the command again", w.id, err, remedy)
}

// Retire keeps the letters that exist now from being replayed. After a reset their records are read
// again, so they would count twice.
func Retire(ctx context.Context, c *admin.Client) error {
	ranges, err := letterRanges(ctx, c, cluster.Written)
	ranges = slices.DeleteFunc(ranges, func(r changelog.Range) bool { return r.End == 0 })
	if err != nil || len(ranges) == 0 {
		return err
	}
	w, err := newWriter(ctx, c)
	if err != nil {
		return err
	}
	defer w.Close()
	var entries []*kgo.Record
	for _, r := range ranges {
		entries = append(entries, w.entry(resetKey, logOf(r), r.End))
	}
	return w.commit(ctx, nil, func() []*kgo.Record { return entries })
}

// letterRanges leaves out the topics that do not exist.
func letterRanges(ctx context.Context, c *admin.Client, end cluster.Bound) (all []changelog.Range, err error) {
	for _, topic := range c.LetterTopics() {
		ranges, err := c.Ranges(ctx, end, topic)
		if err != nil && !cluster.IsGone(err) {
			return nil, err
		}
		all = append(all, ranges...)
	}
	return all, nil
}
