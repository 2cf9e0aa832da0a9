package upgrade

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/codec/shape"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
)

// meta.FormatHash ends each field at its first space, so "json" and "json schema" have one hash.
// Releases compare that hash, so it must stay. Shapes and checkpoints have the whole text. Another
// text alone is no reason to refuse, because a serde may only have another name: the rows decide.
//
// A row fits if its value decodes, and its key encodes to the same bytes again. The start is
// refused only if no sampled row fits. Stores with an operator's own layout, such as InOrder,
// Sequence and the values of Suppress, get only a notice. The change goes unnoticed with
// SourceIsChangelog, and for the keys of a store that a restore converts.
//
// The shapes have the former text only if both builds give the store a JSON type, or a serde name
// with a space. Otherwise only the checkpoint has it, which plan and topologytest do not read.
// If neither has it, a new name goes unnoticed in any store, and so can another window size or
// pattern. To return to the former window size after that, stop all instances, and delete the
// topic of the shapes and the state directories.

const sampleSize = 500 // offsets

// CompareMeaning is CompareFormat for rows that decode, but mean something else now. One such row
// gives a wrong result, so after a change of windows or steps it may read the whole partition.
//
// For a Sequence, a change affects a partial match if the match has taken or waits for a changed
// step, or if it would time out earlier. Renaming a step is harmless. A longer Within does not
// apply to the records that a partial match has already passed over. So if such a change is
// accepted in a rolling deploy, each build may write matches that the other refuses.
func CompareMeaning(ctx context.Context, d *state.Decl, log ShapeLog, onDisk string) error {
	recorded := recordedFormat(d, log.Shapes())
	was := cmp.Or(recorded, onDisk)
	var check func(value []byte) error
	if hasOtherWindows(was, d) {
		check = func([]byte) error { return errors.New("its windows differ") }
	} else if isHidden(was, d) && d.Misreads != nil {
		check = d.Misreads(was)
	}
	if check == nil || d.Source != "" {
		return nil
	}
	cause, err := findMisread(ctx, log, sampleSize, check)
	if cause == nil && err == nil {
		cause, err = findMisread(ctx, log, math.MaxInt64, check)
	}
	if cause == nil {
		return err
	}
	problem := fmt.Sprintf("its format was %q and is %q: %v", was, meta.StoreFormat(d), cause)
	if recorded == "" {
		problem = "according to this state directory, " + problem
	}
	return misreadError(d, problem)
}

func misreadError(d *state.Decl, cause string) error {
	return &Refusal{Err: ErrIncompatible, Subject: StoreSubject(d), Cause: cause,
		Step: "roll back to the build that wrote the rows",
		Page: "docs/changing.md#a-changed-format"}
}

// findMisread returns what check says against a present row within the last offsets of a log.
func findMisread(ctx context.Context, log ShapeLog, offsets int64, check func([]byte) error) (cause, err error) {
	causes := make(map[string]error)
	err = log.Newest(ctx, offsets, func(key, value []byte) {
		if delete(causes, string(key)); value == nil {
			return
		}
		if cause := check(value); cause != nil {
			causes[string(key)] = cause
		}
	})
	if err != nil || len(causes) == 0 {
		return nil, err
	}
	return causes[slices.Min(slices.Collect(maps.Keys(causes)))], nil
}

