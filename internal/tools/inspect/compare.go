package inspect

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/retention"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/tools/diff"
)

// In the keys of a comparison, one of these follows the name. The first two only tell judge about
// the entries that come next, so it needs no memory for each key.
const (
	tagLater     = iota // the changelog has a record after the checkpoint
	tagPartition        // and its number: a partition of a global table has a record
	tagEntry
	tagVersion // and its start: a version that has ended
)

// comparison compares one store of a checkpoint with its changelog, whose ranges end at the
// checkpoint. Values begin with the entry's time.
type comparison struct {
	*reader
	sides      *diff.Logs
	report     *diff.Report
	partition  int32
	key, value []byte // scratch

	name       []byte // that judge has seen last
	isLater    bool
	partitions int
}

func (x *comparison) tagged(name []byte, tag byte) []byte {
	x.key = append(appendName(x.key[:0], name), tag)
	return x.key
}

func (x *comparison) put(to *diff.Log, e entry) error {
	key := x.tagged(e.name, tagEntry)
	if e.until != forever {
		key, e.at = appendTime(x.tagged(e.name, tagVersion), e.at), e.until
	}
	if e.value == nil {
		return to.Put(key, nil)
	}
	x.value = append(appendTime(x.value[:0], e.at), e.value...)
	return to.Put(key, x.value)
}

func (x *comparison) addChangelog(ctx context.Context) error {
	want := &x.sides.Want
	for _, span := range x.ranges {
		err := x.read(ctx, span, func(e entry) (err error) {
			if len(x.ranges) > 1 {
				err = want.Put(appendTime(x.tagged(e.name, tagPartition), int64(span.Partition)), []byte{})
			}
			return cmp.Or(err, x.put(want, e))
		})
		if err != nil {
			return err
		}
		// Any record up to now may have made compaction remove one of those.
		now, err := x.logs.Ranges(ctx, cluster.Stable, span.Topic)
		if err != nil {
			return err
		}
		if int(span.Partition) >= len(now) {
			return doubt("its changelog was created anew")
		}
		isEmpty := span.From >= span.End
		span.From, span.End = max(span.From, span.End), now[span.Partition].End
		err = x.read(ctx, span, func(e entry) error {
			if isEmpty {
				return doubt("all records of the changelog are newer than its checkpoint; let the instance run for a while")
			}
			return want.Put(x.tagged(e.name, tagLater), []byte{})
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (x *comparison) addLocal(ctx context.Context, disk state.SegmentedBackend, slot uint16) error {
	var failed error
	add := func(e entry) bool {
		failed = cmp.Or(failed, ctx.Err(), x.put(&x.sides.Got, e))
		return failed == nil
	}
	visit := func(name, row []byte) bool { return add(entryOf(x.Decl, name, row)) }
	err := disk.Scan(slot, nil, nil, false, visit)
	for _, n := range disk.Segments(slot) {
		err = cmp.Or(err, disk.ScanSegment(state.Segment{Slot: slot, Number: n}, nil, nil, false, visit))
	}
	if x.Decl.Segmented || x.Decl.Layout.Form == state.ByVersion { // see segment.Clock, and history in package store
		err = cmp.Or(err, disk.Scan(slot+1, []byte("h"), []byte("p"), false, func(name, row []byte) bool {
			if name[0] == 'o' && len(row) >= 8 {
				x.observed = max(x.observed, timeIn(row))
			} else if _, n := binary.Uvarint(name[1:]); n > 0 && len(name) >= 9+n && len(row) > 8 && row[8] != 0 {
				return add(entry{name[1+n : len(name)-8], row[9:], timeIn(name[len(name)-8:]), timeIn(row)})
			}
			return true
		}))
	}
	return cmp.Or(err, failed)
}

func (x *comparison) judge(key, want, got []byte) (diff.Verdict, error) {
	name, tag := cutName(key)
	if !bytes.Equal(name, x.name) {
		x.name, x.isLater, x.partitions = append(x.name[:0], name...), false, 0
	}
	switch {
	case tag[0] == tagLater:
		const note = "the changelog goes on after the checkpoint; later changes were not compared"
		if x.isLater = true; !slices.Contains(x.report.Notes, note) {
			x.report.Notes = append(x.report.Notes, note)
		}
	case tag[0] == tagPartition:
		x.partitions++
	case x.hasExpired(name):
	case tag[0] == tagVersion && (want == nil || timeIn(tag[1:]) < x.horizon()): // compacted, or pruned
	case want != nil && got != nil && x.isSame(want, got):
		return diff.Equal, nil
	default:
		if why := x.excuse(want); why != "" {
			x.report.Doubt("%s", why)
			return diff.CannotTell, nil
		}
		return diff.Different, nil
	}
	return diff.Ignored, nil
}

// isSame compares values whose bytes differ. The rows of a user's topic may be encoded anew, and a
// record without a time gets that of its sending.
func (x *comparison) isSame(want, got []byte) bool {
	if x.Decl.Source == "" {
		return timeIn(got) < 0 && bytes.Equal(want[8:], got[8:])
	}
	a, _ := x.Value.JSON(want[8:]) // raw after an error
	b, _ := x.Value.JSON(got[8:])
	return diff.EqualJSON(a, b, 0)
}

// excuse returns why the difference of the present key proves nothing; empty if it does.
func (x *comparison) excuse(want []byte) string {
	if x.isLater {
		return "some keys were written again after the checkpoint, so compaction may have removed their values of then; " +
			"a start replaces them; run this again after the next checkpoint"
	}
	if x.partitions > 1 {
		return "some keys are in several partitions of " + x.Changelog + ", whose records have no order"
	}
	for _, span := range x.ranges {
		if want == nil && span.From > 0 && !retention.Expires(x.Decl) {
			return fmt.Sprintf("%v has lost its records before offset %d; keep the local store, which may be the last copy",
				span, span.From)
		}
	}
	return ""
}

func (x *comparison) row(key, want, got []byte) diff.Row {
	name, tag := cutName(key)
	r, _ := x.Row(name, nil, 0) // what cannot be decoded is raw
	row := diff.Row{Key: r.Key, Start: r.Start, End: r.End}
	if x.global == nil {
		row.Partition = new(x.partition)
	}
	if tag[0] == tagVersion {
		row.Start = text.Time(timeIn(tag[1:]))
	}
	if want != nil {
		row.Want, _ = x.Value.JSON(want[8:])
	}
	if got != nil {
		row.Got, _ = x.Value.JSON(got[8:])
	}
	if bytes.Equal(row.Want, row.Got) {
		if row.Note = "the bytes differ"; timeIn(want) != timeIn(got) {
			row.Note = fmt.Sprintf("the times differ: %d and %d ms", timeIn(want), timeIn(got))
		}
	}
	return row
}
