package sqlsink

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/engine"
)

// The sink's own statements have no placeholders, because those differ between drivers. Their
// values are numbers, and names that have been checked.

const columns = "(sink VARCHAR(100) NOT NULL, topic VARCHAR(249) NOT NULL, topic_partition INTEGER NOT NULL, " +
	"topic_id VARCHAR(32) NOT NULL, next_offset BIGINT NOT NULL, PRIMARY KEY (sink, topic, topic_partition))"

// position is a row of the table of offsets.
type position struct {
	topicID string
	next    int64
}

var topicID = regexp.MustCompile(`^[0-9a-f]*$`)

func (p *partition) where() string {
	return fmt.Sprintf("WHERE sink = '%s' AND topic = '%s' AND topic_partition = %d", p.name, p.topic, p.index)
}

// move returns the statement that sets the position, unless somebody else has moved it.
func (p *partition) move(to position) string {
	return fmt.Sprintf("UPDATE %s SET topic_id = '%s', next_offset = %d %s AND topic_id = '%s' AND next_offset = %d",
		p.table, to.topicID, to.next, p.where(), p.at.topicID, p.at.next)
}

func (p *partition) withTurn(ctx context.Context, use func(context.Context) error) error {
	select {
	case p.turns <- struct{}{}:
		defer func() { <-p.turns }()
	case <-ctx.Done():
		return ctx.Err()
	}
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	return use(ctx)
}

// load reads the position. A new partition begins at first.
func (p *partition) load(ctx context.Context, first position) error {
	read := func() error {
		row := p.db.QueryRowContext(ctx, "SELECT topic_id, next_offset FROM "+p.table+" "+p.where())
		return row.Scan(&p.at.topicID, &p.at.next)
	}
	// Another writer may be first to create or insert, so the next read decides.
	err := read()
	if err != nil && !errors.Is(err, sql.ErrNoRows) && p.db.PingContext(ctx) == nil {
		_, refusal := p.db.ExecContext(ctx, "CREATE TABLE "+p.table+" "+columns)
		if err = read(); err != nil && refusal != nil {
			err = fmt.Errorf("%w; create the table: %w", err, refusal)
		}
	}
	if errors.Is(err, sql.ErrNoRows) {
		_, refusal := p.db.ExecContext(ctx, fmt.Sprintf(
			"INSERT INTO %s (sink, topic, topic_partition, topic_id, next_offset) VALUES ('%s', '%s', %d, '%s', %d)",
			p.table, p.name, p.topic, p.index, first.topicID, first.next))
		if err = read(); err != nil && refusal != nil {
			err = refusal
		}
	}
	if err == nil && !topicID.MatchString(p.at.topicID) {
		err = fmt.Errorf("topic_id is %q instead of hexadecimal digits", p.at.topicID)
	}
	if err != nil {
		return fmt.Errorf("read the offset from table %s: %w", p.table, err)
	}
	if !p.knowsDialect {
		var version string
		err := p.db.QueryRowContext(ctx, "SELECT version()").Scan(&version) // not every database has it
		p.knowsDialect, p.isPostgres = err == nil, strings.HasPrefix(version, "PostgreSQL")
	}
	return nil
}

// write commits records. Drivers do not tell a bad row from an outage or a slow batch. So a batch
// that fails is halved until one record is left, and a database that still answers has refused it.
func (p *partition) write(ctx context.Context, records []*kgo.Record) error {
	to, isLocked := position{p.at.topicID, records[len(records)-1].Offset + 1}, false
	err := p.withTurn(ctx, func(ctx context.Context) error {
		tx, err := p.db.BeginTx(ctx, nil)
		if err != nil {
			return err
		}
		defer tx.Rollback()
		if err := p.lock(ctx, tx, to); err != nil {
			return fmt.Errorf("update the offset in table %s: %w", p.table, err)
		}
		isLocked = true
		for _, r := range records {
			if err := p.execute(ctx, tx, r); err != nil {
				return err
			}
		}
		return tx.Commit()
	})
	switch {
	case err == nil:
		p.at, p.limit = to, min(p.limit+p.limit/4+1, maxBatch)
		return nil
	case engine.IsOutage(err):
		return problem{err, "check the schema registry; the sink keeps trying"}
	case !isLocked || p.withTurn(ctx, p.db.PingContext) != nil:
		return err
	case len(records) > 1:
		p.limit = len(records) / 2
		return fmt.Errorf("%w: %w", errAgain, err)
	}
	return problem{fmt.Errorf("the record at offset %d cannot be written, and later ones wait: %w", to.next-1, err),
		"correct the table or the sink, which keeps trying; to leave this record out, run: " + p.move(to)}
}

// lock moves the offset before any row is written. Of two writers, the second waits here, and then
// finds that it is fenced.
func (p *partition) lock(ctx context.Context, tx *sql.Tx, to position) error {
	if p.isPostgres { // the context of a frozen process does not end
		limit := fmt.Sprint("SET LOCAL idle_in_transaction_session_timeout = ", p.timeout.Milliseconds())
		if _, err := tx.ExecContext(ctx, limit); err != nil {
			return err
		}
	}
	result, err := tx.ExecContext(ctx, p.move(to))
	if err != nil {
		return err
	}
	n, err := result.RowsAffected()
	if err == nil && n != 1 {
		err = fmt.Errorf("%d rows have offset %d: another writer may have moved it", n, p.at.next)
	}
	return err
}

func (p *partition) execute(ctx context.Context, tx *sql.Tx, r *kgo.Record) (err error) {
	if r.Attrs.IsControl() {
		return nil
	}
	defer func() {
		if v := recover(); v != nil {
			err = fmt.Errorf("panic: %v", v)
		}
	}()
	query, args, err := p.statement(r)
	if err == nil && args != nil {
		_, err = tx.ExecContext(ctx, query, args...)
	}
	return err
}
