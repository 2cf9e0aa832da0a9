package sqlsink

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/notice"
)

// contents is what a partition knows of the table of an upsert. It is part of the note, so that it
// outlives a restart.
type contents struct {
	// MayBeEmpty is set if the partition has written nothing, or a tombstone last.
	MayBeEmpty bool `json:"may_be_empty,omitzero"`
	// EmptiedAt is when the table last had no row although it should, in Unix ms.
	EmptiedAt int64 `json:"emptied_at,omitzero"`
}

// checkEmptied finds a table that was truncated or created again, while its offsets stayed. It must
// run before each transaction, whose rows would hide that.
//
// It misses a table that another writer fills first, or that is emptied when the last record was a
// tombstone. The notice ends a day after the table gets a row.
func (p *partition) checkEmptied(ctx context.Context, cl *kgo.Client) {
	if p.upsert == nil {
		return
	}
	if !p.contents.MayBeEmpty && p.isTableEmpty(ctx) {
		p.contents.EmptiedAt = time.Now().UnixMilli()
		p.publish(ctx, cl)
	}
	c := concern{p.index, "emptied"}
	if time.Since(time.UnixMilli(p.contents.EmptiedAt)) >= gapLasts {
		p.end(c)
		return
	}
	p.warn(c, notice.SinkTable, fmt.Sprintf("table %s was found empty after the sink had written records of topic %s; "+
		"if it was truncated or created again, it lacks their rows", p.upsert.table, p.topic),
		"to write all that the topic still has again, run: DELETE FROM "+p.table+" "+p.whereSink()+
			" AND topic_partition >= 0") // without the row of utcKeysPartition, right keys would count as shifted
}

// isTableEmpty is false after an error: the sink must also work without the grant to read.
func (m *member) isTableEmpty(ctx context.Context) bool {
	err := m.withTurn(ctx, false, func(ctx context.Context) error {
		return m.db.QueryRowContext(ctx, "SELECT 1 FROM "+m.upsert.quotedTable(m.dialect())+" LIMIT 1").Scan(new(int))
	})
	return errors.Is(err, sql.ErrNoRows)
}
