package storetest

import (
	"context"

	"github.com/kolkstreams/kolk/internal/state"
)

// View gives readers the open stores of a test, one for each partition. Nobody else may use the
// stores during a call of a reader.
type View struct {
	Stores     []state.Live
	StreamTime int64 // of the last commit, in ms
}

var _ state.View = View{}

// Err returns nil.
func (View) Err() error { return nil }

// App returns the name of the application.
func (View) App() string { return "app" }

// Topic returns the topic of the serdes.
func (View) Topic() string { return "app-store-changelog" }

// Partitions returns the number of partitions of every topic.
func (v View) Partitions(string) int32 { return v.Tasks() }

// Producers implements state.View.
func (v View) Producers(context.Context, string, bool) (uint8, bool) { return 0, true }

// Tasks returns the number of stores.
func (v View) Tasks() int32 { return int32(len(v.Stores)) }

// Ask asks one of the stores.
func (v View) Ask(_ context.Context, partition int32, q *state.Question, visit func(state.Found) bool) error {
	return state.Ask(v.Stores[partition], q, v.StreamTime, visit)
}

// Owner returns this process.
func (View) Owner(int32) (state.Owner, error) { return state.Owner{Process: "test", IsHere: true}, nil }
