package sqlsink

import (
	"bytes"
	"context"
	"fmt"
)

// Up to 0.7.0, two kinds of keys could be stored wrongly. In its right form, such a key would get a
// second row, or take that of another key. So the sink waits until the rows have been corrected.

// checkHexKeys is for a key of bytes in a column of PostgreSQL that is no bytea. Some modes of pgx
// gave that the text of a bytea. One row is enough to tell, since they did so for each.
func (b *batch) checkHexKeys(ctx context.Context, tx session, i int, key []byte) error {
	if b.hasRightKeys || bytes.HasPrefix(key, []byte(`\x`)) {
		return nil
	}
	table, name := b.upsert.quotedTable(postgres), postgres.quote("", b.upsert.columns[i].name)
	isHex := name + "::text ~ ('^' || repeat(chr(92), 2) || 'x([0-9a-f]{2})+$')"
	var hasHex bool
	err := tx.QueryRowContext(ctx, "SELECT coalesce((SELECT "+isHex+" FROM "+table+" LIMIT 1), false)").Scan(&hasHex)
	if err != nil {
		return err
	}
	if hasHex {
		return problem{fmt.Errorf("key column %s of table %s has bytes as hexadecimal digits, as kolk 0.7.0 wrote them, "+
			"and the sink would give those keys a second row", name, b.upsert.table),
			fmt.Sprintf("stop the instances of the old version, and run: UPDATE %s SET %s = convert_from(%[2]s::bytea, "+
				"'UTF8') WHERE %s", table, name, isHex)}
	}
	b.hasRightKeys = true
	return nil
}

// utcKeysPartition is that of a row in the table of offsets, which says that the keys in a
// TIMESTAMP column are the right instants. It is needed only where checkShiftedKeys has a doubt.
const utcKeysPartition = -1

// checkShiftedKeys is for a key in a TIMESTAMP column of MySQL. If the session has another zone
// than the driver, it was stored too early or too late by their difference.
func (b *batch) checkShiftedKeys(ctx context.Context, tx session, i int) error {
	if b.hasRightKeys || b.hasMarkedKeys {
		return nil
	}
	var isSameZone, isMarked, hasRows bool
	err := tx.QueryRowContext(ctx, "SELECT UNIX_TIMESTAMP(?) = ? AND UNIX_TIMESTAMP(?) = ?, "+
		"EXISTS (SELECT 1 FROM "+b.table+" "+b.where(utcKeysPartition)+"), "+
		"EXISTS (SELECT 1 FROM "+b.upsert.quotedTable(mysql)+")",
		seasons[0], seasons[0].Unix(), seasons[1], seasons[1].Unix()).Scan(&isSameZone, &isMarked, &hasRows)
	if err != nil {
		return err
	}
	if isSameZone || isMarked {
		b.hasRightKeys = true
		return nil
	}
	mark := fmt.Sprintf("INSERT IGNORE INTO %s (sink, topic, topic_partition, topic_id, next_offset) "+
		"VALUES ('%s', '%s', %d, '', 0)", b.table, b.name, b.topic, utcKeysPartition)
	if hasRows {
		return problem{fmt.Errorf("key column %q of table %s may have times that kolk 0.7.0 has shifted, "+
			"because the session has another zone than the driver", b.upsert.columns[i].name, b.upsert.table),
			"stop the instances of the old version, correct the TIMESTAMP columns of its rows, and run: " + mark}
	}
	_, err = tx.ExecContext(ctx, mark)
	b.hasMarkedKeys = err == nil
	return err
}
