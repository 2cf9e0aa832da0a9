package upgrade

import "github.com/kolkstreams/kolk/internal/state"

// Losses says what the JSON types of a store would drop or misread of rows with some shapes. It is
// empty if nothing is lost.
func Losses(d *state.Decl, stored []Shape) string {
	own, _ := ShapeOf(d)
	var all losses
	for _, s := range stored {
		all = all.with(own, s)
	}
	return texts(append(all.keys, all.values...))
}
