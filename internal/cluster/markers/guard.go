package markers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/notice"
)

const (
	// checkEvery is the time between looks at the markers of commits. They are not urgent: the next
	// commit brings the same marker. So a look takes checkWithin at most.
	checkEvery  = 10 * time.Second
	checkWithin = time.Second
	// patience is how long a wait has no notice, and how long a transaction of unknown outcome must
	// stay open before it is an error. A former leader may not know yet that it is behind.
	patience = 10 * time.Second
)

// Guard looks after the markers of one transactional id. Only one goroutine may use it.
//
// From Kafka 4.3 on, it checks them at a restart, after an abort, and checkEvery after the last
// commit to a partition. In the first two cases it waits until the partitions have leaders. If the
// process dies during a repair, the next start with its state directory finishes the repair.
type Guard struct {
	brokers    Brokers
	id, file   string
	isAffected bool
	ledger     ledger
	checked    time.Time
	isUrgent   bool // the producer must not write before the next Check

	// For Repeat: a record of the last commit in each partition, and when to ask leaders again.
	unconfirmed map[partition]record
	confirmAt   time.Time
	asked       *confirmation // in the open transaction; nil if it has no marker to repeat

	// The first record of the open transaction in each partition, by topic.
	firsts    map[string][]*kgo.Record
	lastTopic string
	last      []*kgo.Record // firsts[lastTopic]
}

// Open returns a guard, after it has repaired what a former process with the id has left. Call it
// before the id is initialised, which makes the coordinator forget the last outcome. The guard
// keeps what it knows in a file while a partition has no leader; the name may be empty.
func Open(ctx context.Context, b Brokers, id, file string) (*Guard, error) {
	g := &Guard{brokers: b, id: id, file: file, ledger: ledger{}, firsts: make(map[string][]*kgo.Record),
		unconfirmed: make(map[partition]record), checked: time.Now()}
	var txn transaction
	err := patiently.Do(ctx, func() (err error) {
		if g.isAffected, err = b.areAffected(ctx); g.isAffected {
			txn, err = b.transaction(ctx, id)
		}
		return err
	})
	if err != nil || !g.isAffected { // the id is new, or the producer will report the error
		return g, ctx.Err()
	}
	for _, p := range b.partitions() {
		g.ledger.entry(p).isUrgent = true
	}
	g.ledger.load(file, txn)
	return g, g.settle(ctx)
}

// Add notes a record of the open transaction, before the record is produced.
func (g *Guard) Add(r *kgo.Record) {
	if r.Topic != g.lastTopic {
		g.lastTopic, g.last = r.Topic, g.firsts[r.Topic]
	}
	if missing := int(r.Partition) + 1 - len(g.last); missing > 0 {
		g.last = append(g.last, make([]*kgo.Record, missing)...)
		g.firsts[r.Topic] = g.last
	}
	if g.last[r.Partition] == nil {
		g.last[r.Partition] = r
	}
}

// Ended notes the outcome of the transaction.
func (g *Guard) Ended(isCommitted bool) {
	now := time.Now()
	for topic, firsts := range g.firsts {
		for i, r := range firsts {
			if r == nil {
				continue
			}
			if e := g.ledger.entry(partition{topic, int32(i)}); isCommitted {
				*e = entry{Partition: e.Partition, Commit: new(recordOf(r)), committedAt: now}
				g.unconfirmed[e.Partition] = *e.Commit
			} else {
				e.Aborted, e.isUrgent, g.isUrgent = true, true, true
			}
		}
	}
	if g.isUrgent {
		for _, e := range g.ledger {
			e.AtRisk = true
		}
	}
	g.asked = nil // the answer says nothing about later commits
	clear(g.firsts)
	g.lastTopic, g.last = "", nil
}

// IsDue reports whether Check must be called before the next transaction.
func (g *Guard) IsDue() bool {
	return g.isUrgent || len(g.ledger) > 0 && time.Since(g.checked) >= checkEvery
}

// Check confirms or repairs the markers of ended transactions. After an abort it waits until the
// partitions of that transaction have leaders. After an error the producer must not write again.
func (g *Guard) Check(ctx context.Context) error {
	defer func() { g.checked, g.isUrgent = time.Now(), false }()
	brief, cancel := context.WithTimeout(ctx, checkWithin)
	defer cancel()
	if !g.isAffected { // the brokers may have been upgraded
		if g.isAffected, _ = g.brokers.areAffected(brief); !g.isAffected {
			clear(g.ledger)
			return nil
		}
	}
	if !g.isUrgent {
		var found []*lost
		err := patiently.Do(brief, func() (err error) {
			if found, err = g.look(brief, time.Now().Add(-checkWithin)); len(found) > 0 {
				return nil
			}
			return err
		})
		if errors.Is(err, errLost) {
			return err
		}
		if len(found) == 0 {
			return nil
		}
	}
	return g.settle(ctx)
}

