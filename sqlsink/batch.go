package sqlsink

import (
	"context"
	"crypto/sha256"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/notice"
)

// maxBatch is the most records in one transaction.
const maxBatch = 512

// batch is one transaction.
type batch struct {
	*partition
	records  []*kgo.Record
	changes  []change // of the first records
	isLocked bool
	isBare   bool  // a rollback may not take its offset back
	done     int   // records that have not failed
	rows     int64 // those among them that have written or deleted a row

	hasReadTypes  bool
	hasMarkedKeys bool // see checkShiftedKeys
	hasJoined     bool // a statement has written many rows
	endsInDelete  bool // the last statement is the delete of an upsert
}

// after returns the position after the first n records.
func (b *batch) after(n int) position { return position{b.at.topicID, b.records[n-1].Offset + 1} }

// write commits records, as a rule in one transaction.
func (p *partition) write(ctx context.Context, records []*kgo.Record) error {
	for len(records) > 0 {
		b := batch{partition: p, records: records}
		b.isBare = p.dialect() == mysql && !p.isTableChecked.Load() || p.unnoted == b.after(1)
		err := b.inTurn(ctx, p.conflicts.areRecent(), b.run)
		if errors.Is(err, errLockRefused) {
			continue
		}
		// After a timeout, more round trips would not help, but a shorter transaction does.
		if errors.Is(err, errJoined) && !errors.Is(err, errTimeout) && ctx.Err() == nil {
			p.cfg.Log.Debug("a SQL sink writes its records one by one", "sink", p.name, "partition", p.index, "error", err)
			p.singles.begin()
			continue
		}
		if err != nil {
			return b.failed(err)
		}
		p.singles.commit(b.done, b.hasJoined)
		p.at, p.limit, records = b.after(b.done), min(p.limit+p.limit/4+1, maxBatch), records[b.done:]
		p.progress.move(p.at.next, b.rows)
		if b.rows > 0 {
			p.contents.MayBeEmpty = b.endsInDelete
		}
		p.unnoted = position{}
		clear(p.expected)
		clear(p.unsure)
	}
	return nil
}

// stopGrace is how long a stop waits for a transaction of MySQL. Only a statement that has ended
// shows whether a rollback undoes it.
const stopGrace = 2 * time.Second

// run lets a stop wait for a transaction that no rollback undoes.
func (b *batch) run(ctx context.Context) error {
	switch {
	case b.isBare:
		return b.inTime(context.WithoutCancel(ctx), b.transactBare)
	case b.hasBareTable():
		return b.inTime(context.WithoutCancel(ctx), b.transact)
	case b.dialect() == mysql:
		later, cancel := context.WithCancel(context.WithoutCancel(ctx))
		defer cancel()
		defer context.AfterFunc(ctx, func() { time.AfterFunc(stopGrace, cancel) })()
		return b.inTime(later, b.transact)
	}
	return b.inTime(ctx, b.transact)
}

