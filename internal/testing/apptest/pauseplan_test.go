package apptest

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance/pause"
)

func TestPlanWithoutTopologyOfAnInputWithoutOffset(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		w.Start(counting(), w.Config("app")).Ready()
		plan := func(at pause.Offsets) (pause.Request, error) {
			return w.pauseClient(new(Cable)).Plan(w.pauseContext(), new(graph.Graph), pause.Request{At: at})
		}
		if r, err := plan(pause.Offsets{"words": {0: 5}}); err != nil || r.At["words"][0] != 5 {
			t.Errorf("got %v, %v; want a pause at words/0@5", r.At, err)
		}
		w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Metadata}, Topic: "words", Err: kerr.TopicAuthorizationFailed, Count: -1})
		if r, err := plan(pause.Offsets{}); !errors.Is(err, kerr.TopicAuthorizationFailed) {
			t.Errorf("got %v, %v; want the denial of words", r.Others, err)
		}
	})
}