// settle repairs markers until all urgent ones are confirmed.
func (g *Guard) settle(ctx context.Context) error {
	subject, began := "transactions of "+g.id, time.Now()
	defer g.brokers.Notice(notice.End(subject))
	var unknownSince time.Time
	return patiently.Do(ctx, func() error {
		found, err := g.look(ctx, time.Now())
		g.plan(found)
		for _, l := range found {
			if l.outcome == unknown {
				continue
			}
			err := g.brokers.repair(ctx, l, func(epoch int16) {
				g.ledger.entry(l.partition).Repair = epoch
				g.save(transaction{ProducerID: l.txn.ProducerID, ProducerEpoch: epoch})
			})
			if err != nil {
				return fmt.Errorf("%w; writing the marker failed: %w; %s", l.problem(), err, l.remedy())
			}
			g.brokers.Log.Warn("wrote a transaction marker that the brokers had lost (KAFKA-20734)",
				"partition", l.partition.String(), "offset", l.open.CurrentTxnStartOffset, "outcome", l.outcome)
			unknownSince = time.Time{}
		}
		switch {
		case len(found) == 0:
			unknownSince = time.Time{}
		case unknownSince.IsZero():
			unknownSince = time.Now()
		case time.Since(unknownSince) >= patience:
			return found[0].err()
		}
		if IsTemporary(err) && time.Since(began) >= patience {
			// A wait makes no result wrong. As a Marker, an outage would fire that alert.
			g.brokers.Notice(notice.Notice{Kind: notice.OpenTransaction, Subject: subject,
				Problem: "the worker waits until the end of its last transaction is confirmed: " + err.Error(),
				Remedy:  "bring back the brokers that are down, and keep this instance's state directory until then"})
		}
		return err
	})
}

// plan saves the outcomes of all repairs before the first one, which outdates the file.
func (g *Guard) plan(found []*lost) {
	for _, l := range found {
		if e := g.ledger.entry(l.partition); l.outcome != unknown {
			e.Repair, e.AtRisk = cmp.Or(e.Repair, planned), true // a repair may end as an abort
		}
	}
	if len(found) > 0 {
		g.save(found[0].txn)
	}
}

// look asks once for the partitions that had no commit after a time, and forgets those whose
// markers are confirmed. It returns the lost transactions, and an error if the producer must wait.
func (g *Guard) look(ctx context.Context, before time.Time) (found []*lost, wait error) {
	var parts []partition
	for p, e := range g.ledger {
		if !e.committedAt.After(before) {
			parts = append(parts, p)
		}
	}
	if len(parts) == 0 {
		return nil, nil
	}
	txn, err := g.brokers.transaction(ctx, g.id)
	if IsTemporary(err) {
		return nil, fmt.Errorf("ask the transaction coordinator: %w", err)
	} else if err != nil {
		g.brokers.Log.Warn("cannot check transaction markers", "transactional_id", g.id, "error", err)
		clear(g.ledger)
		return nil, nil
	}
	defer g.save(txn)
	views, err := g.brokers.views(ctx, parts)
	if err != nil {
		return nil, fmt.Errorf("look up the leaders of partitions: %w", err)
	}
	var unfinished error
	for _, p := range parts {
		e := g.ledger[p]
		l, err := g.judge(ctx, e, txn, views[p])
		switch {
		case l != nil:
			found, wait = append(found, l), fmt.Errorf("%s: the transaction is still open", p)
			if l.isBegun { // it must end before another repair begins
				found[0], found[len(found)-1] = l, found[0]
			}
		case errors.Is(err, errLost):
			return nil, err
		case !IsTemporary(err):
			delete(g.ledger, p)
		case e.isRepairing(txn):
			unfinished = fmt.Errorf("%s: %w", p, err)
		case e.isUrgent:
			wait = fmt.Errorf("%s: %w", p, err)
		}
	}
	if unfinished != nil { // another repair would abort that one
		return nil, unfinished
	}
	return found, wait
}

// judge returns the lost transaction of a partition, or an error if its marker is not confirmed.
func (g *Guard) judge(ctx context.Context, e *entry, txn transaction, v *view) (*lost, error) {
	if v == nil { // the topic was deleted
		return nil, nil
	}
	if v.err != nil {
		e.wasOffline = e.wasOffline || v.err == kerr.LeaderNotAvailable
		if e.wasOffline && !IsTemporary(v.err) {
			g.brokers.Notice(notice.Notice{Kind: notice.Marker, Subject: "transactions in " + e.Partition.String(),
				Problem: fmt.Sprintf("the partition had no leader, so the brokers may have lost a transaction marker "+
					"(KAFKA-20734), and kolk cannot check that: %v", v.err),
				Remedy: "look for duplicate or missing records there; grant READ on the topic, so that kolk repairs the next case"})
		}
		return nil, v.err
	}
	if l := findLost(txn, e.Partition, v); l != nil {
		e.wasOffline = true
		l.outcome, l.isBegun = e.outcome(l), e.isRepairing(txn)
		if l.outcome != unknown && !e.hasCommitted(l) {
			if isAlone, err := g.brokers.isAlone(ctx, l, v); IsTemporary(err) {
				e.isUrgent = true
				return nil, err
			} else if !isAlone {
				l.outcome = unknown
			}
		}
		// A repair makes the coordinator forget the outcome, and may have to be repeated.
		switch {
		case l.outcome == aborted:
			e.Aborted = true
		case l.outcome == committed && e.Commit == nil:
			e.Commit = new(l.first())
		}
		return l, nil
	}
	e.isUrgent, e.Aborted = false, false
	if e.Commit == nil || !e.AtRisk {
		return nil, nil
	}
	isAborted, err := g.brokers.isAborted(ctx, e.Partition, v, *e.Commit)
	if isAborted {
		delete(g.ledger, e.Partition) // the next start goes on
		return nil, fmt.Errorf("%w: the records of a transaction that %q has committed count as aborted in %s, from "+
			"offset %d; a new start goes on without them, and only a reset of the application writes them again",
			errLost, g.id, e.Partition, e.Commit.Offset)
	}
	return nil, err
}

// save keeps the ledger for the next process if a partition has had no leader.
func (g *Guard) save(txn transaction) {
	if g.file == "" {
		return
	}
	for _, e := range g.ledger {
		if e.wasOffline {
			if err := g.ledger.save(g.file, txn); err != nil {
				g.brokers.Log.Warn("cannot save the outcomes of transactions for the next start", "error", err)
			}
			return
		}
	}
	_ = os.Remove(g.file) // a file that stays is outdated by the next transaction
}