// CompareFormat checks a partition of a store for a change of format that the hash does not show.
// onDisk is the format in the local checkpoint, or empty. Call it before OpenShapes.
func CompareFormat(ctx context.Context, app string, d *state.Decl, log ShapeLog,
	onDisk string) (*notice.Notice, error) {
	was, now := recordedFormat(d, log.Shapes()), meta.StoreFormat(d)
	if was == "" {
		was = onDisk
	}
	if isUnknown := was == "" && graph.HasShape(d); d.Source != "" || !isUnknown && !isHidden(was, d) {
		return nil, nil
	}
	rows := make(map[string][]byte)
	err := log.Newest(ctx, sampleSize, func(key, value []byte) {
		if rows[string(key)] = bytes.Clone(value); value == nil {
			delete(rows, string(key))
		}
	})
	if err != nil {
		return nil, err
	}
	misfits, cause, err := countMisfits(ctx, app, d, rows)
	if err != nil {
		return nil, fmt.Errorf("store %q: decode its newest rows: %w", d.Name, err)
	}
	problem := fmt.Sprintf("its format was %q and is %q", was, now)
	if was == "" {
		problem = fmt.Sprintf("its format was not recorded and is %q", now)
	}
	if misfits > 0 {
		problem += fmt.Sprintf(", and %d of its %d newest rows do not fit: %v", misfits, len(rows), cause)
	} else if end, err := log.End(ctx); was == "" || end == 0 || err != nil {
		return nil, err
	}
	if was != "" && misfits > 0 && misfits == len(rows) {
		return nil, misreadError(d, problem)
	}
	return &notice.Notice{Kind: notice.ChangedFormat, Store: d.Name, Subject: "format of store " + d.Name,
		Problem: problem,
		Remedy: "roll back at once, unless the serdes still read the old values and write the same keys " +
			"(docs/changing.md#serde-names)"}, nil
}

// recordedFormat returns the format in some shapes, or nothing. If they disagree, a task has ended
// while it recorded them, and the result is not the store's own.
func recordedFormat(d *state.Decl, stored []Shape) (was string) {
	for _, s := range stored {
		if s.Format != "" && graph.HasShape(d) {
			if was = s.Format; was != meta.StoreFormat(d) {
				break
			}
		}
	}
	return was
}

// isHidden reports whether a store has another format with the same hash.
func isHidden(was string, d *state.Decl) bool {
	now := meta.StoreFormat(d)
	return was != now && meta.FormatHash(was) == meta.FormatHash(now)
}

// hasOtherWindows compares what follows the serde's name in "windowed(json schema,1h0m0s)". Rows do
// not show the size of their windows.
func hasOtherWindows(was string, d *state.Decl) bool {
	if !isHidden(was, d) || !strings.Contains(d.Key, "windowed(") {
		return false
	}
	key := d.KeySerdes[0]
	for w, ok := key.(shape.Wrapper); ok; w, ok = key.(shape.Wrapper) {
		key = w.WrappedSerde()
	}
	_, windows, _ := strings.Cut(d.Key, "("+serde.Name(key))
	return !strings.Contains(was, windows+" value=")
}

// countMisfits counts the rows that a store would not find or could not decode.
func countMisfits(ctx context.Context, app string, d *state.Decl, rows map[string][]byte) (n int, cause, err error) {
	if len(rows) == 0 {
		return 0, nil, nil
	}
	store := text.New(ctx, &graph.Graph{Subs: []*graph.Sub{{Stores: []*state.Decl{d}}}}, app).Stores()[0]
	// A store works with a serde that cannot decode its own keys, such as one that hashes them.
	zero, err := store.Key.Encode(reflect.Zero(store.Key.Type()).Interface())
	isOneWay := err == nil && checkKey(store.Key, zero) != nil
	for _, name := range slices.Sorted(maps.Keys(rows)) {
		if d.IsAuxiliary([]byte(name)) {
			continue
		}
		_, err := store.Value.Decode(rows[name])
		if key, _, _, _ := d.Split([]byte(name)); err == nil && !isOneWay {
			err = checkKey(store.Key, key)
		}
		if current.IsOutage(err) {
			return 0, nil, err
		}
		if _, isUnbound := errors.AsType[*state.Unbound](err); err != nil && !isUnbound { // the start reports that
			n, cause = n+1, err
		}
	}
	return n, cause, nil
}

// checkKey returns an error if a serde would not write a stored key like this.
func checkKey(c *text.Codec, stored []byte) error {
	key, err := c.Decode(stored)
	if key == nil || reflect.ValueOf(key).IsZero() { // Decode may be a stub
		return err
	}
	if now, err := c.Encode(key); err == nil && !bytes.Equal(now, stored) { // it fails until its schema is registered
		return errors.New("the key has other bytes now")
	}
	return nil
}
