package reconcile

import (
	"bytes"
	"slices"

	"github.com/kolkstreams/kolk/internal/tools/diff"
)

// history follows the versions of one key, from the newest to the oldest. Compaction takes a
// version only if the log has a newer one, and takes a delete only with all that is older.
type history struct {
	key      []byte
	hasNewer [later]bool      // by side
	deleted  [later]*diff.Row // an old delete that the side lacks, with all that is newer
}

func (h *history) enter(g *group) {
	if key := g.id()[:len(g.id())-8]; !bytes.Equal(key, h.key) {
		*h = history{key: append(h.key[:0], key...)}
	}
}

// mayLack reports whether compaction explains that one side lacks an old version.
func (h *history) mayLack(row diff.Row) bool {
	s, value := got, row.Want
	if row.Want == nil {
		s, value = want, row.Got
	}
	if !h.hasNewer[s] && string(value) == "null" {
		h.deleted[s] = &row
	}
	return h.hasNewer[s] || h.deleted[s] != nil
}

// leaveVersion counts a delete after all if the side that lacks it still has an older value.
func (t *tally) leaveVersion(g *group) {
	h := &t.history
	for s, row := range h.deleted {
		if len(g.cells[s]) == 0 {
			continue
		}
		if row != nil && slices.ContainsFunc(g.cells[s], func(c cell) bool { return !bytes.Equal(c.value, null) }) {
			if t.ignored[expired]--; t.ignored[expired] == 0 {
				delete(t.ignored, expired)
			}
			t.count(*row, t.excuse(*row))
		}
		h.hasNewer[s], h.deleted[s] = true, nil
	}
}
