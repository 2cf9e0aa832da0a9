package operator

import "github.com/kolkstreams/kolk/internal/state"

// SequenceLayout returns the layout of the store of a Sequence: see sequenceRow. key is the serde
// of its records' keys.
func SequenceLayout(key any) state.Layout {
	return state.Layout{Form: state.ByKey, Key: key, IsInternal: true, Margins: func(name []byte) (head, tail int) {
		if len(name) > 0 && name[0] == 1 {
			return 9, 0
		}
		return 1, 0
	}}
}
