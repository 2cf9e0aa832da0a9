package dualrun

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/state/extsort"
	"github.com/kolkstreams/kolk/internal/tools/diff"
	"github.com/kolkstreams/kolk/internal/tools/reconcile"
)

// parts returns the parts of a row of output.put. They are nil for an absent one.
func parts(row []byte) (key, value jsontext.Value) {
	if row != nil {
		key, value, _ = bytes.Cut(slices.Clone(row[8:]), []byte{0})
	}
	return key, value
}

func timeIn(row []byte) int64 { return int64(binary.BigEndian.Uint64(row)) }

// isDelete reports whether a row takes its key out of a table.
func (x *output) isDelete(row []byte) bool {
	_, value := parts(row)
	return !x.shape.HasEvents && string(value) == "null"
}

// regroup counts the rows that are equal. It pairs the others anew, by their ids. A row without
// an id is left out.
func (x *output) regroup(ctx context.Context, idOf func(place, row []byte, isAlone bool) []byte) error {
	if err := errors.Join(x.number(0), x.number(1)); err != nil {
		return err
	}
	for side, s := range []*extsort.Sorter{&x.streams[0], &x.streams[1]} {
		if err := s.Discard(); err != nil {
			return err
		}
		x.streams[side] = extsort.Sorter{Dir: s.Dir + "+", Memory: s.Memory}
	}
	err := x.logs.Compare(ctx, &x.report, diff.Options{Judge: func(place, want, got []byte) (_ diff.Verdict, err error) {
		if want != nil && got != nil && bytes.Equal(want[8:], got[8:]) {
			return diff.Equal, nil
		}
		for side, row := range [][]byte{want, got} {
			if row == nil {
				continue
			}
			if id := idOf(place, row, want == nil || got == nil); id != nil {
				err = errors.Join(err, x.addEvent(side, id, row))
			}
		}
		return diff.Ignored, err
	}})
	if err != nil {
		return err
	}
	logs, err := diff.New(x.dir, x.memory)
	if err == nil {
		err, x.logs = x.logs.Close(), logs
	}
	return err
}

// pairUp brings the rows together that stand for the same result: the events of a key and a time,
// and the values in the slots of a key.
func (x *output) pairUp(ctx context.Context, mayRepeat bool) error {
	plain := func(row []byte) []byte {
		key, _ := parts(row)
		r := x.shape.Plain(key)
		if x.shape.HasEvents && r.Start.IsZero() {
			r.Start = text.Time(timeIn(row))
		}
		return fmt.Appendf(nil, "%s %d %d", []byte(r.Key), r.Start.UnixMilli(), r.End.UnixMilli())
	}
	if x.shape.HasSlots {
		if err := x.regroup(ctx, func(_, row []byte, isAlone bool) []byte {
			if isAlone && x.hasPast {
				x.report.Doubt("the versions have written other slots of a key, so they may have kept other values " +
					"from before the start; start a dual run with --from earliest, or reconcile the store")
			}
			if _, value := parts(row); !x.isDelete(row) {
				return append(plain(row), value...)
			}
			return nil
		}); err != nil {
			return err
		}
	} else if !x.shape.HasEvents {
		return nil
	}
	return x.regroup(ctx, func(place, row []byte, _ bool) []byte {
		if isCopy := binary.BigEndian.Uint64(place[len(place)-8:]) > 0; isCopy && mayRepeat {
			x.report.Unknown++
			x.report.Doubt("one version has more copies of a record: under at-least-once, a crash repeats results")
			return nil
		}
		return plain(row)
	})
}

// compareLast looks for differences in the last values. Compaction does not explain those, and
// equal events in another order leave other rows in the topic.
func (x *output) compareLast(ctx context.Context, o CompareOptions, open gap,
	leeway func() (*reconcile.Leeway, error)) error {
	last := x.last
	if last == nil || x.report.Verdict() == diff.Different {
		return nil
	}
	last.hasPast, last.hasRepeats, last.lost = x.hasPast, x.hasRepeats, x.lost
	err := last.compare(ctx, o, open, leeway)
	if last.report.Verdict() > x.report.Verdict() {
		x.report = last.report
	}
	return err
}

