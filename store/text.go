package store

import (
	"context"
	"encoding/json/v2"
	"fmt"
	"iter"
	"math"
	"net/url"
	"reflect"
	"strconv"
	"time"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/window"
)

// A reader also answers questions of people: the parameters of a URL. The entries can be written as
// JSON. See docs/queries.md for the parameters.

var (
	_ state.Texts = keyValueReader[string, int]{}
	_ state.Texts = windowReader[string, int]{}
	_ state.Texts = versionedReader[string, int]{}
)

// textEntry is an entry for people.
type textEntry[K comparable, V any] struct {
	Key   K          `json:"key"`
	Start *time.Time `json:"start,omitzero"` // of a window or session
	End   *time.Time `json:"end,omitzero"`
	Value V          `json:"value"`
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

// Text answers "key" with one entry, and "from", "to" or "prefix" with a range.
func (r keyValueReader[K, V]) Text(ctx context.Context, q url.Values) (iter.Seq2[any, error], bool, error) {
	entry := func(e Entry[K, V]) any { return textEntry[K, V]{Key: e.Key, Value: e.Value, Time: utc(e.Time)} }
	if q.Has("key") {
		key, err := keyOf[K](q, "key")
		return single(func() (any, bool, error) {
			e, ok, err := r.Entry(ctx, key)
			return entry(e), ok, err
		}), true, err
	}
	if q.Has("prefix") {
		return entries(r.Prefix(ctx, []byte(q.Get("prefix"))), entry), false, nil
	}
	return entries(iterate(func(visit func(Entry[K, V]) error) error {
		from, to, err := r.bounds(ctx, q)
		if err != nil {
			return err
		}
		return r.between(ctx, from, to, visit)
	}), entry), false, nil
}

// bounds returns the encoded bounds of a range. Each may be missing.
func (r keyValueReader[K, V]) bounds(ctx context.Context, q url.Values) (from, to []byte, err error) {
	c, err := r.bind(ctx)
	if err != nil {
		return nil, nil, err
	}
	for name, b := range map[string]*[]byte{"from": &from, "to": &to} {
		if !q.Has(name) {
			continue
		}
		key, err := keyOf[K](q, name)
		if err != nil {
			return nil, nil, err
		}
		if *b, err = c.key.Encode(nil, key); err != nil {
			return nil, nil, fmt.Errorf("%w: %s: %w", state.ErrQuestion, name, err)
		}
	}
	if to != nil {
		to = append(to, 0)
	}
	return from, to, nil
}

// Text answers with the windows or sessions between the times "from" and "to": those of "key", or
// of all keys.
func (r windowReader[K, V]) Text(ctx context.Context, q url.Values) (iter.Seq2[any, error], bool, error) {
	from, err := timeIn(q, "from", 0)
	if err != nil {
		return nil, false, err
	}
	to, err := timeIn(q, "to", math.MaxInt64)
	if err != nil {
		return nil, false, err
	}
	entry := func(e Entry[window.Key[K], V]) any {
		return textEntry[K, V]{
			Key:   e.Key.Key,
			Start: utc(e.Key.Start()),
			End:   utc(e.Key.End()),
			Value: e.Value,
			Time:  utc(e.Time),
		}
	}
	if !q.Has("key") {
		return entries(r.All(ctx, from, to), entry), false, nil
	}
	key, err := keyOf[K](q, "key")
	return entries(r.Fetch(ctx, key, from, to), entry), false, err
}

// Text answers "key" with the newest value, or with that of the time "at". Without both, it
// answers with the newest values of all keys.
func (r versionedReader[K, V]) Text(ctx context.Context, q url.Values) (iter.Seq2[any, error], bool, error) {
	at, err := timeIn(q, "at", math.MaxInt64)
	if err != nil {
		return nil, false, err
	}
	if !q.Has("key") && !q.Has("at") {
		return iterate(func(visit func(any) error) error {
			return r.askAll(ctx, state.Question{Op: state.OpRange}, func(c *codec[K, V], f state.Found) (err error) {
				e := textEntry[K, V]{From: utc(time.UnixMilli(f.Lo))}
				if e.Key, err = c.key.Decode(f.Key); err == nil {
					e.Value, err = c.value.Decode(f.Value)
				}
				if err != nil {
					return fmt.Errorf("decode the entry of key %x: %w", f.Key, err)
				}
				return visit(e)
			})
		}), false, nil
	}
	if !q.Has("key") {
		return nil, false, fmt.Errorf("%w: give a key: only the newest values can be listed", state.ErrQuestion)
	}
	key, err := keyOf[K](q, "key")
	return single(func() (any, bool, error) {
		v, ok, err := r.AsOf(ctx, key, at)
		return textEntry[K, V]{Key: key, Value: v.Value, From: utc(v.From), To: utc(v.To)}, ok, err
	}), true, err
}

// single returns an iterator over one entry, or none.
func single(get func() (any, bool, error)) iter.Seq2[any, error] {
	return func(yield func(any, error) bool) {
		if e, ok, err := get(); ok || err != nil {
			yield(e, err)
		}
	}
}

func entries[E any](from iter.Seq2[E, error], entry func(E) any) iter.Seq2[any, error] {
	return func(yield func(any, error) bool) {
		for e, err := range from {
			if !yield(entry(e), err) {
				return
			}
		}
	}
}

// keyOf reads a key from a parameter. A string is written as it is, and other types as JSON.
func keyOf[K comparable](q url.Values, name string) (key K, err error) {
	text := q.Get(name)
	if v := reflect.ValueOf(&key).Elem(); v.Kind() == reflect.String {
		v.SetString(text)
		return key, nil
	}
	if err = json.Unmarshal([]byte(text), &key); err == nil {
		return key, nil
	}
	if json.Unmarshal([]byte(strconv.Quote(text)), &key) == nil {
		return key, nil // a type that is a string in JSON, such as a time
	}
	return key, fmt.Errorf("%w: %s: write a key of type %T as JSON: %w", state.ErrQuestion, name, key, err)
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
