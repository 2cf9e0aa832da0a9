package backfill

import (
	"context"
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/tools/backfilled"
)

// A correction does not say which of several events with its key and time it replaces. So after a
// wrong one, a topic that has all right events still needs them again. A surplus event of the
// application looks the same, but replaces nothing. The notes of backfills tell the two apart.

// corrections has the offsets that backfills have written to outputs of events, by logName.
type corrections map[string][]backfilled.Range

// logName is the key of a partition in backfilled.Note.Corrections.
func (p *Plan) logName(topic string, partition int32) string {
	return fmt.Sprintf("%s/%s/%d", topic, p.c.Topics.HexID(topic), partition)
}

// readCorrections takes all notes. That of a failed attempt has only offsets of aborted records.
func (p *Plan) readCorrections(ctx context.Context) (corrections, error) {
	notes, err := backfilled.Read(ctx, p.c.Cluster)
	all := make(corrections)
	for _, note := range notes {
		for log, r := range note.Corrections {
			all[log] = append(all[log], r)
		}
	}
	return all, err
}

// sentEvents returns the offsets that the flushed transaction has written to outputs of events.
func (x *execution) sentEvents(ctx context.Context) (map[string]backfilled.Range, error) {
	var topics []string
	for i, out := range x.outputs {
		if out.Sent > 0 && x.ledger.kinds[len(x.scope.stores)+i] == events {
			topics = append(topics, out.Name)
		}
	}
	ranges, err := x.c.Ranges(ctx, cluster.Written, topics...)
	sent := make(map[string]backfilled.Range)
	for _, r := range ranges {
		from := x.ledger.next[local.Partition{Topic: r.Topic, Number: r.Partition}]
		if from < r.End {
			sent[x.logName(r.Topic, r.Partition)] = backfilled.Range{From: from, End: r.End}
		}
	}
	return sent, err
}

// hasWrongCorrection reports whether a backfill has sent an event of a group that is not wanted,
// and the wanted ones have not been sent again since.
func (l *ledger) hasWrongCorrection(topic string, want, got []row) bool {
	if len(l.corrections) == 0 {
		return false
	}
	unmatched := make(map[string]int)
	for _, r := range want {
		unmatched[string(r.Value)]++
	}
	for _, r := range got {
		unmatched[string(r.Value)]--
		hasOffset := func(sent backfilled.Range) bool { return sent.From <= r.Offset && r.Offset < sent.End }
		isSurplus := unmatched[string(r.Value)] < 0
		if isSurplus && slices.ContainsFunc(l.corrections[l.p.logName(topic, r.partition)], hasOffset) {
			return !endsWith(got, want)
		}
	}
	return false
}

// endsWith reports whether the last rows of each partition are the wanted ones, in their order.
func endsWith(got, want []row) bool {
	earlier := make(map[int32][]row)
	for _, r := range got {
		earlier[r.partition] = append(earlier[r.partition], r)
	}
	for _, r := range slices.Backward(want) {
		rows := earlier[r.partition]
		if len(rows) == 0 || !sameValue(r, rows[len(rows)-1]) {
			return false
		}
		earlier[r.partition] = rows[:len(rows)-1]
	}
	return true
}