// excuse is Leeway.Excuse, which also allows for updates that one version may have skipped.
func (x *output) excuse(l *reconcile.Leeway, r diff.Row, isLoneDelete bool) string {
	plain := x.shape.Plain(r.Key)
	plain.Want, plain.Got = r.Want, r.Got
	why := l.Excuse(x.names[0], plain)
	switch {
	case why != "" || !l.MaySkipUpdates(x.names[0]):
	case isLoneDelete:
		why = "only one version has deleted a key, which the other may never have had"
	case x.hasUpdates:
		why = "timing or compaction decides which updates of the table are sent; without --stream, only its rows count"
	}
	return why
}

func (x *output) compare(ctx context.Context, o CompareOptions, open gap,
	leeway func() (*reconcile.Leeway, error)) error {
	if err := x.pairUp(ctx, o.Env.KeepsAborted); err != nil {
		return err
	}
	if err := errors.Join(x.number(0), x.number(1)); err != nil {
		return err
	}
	isInGap := func(row []byte) bool { return row != nil && timeIn(row) >= open.oldest }
	rowOf := func(_, want, got []byte) (r diff.Row) {
		if r.Key, r.Want = parts(want); got != nil {
			r.Key, r.Got = parts(got)
		}
		return r
	}
	var earlier int
	var hint string
	isStream := slices.Contains(o.Streams, x.names[0]) // which excludes --table
	if x.last != nil && !isStream {
		hint = reconcile.TableHint(x.names[0])
	}
	err := x.logs.Compare(ctx, &x.report, diff.Options{Show: o.Show, Row: rowOf,
		Judge: func(_, want, got []byte) (diff.Verdict, error) {
			r, isLoneDelete := rowOf(nil, want, got), want == nil && x.isDelete(got) || got == nil && x.isDelete(want)
			switch {
			case got == nil && !x.hasStart:
				earlier++
				return diff.Ignored, nil
			case want != nil && got != nil && diff.EqualJSON(r.Want, r.Got, o.Tolerance):
				return diff.Equal, nil
			case isLoneDelete && x.hasStart && !x.hasPast && x.lost == "": // neither has the row
				return diff.Ignored, nil
			case isInGap(want) || isInGap(got):
				x.report.Doubt("some results are not sent yet: %s; if they were just due, compare again", open.why)
				return diff.CannotTell, nil
			case x.lost != "" && (want == nil || got == nil):
				return diff.CannotTell, nil
			case x.hasRepeats && got == nil:
				x.report.Doubt("%s", reconcile.Repeated)
				return diff.CannotTell, nil
			case x.isThinned && (want == nil || got == nil):
				x.report.Doubt("compaction may have removed records of %s or its copy%s", x.names[0], hint)
				return diff.CannotTell, nil
			case slices.Contains(o.SharedOutputs, x.names[0]) && (got == nil || want != nil && !x.shape.HasEvents):
				x.report.Doubt("%s", reconcile.Shared)
				return diff.CannotTell, nil
			}
			l, err := leeway()
			if err != nil {
				return diff.CannotTell, fmt.Errorf("find out which results depend on timing: %w", err)
			}
			why := x.excuse(l, r, isLoneDelete)
			if isStream {
				why = strings.TrimSuffix(why, reconcile.TableHint(x.names[0]))
			}
			if why == "" {
				return diff.Different, nil
			}
			x.report.Doubt("%s", why)
			return diff.CannotTell, nil
		}})
	if earlier > 0 {
		x.report.Doubt("only the real topic has %d keys, which may be from before the start", earlier)
	}
	if x.lost != "" {
		x.report.Doubt("%s", x.lost)
	}
	return err
}
