package upgrade_test

import (
	"errors"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/span"
)

// Another build may have had the task since this instance started.
func TestOpeningTaskComparesOpenWindows(t *testing.T) {
	d := numbers("counts")
	d.Windows = span.NewAligned(time.Hour, 10*time.Minute)
	sub := &graph.Sub{Inputs: []*graph.Input{{Topic: graph.Topic{Name: "in"}}}, Stores: []*state.Decl{d}}
	for shape, want := range map[string]error{
		"hopping(1h0m0s,30m0s)": upgrade.ErrIncompatible,
		"hopping(1h0m0s,10m0s)": nil,
		"":                      nil, // 0.5.0 has committed last
	} {
		was := part(d)
		was.Open.Shape = shape
		past := run{committed: []meta.Committed{{Next: 7, Known: true, Meta: with(was)}}}
		err := upgrade.Task(t.Context(), &graph.Graph{Subs: []*graph.Sub{sub}}, "app", sub, 0, past, nil, false)
		if !errors.Is(err, want) {
			t.Errorf("after %q: got %v, want %v", shape, err, want)
		}
	}
}
