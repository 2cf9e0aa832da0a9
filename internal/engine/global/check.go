package global

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/state"
)

// SetSkips gives the table the names of records to skip, and the id of its topic. Call it before
// Check.
//
// The table skips a named record only if it cannot decode the record. An entry may be meant for a
// task that reads the same topic, and must then not cost the table a row.
func (g *Table) SetSkips(names []string, topicID [16]byte) {
	g.skipRecords, g.topicID = names, topicID
}

// Check returns the reason to drop a record; empty if the record is a row of the table. A record
// that cannot be decoded is a *current.RecordError, unless the policy or SetSkips says to skip it.
// Check gives a row the key under which it is stored.
func (g *Table) Check(partition int32, r *input.Record) (dropped string, err error) {
	if r.Key == nil {
		return "null_key", nil
	}
	key, value, err := g.checkRow(r.Key, r.Value)
	if err == nil {
		err = state.CheckRow(key, value)
	}
	if err != nil {
		return g.fail(partition, r.Offset, g.drain.Excuse(err))
	}
	r.Key, r.Value = key, value
	return "", nil
}

// fail returns the result of Check for a record that is no valid row.
func (g *Table) fail(partition int32, offset int64, cause error) (dropped string, err error) {
	if current.IsOutage(cause) { // the record is not at fault, so nobody should skip it
		return "", fmt.Errorf("offset %d of topic %s: %w", offset, g.decl.Topic, cause)
	}
	n := g.decl.Node
	e := &current.RecordError{Stage: "decode", Task: TaskName, Node: n.Name, Alias: n.Alias, Topic: g.decl.Topic,
		Partition: partition, Offset: offset, TopicID: g.topicID, Err: cause}
	named, _ := current.Skipped(g.skipRecords, g.decl.Topic, partition, g.topicID)
	if n.OnError.Kind == graph.Skip || slices.Contains(named, offset) {
		return "skipped", nil
	}
	return "", e
}

func (g *Table) checkRow(key, value []byte) (rowKey, rowValue []byte, err error) {
	defer current.Catch(&err)
	return g.check(key, value)
}

// HasOtherKeys reports whether a row is stored under other bytes than lookups encode for its key.
func (g *Table) HasOtherKeys() (has bool, err error) {
	if !g.decl.Respells {
		return false, nil
	}
	rows, err := g.Ask(&state.Question{Op: state.OpRange})
	if err != nil {
		return false, err
	}
	defer rows.Release()
	err = rows.Visit(func(f state.Found) bool {
		key, _, err := g.checkRow(f.Key, nil)
		has = err == nil && !bytes.Equal(key, f.Key)
		return !has
	})
	return has, err
}
