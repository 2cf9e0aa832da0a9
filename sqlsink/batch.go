package sqlsink

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/notice"
)

// maxBatch is the most records in one transaction.
const maxBatch = 512

// batch is one transaction.
type batch struct {
	*partition
	records  []*kgo.Record
	isLocked bool
	isBare   bool  // no rollback takes its offset back
	done     int   // records that have not failed
	rows     int64 // statements among them
}

// after returns the position after the first n records.
func (b *batch) after(n int) position { return position{b.at.topicID, b.records[n-1].Offset + 1} }

// write commits records, as a rule in one transaction.
func (p *partition) write(ctx context.Context, records []*kgo.Record) error {
	for len(records) > 0 {
		b := batch{partition: p, records: records, isBare: p.offsetsAreBare.Load()}
		run := b.run
		if b.isBare {
			run = b.runBare
		}
		if err := run(ctx); err != nil {
			return b.failed(err)
		}
		p.at, p.limit, records = b.after(b.done), min(p.limit+p.limit/4+1, maxBatch), records[b.done:]
		p.progress.move(p.at.next, b.rows)
		clear(p.expected)
		clear(p.unsure)
	}
	return nil
}

func (b *batch) run(ctx context.Context) error {
	return b.withTurn(ctx, b.conflicts.areRecent(), b.transact)
}

// runBare is for a table of offsets without transactions. It writes one record, so that a crash
// loses no more, and a stop waits for that. After a failure it moves the offset back.
func (b *batch) runBare(ctx context.Context) error {
	if b.records = b.records[:1]; ctx.Err() != nil {
		return ctx.Err()
	}
	failure := b.run(context.WithoutCancel(ctx))
	for back := b.move(b.after(1), b.at); failure != nil && b.isLocked; {
		err := b.withTurn(context.WithoutCancel(ctx), false, func(ctx context.Context) error {
			_, err := b.db.ExecContext(ctx, back)
			return err
		})
		if err == nil {
			break
		}
		if b.fail(fmt.Errorf("move the offset back in table %s: %w", b.table, err)); !retry.Sleep(ctx, time.Second) {
			b.cfg.Log.Error("a SQL sink could not move its offset back, so its table may lack this record",
				"sink", b.name, "partition", b.index, "offset", b.records[0].Offset, "error", err)
			break
		}
	}
	return failure
}

func (b *batch) transact(ctx context.Context) error {
	tx, err := b.db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	end := b.after(len(b.records))
	if err := b.lock(ctx, tx, end); err != nil {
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
	switch _, isUnready := errors.AsType[unready](err); {
	case engine.IsOutage(err):
		return false, problem{err, "check the schema registry; the sink keeps trying"}
	case isUnready:
		return false, problem{err, "check the topic's serde, and the settings of its schema registry; the sink keeps trying"}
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
	if b.dialect() != mysql || b.isBare { // the probe would find the table of offsets
		return false, nil
	}
	return b.lacksTransactions(ctx, tx, query, result)
}

// unready is the error of a serde that cannot be bound, and so has not seen the record.
type unready interface {
	error
	SerdeIsUnready()
}

// probe is what is known of the tables of a statement.
type probe struct {
	at                        time.Time
	isSure, lacksTransactions bool
}

// lacksTransactions asks the server now and then. A statement that has changed nothing proves
// nothing, but that of a procedure may only seem so.
func (p *partition) lacksTransactions(ctx context.Context, tx *sql.Tx, query string, result sql.Result) (bool, error) {
	changed, _ := result.RowsAffected()
	last := p.probes[query]
	if time.Since(last.at) < checkEvery && (last.isSure || last.lacksTransactions || changed == 0) {
		return last.lacksTransactions, nil
	}
	lacks, err := cannotRollBack(ctx, tx)
	if err != nil { // it may have ended the transaction, and later statements would commit by themselves
		return false, fmt.Errorf("ask whether the table has transactions: %w", mysql.judge(err))
	}
	lacks = lacks || last.lacksTransactions && changed == 0
	p.probes[query] = probe{time.Now(), changed > 0, lacks}
	c := concern{p.index, "transactions"}
	for _, each := range p.probes {
		if each.lacksTransactions {
			p.warn(c, notice.SinkRows, "it changes a table without transactions, such as one of MyISAM or Aria; "+
				"so it commits each record alone, and a crash or a timeout may repeat one",
				"change the table with ALTER TABLE and ENGINE = InnoDB")
			return lacks, nil
		}
	}
	p.end(c)
	return false, nil
}

// failed says what an error means, and makes the next batch smaller. That ends before a record that
// has failed, or is half as long if none is known.
func (b *batch) failed(err error) error {
	_, isOfData := errors.AsType[badData](err)
	c, isConflict := errors.AsType[conflict](err)
	isAtRecord, first := b.done < len(b.records), b.after(1)
	if isConflict && b.conflicts.add(c) {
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
