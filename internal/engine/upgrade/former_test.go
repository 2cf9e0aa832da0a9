package upgrade_test

import (
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
	"github.com/kolkstreams/kolk/internal/state"
)

// Each case has the offset of the task's only input, and those of other topics.
func TestFormerInputsGiveTheLatestClocks(t *testing.T) {
	counts := numbers("counts")
	at := func(time, left int64, log uint16) meta.Committed {
		p := part(counts)
		p.Clocks = [len(p.Clocks)]int64{-1, time, -1, -1, -1, -1, -1}
		p.Left, p.Log = left, log
		return meta.Committed{Next: 20, Known: true, Meta: with(p)}
	}
	none := meta.Committed{Next: -1}
	for name, c := range map[string]struct {
		input  meta.Committed
		others []meta.Committed
		want   int64 // 0 if the latest clocks are not in other offsets, or if that is not known
	}{
		"a new input":                         {none, []meta.Committed{at(7, -1, 5)}, 7},
		"another version ran in between":      {none, []meta.Committed{at(7, 10, 5), at(9, -1, 5), at(8, 10, 5)}, 9},
		"the store was left behind":           {at(7, 10, 5), []meta.Committed{at(9, -1, 5)}, 9},
		"the input goes on":                   {at(9, -1, 5), []meta.Committed{at(7, -1, 5)}, 0},
		"the former input comes back":         {at(7, -1, 5), []meta.Committed{at(9, -1, 5)}, 9},
		"another tool has set the offset":     {meta.Committed{Next: 3}, []meta.Committed{at(7, -1, 5)}, 0},
		"the former input is gone":            {none, nil, 0},
		"the changelog was made anew":         {none, []meta.Committed{at(7, -1, 6)}, 0},
		"nobody knows which changelog it was": {none, []meta.Committed{at(7, -1, 0)}, 7},
	} {
		t.Run(name, func(t *testing.T) {
			past := run{committed: []meta.Committed{c.input}, others: c.others, logs: map[string]uint16{"counts": 5}}
			sub := &graph.Sub{Inputs: []*graph.Input{{Topic: graph.Topic{Name: "in"}}}, Stores: []*state.Decl{counts}}
			starts := upgrade.NewStarts(&graph.Graph{Subs: []*graph.Sub{sub}}, "app", nil, past)
			got, err := starts.Clocks(t.Context(), sub, 0)
			if err != nil {
				t.Fatal(err)
			}
			if c.want == 0 && len(got.Parts) > 0 || c.want > 0 && (len(got.Parts) != 1 || got.Parts[0].Clocks[1] != c.want) {
				t.Errorf("got %+v, want the time %d", got.Parts, c.want)
			}
		})
	}
}
