//go:build scenarios

package engine_test

import (
	"context"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

func TestNothingIsSkippedDuringADrain(t *testing.T) {
	for value, process := range map[string]func(*world, *engine.Rec, string, string){
		"bad":  failing,
		"fail": failing,
		"old": func(w *world, _ *engine.Rec, _, _ string) {
			w.context().Drops().Guard(w.operator(), nil, func() { panic(errBad) })
		},
	} {
		w := newWorld(t, 1, func(w *world) {
			w.process, w.env.OnDecode.Kind, w.env.OnProcess.Kind = process, graph.Skip, graph.Skip
			w.env.Context = current.WithDrain(context.Background(), func(error) bool { return true })
		})
		w.add(0, 0, "k="+value+"@7")
		if _, err := w.Process(0); !current.IsOutage(err) || len(w.drops) > 0 {
			t.Errorf("%s: %v, and drops %v; want an outage", value, err, w.drops)
		}
	}
}
