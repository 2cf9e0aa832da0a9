//go:build scenarios

package roundtrips

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// lookUps counts the requests with which a start finds out where its tasks begin.
type lookUps struct{ offsets, bounds int64 } // OffsetFetch and ListOffsets

// countLookUps starts a count that has a start position, and stops it as soon as it is ready.
func countLookUps(w *apptest.World) lookUps {
	b := topology.NewUnordered()
	b.Stream(topology.NewTopic("words", serde.String(), serde.String()), topology.From(topology.Latest)).
		GroupByKey().Count("counts", store.FiniteKeys(256), store.InMemory()).
		To(topology.NewTopic("totals", serde.String(), serde.Int64()))
	var offsets, bounds atomic.Int64
	w.WrapConn = apptest.Link{RoundTrip: time.Millisecond, Sent: func(clientID string, key kmsg.Key) {
		switch {
		case strings.Contains(clientID, "worker"): // a running task fetches
		case key == kmsg.OffsetFetch:
			offsets.Add(1)
		case key == kmsg.ListOffsets:
			bounds.Add(1)
		}
	}}.Wrap
	c := w.Config("app")
	c.Workers, c.Memory = 2, 512<<20
	app := w.Start(b, c).Ready()
	sent := lookUps{offsets.Load(), bounds.Load()}
	w.Wait(time.Second) // for the first commits
	w.OK(app.Stop())
	return sent
}

func TestRequestsOfAStartWith512Tasks(t *testing.T) {
	const tasks = 512
	apptest.Run(t, map[string]int32{"words": tasks, "totals": 1}, func(w *apptest.World) {
		for _, c := range []struct {
			name    string
			perTask lookUps
		}{
			{"first start", lookUps{offsets: 3, bounds: 6}},
			{"restart", lookUps{offsets: 3, bounds: 3}},
		} {
			const perInstance = 32
			got := countLookUps(w)
			want := lookUps{c.perTask.offsets*tasks + perInstance, c.perTask.bounds*tasks + perInstance}
			t.Logf("%s: %+v", c.name, got)
			if got.offsets > want.offsets || got.bounds > want.bounds {
				t.Errorf("the %s has sent %+v, want at most %+v", c.name, got, want)
			}
		}
	})
}
