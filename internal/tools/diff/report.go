package diff

import (
	"bytes"
	"encoding/json/jsontext"
	"fmt"
	"slices"
	"time"
)

// Verdict is the result of a comparison. Of two verdicts, the larger one counts.
type Verdict int

// The verdicts. Only a row can be Ignored: it is then not counted.
const (
	Ignored Verdict = iota - 1
	Equal
	CannotTell
	Different
)

// String returns the verdict in words.
func (v Verdict) String() string {
	return [...]string{"ignored", "equal", "cannot tell", "different"}[v+1]
}

// MarshalText returns the same words.
func (v Verdict) MarshalText() ([]byte, error) { return []byte(v.String()), nil }

// Report is the comparison of one store or topic.
type Report struct {
	Name string `json:"name"`
	// Want and Got name the two sides.
	Want      string   `json:"want"`
	Got       string   `json:"got"`
	Equal     int64    `json:"equal"`
	Missing   int64    `json:"missing"` // keys that only Want has
	Extra     int64    `json:"extra"`   // keys that only Got has
	Different int64    `json:"different"`
	Unknown   int64    `json:"unknown"` // keys whose difference proves nothing
	Rows      []Row    `json:"rows"`    // the first keys that are not equal; proven differences come first
	Doubts    []string `json:"doubts"`  // reasons for CannotTell
	Notes     []string `json:"notes"`
}

// Row is a key that is not equal.
type Row struct {
	Kind      string         `json:"kind"` // missing, extra, different or unknown
	Partition *int32         `json:"partition,omitzero"`
	Key       jsontext.Value `json:"key"`
	Element   jsontext.Value `json:"element,omitzero"` // of a map, a list or the timers of a key
	Start     time.Time      `json:"start,omitzero"`
	End       time.Time      `json:"end,omitzero"`
	Want      jsontext.Value `json:"want,omitzero"`
	Got       jsontext.Value `json:"got,omitzero"`
	Note      string         `json:"note,omitzero"`
}

const unknown = "unknown"

// Add counts a row that its caller has judged and decoded. show is as in Options.
func (r *Report) Add(row Row, v Verdict, show int) {
	_ = r.add(Options{Show: show, Judge: func(_, _, _ []byte) (Verdict, error) { return v, nil },
		Row: func(_, _, _ []byte) Row { return row }}, nil, row.Want, row.Got)
}

// add counts a row whose bytes differ.
func (r *Report) add(o Options, key, want, got []byte) (err error) {
	v := Different
	if o.Judge != nil {
		if v, err = o.Judge(key, want, got); err != nil || v == Ignored {
			return err
		}
	}
	kind, count, at := "different", &r.Different, min(len(r.Rows), int(r.differences()))
	switch {
	case v == Equal:
		r.Equal++
		return nil
	case v == CannotTell:
		kind, count, at = unknown, &r.Unknown, len(r.Rows)
	case got == nil:
		kind, count = "missing", &r.Missing
	case want == nil:
		kind, count = "extra", &r.Extra
	}
	*count++
	if o.Show >= 0 && at >= o.Show {
		return nil
	}
	row := o.Row(bytes.Clone(key), bytes.Clone(want), bytes.Clone(got))
	row.Kind = kind
	if at < len(r.Rows) { // an unknown row makes room
		r.Rows[at], row = row, r.Rows[at]
	}
	if len(r.Rows) != o.Show {
		r.Rows = append(r.Rows, row)
	}
	return nil
}

func (r *Report) differences() int64 { return r.Missing + r.Extra + r.Different }

// Doubt adds a reason why the sides cannot be called equal.
func (r *Report) Doubt(format string, args ...any) {
	if why := fmt.Sprintf(format, args...); !slices.Contains(r.Doubts, why) {
		r.Doubts = append(r.Doubts, why)
	}
}

// Distrust adds a reason why the differences so far prove nothing either.
func (r *Report) Distrust(reason string) {
	r.Doubt("%s", reason)
	r.Unknown += r.differences()
	r.Missing, r.Extra, r.Different = 0, 0, 0
	for i := range r.Rows {
		r.Rows[i].Kind = unknown
	}
}

// Verdict returns the result.
func (r *Report) Verdict() Verdict {
	switch {
	case r.differences() > 0:
		return Different
	case r.Unknown > 0 || len(r.Doubts) > 0:
		return CannotTell
	}
	return Equal
}

// Overall returns the result of several reports. If nothing was compared, it cannot tell.
func Overall(reports []Report) (v Verdict) {
	if len(reports) == 0 {
		return CannotTell
	}
	for i := range reports {
		v = max(v, reports[i].Verdict())
	}
	return v
}
