package sqlsink

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"math/bits"
	"slices"
	"time"
)

// Joining records pays off in a backlog with many keys. With PostgreSQL 2 ms away, 20,000 records
// with 10,000 keys in one partition were written at 7,000 to 9,000 a second, against 280 to 370
// with a statement each. `make sink ARGS='-run Backlog'` measured that on two busy cores of a 2 GHz
// Xeon.
//
// Besides the cases of actsRowByRow, each record gets its own statement in these:
//
//   - PostgreSQL: the transaction has only a few records. Checking the table would cost more than
//     it saves.
//   - MySQL. An old version ignores the hint for a strict mode, and among many rows it could then
//     write 0 for a NULL that it otherwise refuses.
//   - MariaDB, while records change no row. Only a change shows that the table has transactions.

// An upsert joins consecutive records in one statement, where that leaves the table as one
// statement for each would. A statement ends before a delete or a repeated key, so the records
//
//	a=1 b=1 c=1 d=1 a=2 e=1 b f=1
//
// become (a b c d), (a e), the delete of b, and (f).
//
// Such a statement can fail although each of its rows is right: PostgreSQL refuses two keys that
// only its collation finds equal, and a server may limit size or time. Its error also names no
// row. So no error of it counts. The transaction is rolled back, and repeated record by record.

const (
	// maxArguments is far below the protocols' 65,535, since each connection keeps its statements.
	maxArguments = 8192
	// maxStatementBytes fits a max_allowed_packet of 1 MiB, even if every byte is escaped.
	maxStatementBytes = 256 << 10
	// maxUnrounded is the most rows that a statement takes whatever their number. With few keys, most
	// statements end that early, and each that is saved is a round trip.
	maxUnrounded = 16
	// minJoined is the fewest records in a transaction of PostgreSQL that are worth actsRowByRow. That
	// costs the server more than several rows do, and must be asked in each transaction.
	minJoined = 16
	// maxSingles bounds how many records go alone after a failure.
	maxSingles = 32 * maxBatch
)

// singles counts the records that get a statement each, after a failure to join some. Their number
// doubles while failures come back, so a table that always has them loses few transactions.
type singles struct{ left, span int }

func (s *singles) areDue() bool { return s.left > 0 }

func (s *singles) begin() {
	s.span = min(max(2*s.span, maxBatch), maxSingles)
	s.left = s.span
}

// commit counts the records of a transaction.
func (s *singles) commit(records int, hasJoined bool) {
	s.left = max(s.left-records, 0)
	if hasJoined {
		s.span /= 2
	}
}

// errJoined marks the failure of a statement with many rows.
var errJoined = errors.New("write many rows at once")

// executeJoined writes the next records in one statement, unless the first must go alone.
func (b *batch) executeJoined(ctx context.Context, tx session) (isWritten bool, err error) {
	if !b.mayJoin() {
		return false, nil
	}
	args, end, err := b.gather(ctx, tx)
	if args == nil {
		return false, err
	}
	d := b.dialect()
	defer func() {
		if v := recover(); v != nil { // the driver calls methods of the arguments
			err = fmt.Errorf("panic: %v", v)
		}
		if c, isConflict := d.judge(err).(conflict); isConflict {
			err = c
		} else if err != nil {
			err = fmt.Errorf("%w: %w", errJoined, err)
		}
	}()
	if !b.hasJoined { // once in each transaction, since a table may be altered
		isSame, err := b.isSameJoined(ctx, tx)
		if err != nil {
			return false, err
		}
		if !isSame {
			b.singles.begin()
			return false, nil
		}
	}
	rows := len(args) / len(b.upsert.columns)
	if _, err := tx.ExecContext(ctx, b.types.insertOf(b.upsert, rows), args...); err != nil {
		return false, err
	}
	b.done, b.rows = end, b.rows+int64(rows)
	b.hasJoined, b.endsInDelete = true, false
	return true, nil
}

// mayJoin is false for SQLite, which has no round trip to save.
func (b *batch) mayJoin() bool {
	if b.upsert == nil || b.singles.areDue() {
		return false
	}
	if b.dialect() != mysql {
		return b.dialect() == postgres && len(b.records) >= minJoined
	}
	// Only a rollback takes back the rows before a bad one. A record that goes alone renews the probe.
	last := b.probes[b.upsert.inserts[mysql]]
	return last.isSure && time.Since(last.at) < checkEvery && !b.hasBareTable()
}

