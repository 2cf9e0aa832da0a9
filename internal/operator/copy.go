package operator

import (
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/input"
)

// Copy returns the function that writes the bytes of an input's record to its sorting topic, in the
// partition of the same number.
func Copy(t *engine.Context, from *graph.Input, to *graph.Output) func(*engine.Rec) {
	topic, recordsIn := to.Full(t.Env().App), t.Drops().Node(to.Node).OwnRecordsIn()
	match := engine.Header{Key: input.TopicHeader, Value: []byte(from.Name)}
	var withMatch []engine.Header
	return func(r *engine.Rec) {
		*recordsIn++
		t.Current().SetNode(to.Node)
		headers := r.Headers
		if from.IsMatch() {
			withMatch = append(append(withMatch[:0], headers...), match)
			headers = withMatch
		}
		t.Emit(topic, t.Partition, r.RawKey, r.RawValue, r.Time, headers)
	}
}
