package reconcile

import (
	"bytes"
	"cmp"
	"encoding/json/jsontext"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/tools/diff"
)

// Result is the outcome of a comparison.
type Result struct {
	Reports []diff.Report
	Records int64    // of the inputs, or rows of the file
	LeftOut []string // the stores and topics that have no results to compare, with the reason
	Notes   []string // guesses about the inputs
	// WrongEvents has the topics of events or final results that differ.
	WrongEvents []string
	// WrongRows has those in which only the last values of keys do, as after past events were sent.
	WrongRows []string
	// IsRepairable is set if more differs than surplus events, which no command takes back.
	IsRepairable bool
	// LacksHistory is set if a repair must start from a savepoint.
	LacksHistory bool
}

// tally is the comparison of one target.
type tally struct {
	diff.Report
	*target
	history history
	options *Options
	doubts  []doubt
	ignored map[string]int64 // number of rows that are no results to check, by reason
	moved   int64            // rows that the application has changed while they were read

	backfilled time.Time // see view.lastBackfill
	// showsEachValue is set if a right row has no value that the recomputation does not pass through.
	showsEachValue bool

	decoded map[string]*diff.JSON // some values of the present group
}

func (v *view) newTally(t *target, wanted string) *tally {
	return &tally{Report: diff.Report{Name: t.name, Want: wanted, Got: "application"}, target: t, options: &v.Options,
		doubts: v.doubtsOf(t), ignored: make(map[string]int64), backfilled: v.lastBackfill(t),
		showsEachValue: v.showsEachValue(t)}
}

// json decodes a value. It returns nil for an absent one.
func (t *target) json(value []byte) (text jsontext.Value) {
	if bytes.Equal(value, null) {
		return jsontext.Value("null")
	}
	if value != nil {
		text, _ = t.value.JSON(value)
	}
	return text
}

func (t *tally) same(a, b []byte) bool {
	return t.decode(a).Equal(t.decode(b), t.options.Tolerance)
}

// decode keeps recent results, because group.match compares a value with up to lookAhead others.
func (t *tally) decode(value []byte) *diff.JSON {
	decoded, ok := t.decoded[string(value)]
	if ok && len(value) > 0 { // an absent value and an empty one have the same key
		return decoded
	}
	if t.decoded == nil || len(t.decoded) >= 4*lookAhead {
		t.decoded = make(map[string]*diff.JSON)
	}
	decoded = &diff.JSON{Text: t.json(value)}
	t.decoded[string(value)] = decoded
	return decoded
}

// excuse returns why a row may differ without a fault, or nothing.
func (t *tally) excuse(row diff.Row) string {
	for _, d := range t.doubts {
		if d.concerns(row) {
			return d.why
		}
	}
	return ""
}

// leaveOut says that some results were not compared.
func (t *tally) leaveOut(k *kind, args ...any) { t.Doubt("%s", k.say(args...)) }

// count adds a row that differs.
func (t *tally) count(row diff.Row, excuse string) {
	v := diff.Different
	if excuse != "" {
		v = diff.CannotTell
		t.Doubt("%s", excuse)
		for _, d := range t.doubts { // the first may not be the cause
			if d.concerns(row) {
				t.Doubt("%s", d.why)
			}
		}
	}
	t.Add(row, v, t.options.Show)
}

func (t *tally) isEmpty() bool { return t.Equal == 0 && t.moved == 0 && t.Verdict() == diff.Equal }

// report ends the comparison.
func (t *tally) report() diff.Report {
	for _, why := range slices.Sorted(maps.Keys(t.ignored)) {
		t.Notes = append(t.Notes, fmt.Sprintf("%d rows do not count: %s", t.ignored[why], why))
	}
	if t.compaction != "" {
		t.Notes = append(t.Notes, LastValues(t.compaction))
	} else {
		t.Notes = append(t.Notes, t.Limits()...)
	}
	if t.moved > 0 {
		t.leaveOut(movedRows, t.moved)
	}
	if t.isEmpty() {
		t.leaveOut(noRows)
	}
	slices.SortStableFunc(t.Rows, func(a, b diff.Row) int {
		if (a.Kind == "unknown") != (b.Kind == "unknown") {
			return cmp.Compare(a.Kind, b.Kind)
		}
		return cmp.Or(a.Start.Compare(b.Start), bytes.Compare(a.Key, b.Key))
	})
	return t.Report
}
