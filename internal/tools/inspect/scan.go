package inspect

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/state"
)

// Row is an entry as the HTTP API has it.
type Row struct {
	text.Row
	From time.Time `json:"from,omitzero"` // of a version
	To   time.Time `json:"to,omitzero"`
}

// selection is the parameters of the HTTP API, encoded.
type selection struct {
	key, prefix, first, last []byte // nil if not given
	from, to, at             int64
	hasHistory               bool // all versions that are kept, whatever else is selected
}

// parameters returns what a form of store takes. isTime says that all but "key" are times.
func parameters(form state.Form) (names []string, isTime bool) {
	switch form {
	case state.ByWindow, state.BySession:
		return []string{"key", "from", "to"}, true
	case state.ByVersion:
		return []string{"key", "at"}, true
	case state.ByElement:
		return []string{"key"}, false
	}
	return []string{"key", "from", "to", "prefix"}, false
}

// times checks that a kind of store takes the parameters, and returns those that are times.
func times(kind string, form state.Form, q url.Values) (map[string]int64, error) {
	known, isTime := parameters(form)
	all := map[string]int64{"from": 0, "to": forever, "at": forever}
	for _, name := range slices.Sorted(maps.Keys(q)) {
		if name == "key" {
			continue
		}
		if !slices.Contains(known, name) || !isTime && q.Has("key") {
			return nil, fmt.Errorf("%w: --%s selects nothing here in a %s store; leave it out", state.ErrQuestion, name, kind)
		}
		if isTime {
			t, err := text.ParseTime(q.Get(name))
			if err != nil {
				return nil, fmt.Errorf("%w: --%s: %w", state.ErrQuestion, name, err)
			}
			all[name] = t.UnixMilli()
		}
	}
	return all, nil
}

func selectionOf(s *text.Store, q url.Values) (x selection, err error) {
	t, err := times(s.Decl.Kind, s.Decl.Layout.Form, q)
	if err != nil {
		return x, err
	}
	x = selection{prefix: []byte(q.Get("prefix")), from: t["from"], to: t["to"], at: t["at"]}
	for name, key := range map[string]*[]byte{"key": &x.key, "from": &x.first, "to": &x.last} {
		if q.Has(name) && (name == "key" || !s.IsWindowed()) {
			if *key, err = s.Key.ParseText(q.Get(name)); err != nil {
				return x, fmt.Errorf("%w: %w", state.ErrQuestion, err)
			} else if *key == nil {
				return x, fmt.Errorf("%w: a store has no null keys", state.ErrQuestion)
			}
		}
	}
	return x, nil
}

func (x *selection) has(r *reader, e entry) bool {
	if r.Decl.IsAuxiliary(e.name) {
		return false
	}
	key, start, _, _ := r.Decl.Split(e.name)
	place := r.place(e.name)
	if x.key == nil { // the sessions of one key need only overlap the times
		start = place
	}
	return (x.key == nil || bytes.Equal(key, x.key)) && bytes.HasPrefix(key, x.prefix) &&
		bytes.Compare(key, x.first) >= 0 && (x.last == nil || bytes.Compare(key, x.last) <= 0) &&
		place >= x.from && start <= x.to && e.at <= x.at && (e.until == forever || x.at < e.until && x.at >= r.horizon())
}

// Scan visits the entries that an instance would return for the parameters q of the HTTP API. What
// the serdes cannot decode is raw.
func (c *Changelogs) Scan(ctx context.Context, s *text.Store, q url.Values, visit func(Row, error) error) error {
	x, err := selectionOf(s, q)
	if err != nil {
		return err
	}
	return c.scan(ctx, s, x, func(_ int32, e entry) error {
		decoded, err := s.Row(e.name, e.value, e.at)
		row := Row{Row: decoded}
		if s.Decl.Layout.Form == state.ByVersion {
			row.From, row.Time = row.Time, time.Time{}
		}
		if e.until != forever {
			row.To = text.Time(e.until)
		}
		return visit(row, err)
	})
}

func (c *Changelogs) tasksOf(s *text.Store) int32 {
	if sub := c.subOf(s); sub != nil {
		return max(1, c.Topics.Tasks(sub)) // so that a missing topic is an error
	}
	return 1
}

func (c *Changelogs) scan(ctx context.Context, s *text.Store, x selection, visit func(int32, entry) error) (err error) {
	for p := int32(0); err == nil && p < c.tasksOf(s); p++ {
		var r *reader
		if r, err = c.open(ctx, s, p); err == nil {
			err = r.scan(ctx, &x, func(e entry) error { return visit(p, e) })
		}
	}
	return err
}

func (r *reader) scan(ctx context.Context, x *selection, visit func(entry) error) error {
	rows, err := r.logs.sorter()
	if err != nil {
		return err
	}
	defer rows.Discard()
	var row []byte
	for _, span := range r.ranges {
		if r.task != nil && r.Decl.Source != "" { // the rest is input yet to come
			span.End = min(span.End, r.committed[r.task.Readers().SourceOf(r.slot)].Next)
		}
		err := r.read(ctx, span, func(e entry) error {
			switch {
			case x.hasHistory && e.until != forever && e.until > r.horizon() && e.value != nil:
				return visit(e)
			case !x.has(r, e):
				return nil
			case e.value == nil:
				return rows.Add(nil, e.name, nil)
			}
			row = append(appendTime(appendTime(row[:0], e.at), e.until), e.value...)
			return rows.Add(nil, e.name, row)
		})
		if err != nil {
			return err
		}
	}
	return rows.Each(func(name, row []byte) error {
		if row == nil || r.hasExpired(name) || r.Decl.TTL > 0 && timeIn(row) <= r.task.Clocks().CommittedTime()-r.Decl.TTL {
			return nil
		}
		return cmp.Or(ctx.Err(), visit(entry{name, row[16:], timeIn(row), timeIn(row[8:])}))
	})
}