// transactBare is for a table of offsets that is not known to have transactions. It commits one
// record before it moves the offset, so a crash may repeat that, but loses none. A named lock
// fences other writers, if the server has one. It is held only inside a chain of transactions:
// there a pooler keeps the session, and the server ends that of a frozen process.
func (b *batch) transactBare(ctx context.Context) (err error) {
	b.records = b.records[:1]
	if err := b.askForLock(ctx); err != nil {
		return err
	}
	conn, err := b.db.Conn(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer func() {
		if err != nil {
			discard(conn)
		}
	}()
	if err := send(ctx, conn, "START TRANSACTION"); err != nil {
		return err
	}
	chain, afterCommit, last := "", []string{"START TRANSACTION"}, []string{"COMMIT"}
	if b.lockRefusals == 0 {
		name := fmt.Sprintf("'kolk %.16x'", sha256.Sum256([]byte(strings.ToLower(b.where(b.index)))))
		if err := b.getLock(ctx, conn, name); err != nil {
			return err
		}
		chain, afterCommit, last = " AND CHAIN", nil, []string{"DO RELEASE_LOCK(" + name + ")", "COMMIT"}
	}
	if err := b.expect(ctx, conn, b.at); err != nil {
		return err
	}
	if b.isLocked = true; b.unnoted == b.after(1) {
		b.rows = b.unsure[b.unnoted]
	} else if _, err := b.execute(ctx, conn); err != nil {
		return err
	}
	b.done = 1
	if err := send(ctx, conn, "COMMIT"+chain); err != nil {
		return err
	}
	b.unnoted = b.after(1)
	if err := send(ctx, conn, afterCommit...); err != nil {
		return err
	}
	if err := b.moveBare(ctx, conn, "ROLLBACK"+chain); err != nil {
		return err
	}
	return send(ctx, conn, last...)
}

// discard ends the transaction and the locks of a connection, by closing that.
func discard(conn *sql.Conn) { _ = conn.Raw(func(any) error { return driver.ErrBadConn }) }

func (b *batch) getLock(ctx context.Context, conn *sql.Conn, name string) error {
	var has bool
	err := conn.QueryRowContext(ctx, fmt.Sprintf("SELECT GET_LOCK(%s, %.0f)", name, b.timeout.Seconds())).Scan(&has)
	if err == nil && !has {
		err = errTimeout
	}
	if err != nil {
		return fmt.Errorf("wait for the lock %s of the offset: %w", name, err)
	}
	return nil
}

// A server lacks the named lock if it fails maxLockRefusals times in a row. An answer holds for
// lockAnswerLasts.
const maxLockRefusals, lockAnswerLasts = 3, time.Minute

// askForLock tries the statements of the named lock without a record: a refused commit would leave
// open what has become of that. It returns an error while the failure may be a passing one.
func (p *partition) askForLock(ctx context.Context) error {
	if time.Since(p.lockAskedAt) < lockAnswerLasts {
		return nil
	}
	conn, err := p.db.Conn(ctx)
	if err != nil {
		return err
	}
	defer discard(conn)
	if err := send(ctx, conn, "START TRANSACTION"); err != nil {
		return err
	}
	if err = conn.QueryRowContext(ctx, "SELECT GET_LOCK('kolk', 0)").Scan(new(bool)); err == nil {
		err = send(ctx, conn, "COMMIT AND CHAIN", "ROLLBACK AND CHAIN", "DO RELEASE_LOCK('kolk')")
	}
	c := concern{ofGroup, "lock"}
	if err == nil {
		p.lockRefusals = 0
	} else {
		// Not wrapped, since it is no error of a record.
		err = fmt.Errorf("ask whether the server takes GET_LOCK, RELEASE_LOCK and AND CHAIN: %v", err)
		if p.lockRefusals++; p.lockRefusals < maxLockRefusals || ctx.Err() != nil {
			return err
		}
		p.warn(c, notice.SinkRows, err.Error()+"; so the sink writes without a lock until a record shows that table "+
			p.table+" has transactions; a late writer may repeat a record, and so overwrite a newer row",
			"check that it is a table of InnoDB, or let the sink's user run these statements")
	}
	if p.lockAskedAt = time.Now(); err == nil || p.isTableChecked.Load() { // perhaps by another partition, meanwhile
		p.end(c)
	}
	return nil
}

// moveBare moves the offset past the committed record. If it can do so again after a rollback, the
// table has transactions, whatever the server tells of its engine.
func (b *batch) moveBare(ctx context.Context, conn *sql.Conn, rollback string) error {
	if err := b.update(ctx, conn, b.at, b.unnoted); err != nil {
		return err
	}
	if err := send(ctx, conn, rollback); err != nil {
		return err
	}
	err := b.update(ctx, conn, b.at, b.unnoted)
	if err == nil {
		b.trustOffsetsTable()
	} else if errors.Is(err, errFenced) { // the first move has stayed
		return nil
	}
	return err
}

// send executes statements of MySQL until one fails.
func send(ctx context.Context, conn *sql.Conn, statements ...string) error {
	for _, statement := range statements {
		if _, err := conn.ExecContext(ctx, statement); err != nil {
			return mysql.judge(err)
		}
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
	if err := b.lock(ctx, tx, end); err != nil {
		return err
	}
	if b.locksTable() { // without LOCK TABLE, this is the lock
		if err := b.readTypes(ctx, tx); err != nil {
			return err
		}
	}
	b.isLocked = true
	if err := b.executeAll(ctx, tx); err != nil {
		return err
	}
	if b.done < len(b.records) {
		b.records = b.records[:b.done]
		if err := b.update(ctx, tx, end, b.after(b.done)); err != nil {
			return err
		}
	}
	return b.dialect().judge(tx.Commit())
}

// executeAll writes the records, or those up to one that must end the transaction.
func (b *batch) executeAll(ctx context.Context, tx session) error {
	for isLast := false; b.done < len(b.records) && !isLast; {
		isWritten, err := b.executeJoined(ctx, tx)
		if err != nil {
			return err
		}
		if isWritten {
			continue
		}
		if isLast, err = b.execute(ctx, tx); err != nil {
			return err
		}
		b.done++
	}
	return nil
}

// change is the statement of a record, or the reason why it has none.
type change struct {
	query string
	args  []any // nil if the record writes nothing
	err   error
}

// changeAt converts each record once. It must be called in the order of the records.
func (b *batch) changeAt(ctx context.Context, tx session, i int) change {
	if i == len(b.changes) {
		var c change
		c.query, c.args, c.err = b.convert(ctx, tx, b.records[i])
		b.changes = append(b.changes, c)
	}
	return b.changes[i]
}

// blameRecord is deferred, and turns a panic into an error of the record.
func blameRecord(err *error) {
	if v := recover(); v != nil {
		*err = badData{fmt.Errorf("panic: %v", v)}
	}
}

func (b *batch) convert(ctx context.Context, tx session, r *kgo.Record) (query string, args []any, err error) {
	if r.Attrs.IsControl() {
		return "", nil, nil
	}
	defer blameRecord(&err)
	d := b.dialect()
	if err := b.readTypes(ctx, tx); err != nil {
		return "", nil, err
	}
	query, args, err = b.statement(d, r)
	switch _, isUnready := errors.AsType[unready](err); {
	case current.IsOutage(err):
		return "", nil, problem{err, "check the schema registry; the sink keeps trying"}
	case isUnready:
		return "", nil, problem{fmt.Errorf("the record at offset %d waits for its serde: %w", r.Offset, err),
			"check the topic's serde, and that its schema registry is that of the producers; the sink keeps trying"}
	case err != nil:
		return "", nil, badData{err}
	case b.upsert == nil && d == postgres:
		return query, floatsAsText(args), nil
	case b.upsert == nil:
		return query, args, nil
	}
	exact := b.upsert.boundsOf(args)
	if err := b.fitToColumns(ctx, tx, args); err != nil {
		return "", nil, err
	}
	if b.types.roundsSessions() {
		isDue, err := b.sessions.add(args[:len(b.upsert.keys)], exact, r.Offset, query == b.upsert.deletes[d])
		if !isDue {
			return "", nil, err
		}
	}
	b.reportMerge(r, args)
	return query, args, nil
}

// readTypes does so once in each transaction of an upsert.
func (b *batch) readTypes(ctx context.Context, tx session) error {
	if b.upsert == nil || b.hasReadTypes {
		return nil
	}
	err := b.types.read(ctx, b.dialect(), tx, b.upsert)
	b.hasReadTypes = err == nil
	return err
}

// execute writes the next record. isLast is set if a rollback may not undo that, so that the
// transaction must end before another record can fail.
func (b *batch) execute(ctx context.Context, tx session) (isLast bool, err error) {
	c, d := b.changeAt(ctx, tx, b.done), b.dialect()
	if c.args == nil {
		return false, c.err
	}
	defer blameRecord(&err) // the driver calls methods of the arguments
	var result sql.Result
	if b.upsert != nil {
		result, err = b.types.execute(ctx, tx, b.upsert, c)
	} else {
		result, err = tx.ExecContext(ctx, c.query, c.args...)
		err = d.judge(err)
	}
	if err != nil {
		return false, err
	}
	b.rows++
	b.endsInDelete = b.upsert != nil && c.query == b.upsert.deletes[d]
	if d != mysql || b.isBare { // the probe would find the table of offsets
		return false, nil
	}
	return b.lacksTransactions(ctx, tx, c.query, result)
}

// unready is the error of a serde that cannot be bound or lacks the record's schema.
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
// nothing, but that of a procedure may only seem so. Without an answer, the table counts as one
// that lacks them, and the next statement asks again.
func (b *batch) lacksTransactions(ctx context.Context, tx session, query string, result sql.Result) (bool, error) {
	changed, _ := result.RowsAffected()
	last := b.probes[query]
	if time.Since(last.at) < checkEvery && (last.isSure || last.lacksTransactions || changed == 0) {
		return last.lacksTransactions, nil
	}
	c := concern{b.index, "transactions"}
	lacks, err := cannotRollBack(ctx, tx)
	if err != nil { // it may have ended the transaction, and later statements would commit by themselves
		err = fmt.Errorf("ask whether the table has transactions: %w", mysql.judge(err))
		if _, hasEnded := errors.AsType[conflict](err); hasEnded || b.expect(ctx, tx, b.after(len(b.records))) != nil {
			return false, err
		}
		if !b.hasBareTable() {
			b.warn(c, notice.SinkRows, err.Error()+"; so the sink commits each record alone, "+
				"and if the table has none, a crash or a timeout may repeat one",
				"check that it is a table of InnoDB, and that the server takes SAVEPOINT and SHOW WARNINGS")
		}
		return true, nil
	}
	lacks = lacks || last.lacksTransactions && changed == 0
	b.probes[query] = probe{time.Now(), changed > 0, lacks}
	if b.hasBareTable() {
		b.warn(c, notice.SinkRows, "it changes a table without transactions, such as one of MyISAM or Aria; "+
			"so it commits each record alone, and a crash or a timeout may repeat one",
			"change the table with ALTER TABLE and ENGINE = InnoDB")
	} else {
		b.end(c)
	}
	return lacks, nil
}

// hasBareTable reports whether a statement is known to change a table without transactions.
func (p *partition) hasBareTable() bool {
	for _, each := range p.probes {
		if each.lacksTransactions {
			return true
		}
	}
	return false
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
