package operator

import (
	"fmt"
	"reflect"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/state"
)

// Store returns a store of the task. S is the type that the operator needs.
func Store[S any](t *engine.Context, name string) (S, error) {
	s, ok := t.Stores().Named(name).(S)
	if !ok {
		s, ok = state.Typed(t.Stores().Named(name)).(S)
	}
	if !ok {
		return s, fmt.Errorf("open store %q: it is a %T, and the operator needs a %v",
			name, t.Stores().Named(name), reflect.TypeFor[S]())
	}
	return s, nil
}

// fatalUnreadable ends the task's work, because a row of a store cannot be read. Usually another
// version of the program has written the row with another serde.
func fatalUnreadable(t *engine.Context, store, key string, err error) {
	current.Fatal(fmt.Errorf("read store %q, key %q: %w; run the version that wrote the row, or declare store.Version, "+
		"with which the store starts empty", store, key, err))
}
