package operator

import (
	"fmt"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/operator/rank"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/element"
)

// onMemberErased lets an erase take a row out of its group directly. The table upstream sends no
// delete for a window that has expired there, though the group may still retain it.
func onMemberErased[K comparable, V any](t *engine.Context, n *graph.Node, x rowOperator[K, V]) {
	t.Stores().Edits().OnMemberErased(x.store, func(row state.Found, key []byte) {
		t.Current().SetNode(n)
		group, _, _ := element.Cut(row.Key)
		k, err := x.key.Decode(group)
		if err != nil {
			fatalUnreadable(t, x.store, string(row.Key), fmt.Errorf("decode the key: %w", err))
		}
		id := rank.AppendID(nil, key)
		at, _ := x.seek(group, row.Lo, id)
		x.set(t.Current().Rec(), k, row.Lo, id, false, at)
	})
}
