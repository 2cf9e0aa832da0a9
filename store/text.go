package store

import (
	"context"
	"fmt"
	"iter"
	"math"
	"net/url"
	"strconv"
	"time"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/spelling"
)

// A reader also takes queries as the parameters of a URL, which kolk.App.Handler lists. The entries
// can be written as JSON.

var (
	_ state.Texts = (*keyValueReader[string, int])(nil)
	_ state.Texts = (*windowReader[string, int])(nil)
	_ state.Texts = (*versionedReader[string, int])(nil)
)

// textEntry is an entry for people.
type textEntry struct {
	Key   any        `json:"key"`
	Start *time.Time `json:"start,omitzero"` // of a window or session
	End   *time.Time `json:"end,omitzero"`
	Value any        `json:"value"`
	Time  *time.Time `json:"time,omitzero"` // of the last write
	From  *time.Time `json:"from,omitzero"` // the value is valid from then on
	To    *time.Time `json:"to,omitzero"`
}

// utc returns a time to show; nil for the zero time.
func utc(t time.Time) *time.Time {
	if t.IsZero() {
		return nil
	}
	t = t.UTC()
	return &t
}

// keyValueText answers "key" with one entry, and "from", "to" or "prefix" with a range.
func (r *reader) keyValueText(ctx context.Context, q url.Values) (iter.Seq2[any, error], bool, error) {
	keys := spelling.KeysOf(r.key.serde)
	entry := func(e result) any {
		return textEntry{Key: keys.JSON(e.key), Value: e.value, Time: utc(time.UnixMilli(e.at))}
	}
	if q.Has("key") {
		key, err := r.keyIn(q, "key")
		return iterate(r.single(ctx, key, 0), entry), true, err
	}
	if q.Has("prefix") {
		return iterate(r.prefix(ctx, []byte(q.Get("prefix"))), entry), false, nil
	}
	return iterate(func(visit func(result) error) error {
		from, err := r.keyIn(q, "from")
		if err != nil {
			return err
		}
		to, err := r.keyIn(q, "to")
		if err != nil {
			return err
		}
		return r.between(ctx, from, to)(visit)
	}, entry), false, nil
}

// windowText answers with the windows or sessions between the times "from" and "to": those of
// "key", or of all keys.
func (r *reader) windowText(ctx context.Context, q url.Values) (iter.Seq2[any, error], bool, error) {
	from, err := timeIn(q, "from", 0)
	if err != nil {
		return nil, false, err
	}
	to, err := timeIn(q, "to", math.MaxInt64)
	if err != nil {
		return nil, false, err
	}
	key, err := r.keyIn(q, "key")
	keys := spelling.KeysOf(r.key.serde)
	return iterate(r.during(ctx, key, from, to), func(e result) any {
		return textEntry{Key: keys.JSON(e.key), Start: utc(time.UnixMilli(e.lo)), End: utc(time.UnixMilli(e.hi)),
			Value: e.value, Time: utc(time.UnixMilli(e.at))}
	}), false, err
}

// versionedText answers "key" with the newest value, or with that of the time "at". Without both,
// it answers with the newest values of all keys.
func (r *reader) versionedText(ctx context.Context, q url.Values) (iter.Seq2[any, error], bool, error) {
	at, err := timeIn(q, "at", math.MaxInt64)
	if err != nil {
		return nil, false, err
	}
	keys := spelling.KeysOf(r.key.serde)
	entry := func(e result) any {
		from, to := e.validity()
		return textEntry{Key: keys.JSON(e.key), Value: e.value, From: utc(from), To: utc(to)}
	}
	if !q.Has("key") && !q.Has("at") {
		return iterate(r.prefix(ctx, nil), entry), false, nil
	}
	if !q.Has("key") {
		return nil, false, fmt.Errorf("%w: give a key: only the newest values can be listed", state.ErrQuestion)
	}
	key, err := r.keyIn(q, "key")
	return iterate(r.single(ctx, key, at.UnixMilli()), entry), true, err
}

// single returns one entry, or none.
func (r *reader) single(ctx context.Context, key any, at int64) results {
	return func(visit func(result) error) error {
		e, ok, err := r.one(ctx, key, at, 0)
		if !ok {
			return err
		}
		return visit(e)
	}
}

// keyIn reads a key from a parameter; nil if the parameter is missing. A string is written as it
// is, and other types as JSON.
func (r *reader) keyIn(q url.Values, name string) (any, error) {
	if !q.Has(name) {
		return nil, nil
	}
	key, err := spelling.KeysOf(r.key.serde).Parse(q.Get(name), r.key.typ)
	if err != nil {
		return nil, fmt.Errorf("%w: %s: %w", state.ErrQuestion, name, err)
	}
	return key, nil
}

// timeIn reads a time from a parameter: as RFC 3339 or in ms since 1970.
func timeIn(q url.Values, name string, missing int64) (time.Time, error) {
	text := q.Get(name)
	if text == "" {
		return time.UnixMilli(missing), nil
	}
	if ms, err := strconv.ParseInt(text, 10, 64); err == nil {
		return time.UnixMilli(ms), nil
	}
	t, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return t, fmt.Errorf("%w: %s: write a time as 2026-01-31T12:00:00Z, or in ms since 1970", state.ErrQuestion, name)
	}
	return t, nil
}
