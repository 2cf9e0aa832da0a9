package backfilled

import (
	"testing"

	"github.com/kolkstreams/kolk/internal/state"
)

func TestDoubtfulRecordIsNotCalledCounted(t *testing.T) {
	totals := &state.Decl{Name: "totals"}
	hours := &state.Decl{Name: "hours", Retention: 60, IsLate: func(int64, int64) bool { return false }}
	ranking := &state.Decl{Name: "top"}
	hours.Layout.Form, ranking.Layout.Form = state.ByWindow, state.ByWindow
	var many, inside Failures
	for i := range int64(mostFailures + 1) {
		many.Add("price", Record{Topic: "other", Offset: i})
	}
	inside.Add("price", Record{Topic: "again", IsInternal: true, Time: 100})
	for _, c := range []struct {
		name       string
		note       Note
		store      *state.Decl
		isInternal bool
		want       Answer
	}{
		{"whole window", Note{Since: 40}, hours, false, Yes},
		{"window that may be kept", Note{Since: 41}, hours, false, Maybe},
		{"ranking that may be kept", Note{Since: 40}, ranking, false, Maybe},
		{"erased key or compaction", Note{Since: -1, IsDoubted: true}, totals, false, Maybe},
		{"retained input", Note{Since: 101}, totals, false, Yes},
		{"its cause may be gone", Note{Since: 101}, totals, true, Maybe},
		{"too many failures", Note{Since: -1, Failures: many}, totals, false, Maybe},
		{"it may have failed in a later task", Note{Since: -1, Failures: inside}, totals, false, Maybe},
	} {
		c.note.Stamp = 1000
		c.note.Inputs = map[string][]Range{"in": {{From: 0, End: 9}}}
		q := &Question{Record: Record{Topic: "in", Offset: 5, Time: 100, IsInternal: c.isInternal}, Store: c.store,
			Way: []string{"price"}}
		if got := (Notes{1000: &c.note}).HasCounted(1000, q); got != c.want {
			t.Errorf("%s: got %d, want %d", c.name, got, c.want)
		}
	}
}