// gather returns the arguments of at least two rows, and the index of the record after them. The
// number of rows is a power of two unless it is small, because drivers prepare and keep each
// different statement.
func (b *batch) gather(ctx context.Context, tx session) (args []any, end int, err error) {
	u := b.upsert
	var hash maphash.Hash
	var keys []uint64
	var ends []int
	size := 0
	for i := b.done; i < len(b.records); i++ {
		c := b.changeAt(ctx, tx, i)
		if c.args == nil && c.err == nil { // such as the marker of a Kafka transaction
			continue
		}
		if errors.Is(c.err, errTypeQuery) { // the earlier rows could be written outside the transaction
			return nil, 0, c.err
		}
		if c.query != u.inserts[b.dialect()] { // a delete, or a record that has failed
			break
		}
		key := hashRow(&hash, c.args[:len(u.keys)])
		size += sizeOf(c.args)
		isFull := size > maxStatementBytes || len(args)+len(c.args) > maxArguments
		if isFull || slices.Contains(keys, key) {
			break
		}
		args, keys, ends = append(args, c.args...), append(keys, key), append(ends, i+1)
	}
	if len(ends) < 2 {
		return nil, 0, nil
	}
	rows := len(ends)
	if rows > maxUnrounded {
		rows = 1 << (bits.Len(uint(rows)) - 1)
	}
	return args[:rows*len(u.columns)], ends[rows-1], nil
}

// sizeOf estimates the bytes of arguments in a statement.
func sizeOf(args []any) (size int) {
	const numberOrTime = 16
	for _, arg := range args {
		size += numberOrTime
		switch arg := arg.(type) {
		case string:
			size += len(arg)
		case []byte:
			size += len(arg)
		}
	}
	return size
}

// isSameJoined reports whether a statement with many rows does what one for each row would.
func (b *batch) isSameJoined(ctx context.Context, tx session) (isSame bool, err error) {
	if b.dialect() == mysql {
		return b.types.session.isMariaDB(), nil
	}
	err = tx.QueryRowContext(ctx, actsRowByRow, b.upsert.quotedTable(postgres)).Scan(&isSame)
	return isSame, err
}

// actsRowByRow asks PostgreSQL about a table and its partitions. An AFTER trigger runs at the
// end of the statement, where it would see and change the rows of later records. So does a foreign
// key to the same table. A statement trigger would run less often, and a view may hide any of them.
// The bits of tgtype are 1 for ROW, 2 for BEFORE, 4 for INSERT and 16 for UPDATE.
//
// A STABLE function, as of a default or a trigger, would miss the earlier rows of its statement. So
// would one that a function in plain SQL calls, because the planner may inline that.
// ANY makes the planner use the indexes of the catalogs, which may be large.
const actsRowByRow = `WITH RECURSIVE parts (id) AS (
	SELECT $1::text::regclass::oid UNION SELECT inhrelid FROM pg_inherits JOIN parts ON inhparent = id),
callers (class, id) AS (
	SELECT classid, objid FROM pg_depend
		WHERE refclassid = 'pg_class'::regclass AND refobjid = ANY (ARRAY(TABLE parts)) AND deptype = 'a'
	UNION SELECT 'pg_type'::regclass, atttypid FROM pg_attribute WHERE attrelid = ANY (ARRAY(TABLE parts)))
SELECT NOT EXISTS (SELECT 1 FROM parts JOIN pg_class c ON c.oid = id WHERE relkind NOT IN ('r', 'p'))
	AND NOT EXISTS (SELECT 1 FROM parts JOIN pg_trigger ON tgrelid = id
		WHERE (tgtype & 20) <> 0 AND (tgtype & 3) <> 3 AND tgenabled <> 'D' AND NOT tginitdeferred
			AND (NOT tgisinternal OR tgconstrrelid IN (SELECT id FROM parts)))
	AND NOT EXISTS (SELECT 1 FROM callers JOIN pg_depend ON classid = class AND objid = id
		JOIN pg_proc f ON refclassid = 'pg_proc'::regclass AND f.oid = refobjid JOIN pg_language l ON l.oid = prolang
		WHERE provolatile = 's' OR provolatile = 'v' AND lanname = 'sql')`
