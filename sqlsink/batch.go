package sqlsink

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/notice"
)

// maxBatch is the most records in one transaction.
const maxBatch = 512

// batch is one transaction.
type batch struct {
	*partition
	records  []*kgo.Record
	isAlone  bool
	isLocked bool
	done     int   // records that have not failed
	rows     int64 // statements among them
}

// after returns the position after the first n records.
func (b *batch) after(n int) position { return position{b.at.topicID, b.records[n-1].Offset + 1} }

// write commits records, as a rule in one transaction.
func (p *partition) write(ctx context.Context, records []*kgo.Record) error {
	for len(records) > 0 {
		b := batch{partition: p, records: records, isAlone: p.conflicts.areRecent()}
		if err := p.withTurn(ctx, b.isAlone, b.transact); err != nil {
			return b.failed(err)
		}
		p.at, p.limit, records = b.after(b.done), min(p.limit+p.limit/4+1, maxBatch), records[b.done:]
		p.progress.move(p.at.next, b.rows)
		clear(p.expected)
		clear(p.unsure)
	}
	return nil
}

func (b *batch) transact(ctx context.Context) error {
	tx, err := b.db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	end := b.after(len(b.records))
	if err := b.lock(ctx, tx, end, b.isAlone); err != nil {
		return err
	}
	b.isLocked = true
	for isLast := false; b.done < len(b.records) && !isLast; b.done++ {
		if isLast, err = b.execute(ctx, tx, b.records[b.done]); err != nil {
			return err
		}
	}
	if b.done < len(b.records) {
		b.records = b.records[:b.done]
		if err := b.update(ctx, tx, end, b.after(b.done)); err != nil {
			return err
		}
	}
	return b.dialect().judge(tx.Commit())
}

// execute writes a record. isLast is set if no rollback undoes that, so that the transaction must
// end before another record can fail.
func (b *batch) execute(ctx context.Context, tx *sql.Tx, r *kgo.Record) (isLast bool, err error) {
	if r.Attrs.IsControl() {
		return false, nil
	}
	defer func() {
		if v := recover(); v != nil {
			err = badData{fmt.Errorf("panic: %v", v)}
		}
	}()
	query, args, err := b.statement(r)
	switch {
	case engine.IsOutage(err):
		return false, problem{err, "check the schema registry; the sink keeps trying"}
	case err != nil:
		return false, badData{err}
	case args == nil:
		return false, nil
	}
	result, err := tx.ExecContext(ctx, query, args...)
	if err != nil {
		return false, b.dialect().judge(err)
	}
	b.rows++
	return b.dialect() == mysql && b.lacksTransactions(ctx, tx, query, result), nil
}

// probe is what is known of the tables of a statement.
type probe struct {
	at                        time.Time
	isSure, lacksTransactions bool
}

// lacksTransactions asks the server now and then. A statement that has changed nothing proves
// nothing, but that of a procedure may only seem so.
func (p *partition) lacksTransactions(ctx context.Context, tx *sql.Tx, query string, result sql.Result) bool {
	changed, _ := result.RowsAffected()
	last := p.probes[query]
	if !last.lacksTransactions && time.Since(last.at) < checkEvery && (last.isSure || changed == 0) {
		return false
	}
	lacks := cannotRollBack(ctx, tx)
	p.probes[query] = probe{time.Now(), changed > 0, lacks || last.lacksTransactions && changed == 0}
	c := concern{p.index, "transactions"}
	for _, each := range p.probes {
		if each.lacksTransactions {
			p.warn(c, notice.SinkRows, "it changes a table without transactions, such as one of MyISAM or Aria; "+
				"so it commits each record alone, and a crash or a timeout may repeat one",
				"change the table with ALTER TABLE and ENGINE = InnoDB")
			return lacks
		}
	}
	p.end(c)
	return false
}

// failed says what an error means, and makes the next batch smaller. That ends before a record that
// has failed, or is half as long if none is known.
func (b *batch) failed(err error) error {
	_, isOfData := errors.AsType[badData](err)
	_, isConflict := errors.AsType[conflict](err)
	isAtRecord, first := b.done < len(b.records), b.after(1)
	if isConflict && b.conflicts.add() {
		b.cfg.Log.Warn("transactions of a SQL sink conflict, so it writes one at a time for a while",
			"sink", b.name, "error", err)
	}
	if !isAtRecord && !isOfData && !isConflict {
		b.unsure[b.after(b.done)] = b.rows
	}
	if b.isLocked { // a commit may arrive after all, or an operator leave the record out
		b.expected[b.after(len(b.records))], b.expected[first] = true, true
		if b.limit = b.done; !isAtRecord || isConflict || errors.Is(err, errTimeout) {
			b.limit /= 2
		}
		b.limit = max(b.limit, 1)
	}
	switch {
	case !isOfData:
		return fmt.Errorf("write %s/%d from offset %d: %w", b.topic, b.index, first.next-1, err)
	case b.done > 0 && len(b.records) > 1:
		return fmt.Errorf("%w: %w", errAgain, err)
	}
	return problem{fmt.Errorf("the record at offset %d cannot be written, and later ones wait: %w", first.next-1, err),
		"correct the table or the sink, which keeps trying; to leave this record out, run: " + b.move(b.at, first)}
}

// conflicts says for how long the transactions of a process take turns. The time doubles while
// conflicts come back, because PostgreSQL needs a second to find each deadlock.
type conflicts struct {
	mu    sync.Mutex
	until time.Time
	span  time.Duration
}

const minAlone, maxAlone = 30 * time.Second, 10 * time.Minute

func (c *conflicts) areRecent() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Now().Before(c.until)
}

// add counts a conflict, and reports whether it is the first for a long time.
func (c *conflicts) add() (isFirst bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch since := time.Since(c.until); {
	case since < 0:
		return false
	case since > maxAlone:
		c.span, isFirst = minAlone, true
	default:
		c.span = min(2*c.span, maxAlone)
	}
	c.until = time.Now().Add(c.span)
	return isFirst
}
