package upgrade

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/codec/shape"
)

// onlyLacksFields reports whether s is stored without some fields of its values, as after the
// rollback of added fields. That is all that Config.AllowDroppedFields accepts. A renamed field
// does not pass, because stored lacks its new name.
func (s Shape) onlyLacksFields(stored Shape) bool {
	return losses{}.with(s, stored).areDroppedFields() && stored.reads(s) && stored.conversions() == s.conversions()
}

func (l losses) areDroppedFields() bool {
	return len(l.keys) == 0 && !slices.ContainsFunc(l.values, func(x shape.Loss) bool { return x.Dropped == "" })
}

// Rollback says why the builds with the recorded shapes would be refused once s has written a row.
// lost is empty if one of them would start, and otherwise describes the most similar one.
// canAccept reports whether that one would start with Config.AllowDroppedFields.
func (s Shape) Rollback(recorded []Shape) (lost string, canAccept bool) {
	if len(recorded) == 0 {
		return "", false
	}
	previous := slices.MinFunc(recorded, func(a, b Shape) int {
		return losses{}.with(a, s).count() - losses{}.with(b, s).count()
	})
	all := losses{}.with(previous, s)
	return texts(append(all.keys, all.values...)), previous.onlyLacksFields(s)
}
