//go:build scenarios

package apptest

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Health shows how a global table was copied, how large it is and what was left out; a topic that
// is not compacted is a notice, and logged.
func TestGlobalTableHealth(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "painted": 1}, func(w *World) {
		w.Create("colors", 2, "cleanup.policy", "compact")
		w.Send("colors", "c0=red", "c1=green", "c2=blue", "c3=old", "c3=new")
		if err := w.Client.ProduceSync(w.T.Context(), &kgo.Record{Topic: "colors", Value: []byte("no key")}).
			FirstErr(); err != nil {
			t.Fatal(err)
		}
		c := w.Config("paint")
		var told atomic.Int64
		c.Hooks = &kolk.Hooks{OnRestore: func(p kolk.RestoreProgress) {
			if p.Task == "global" && p.Store == "palette" && p.Done {
				told.Add(1)
			}
		}}
		r := w.Start(painting(), c).Ready()
		h := r.App.Health()
		if len(h.Globals) != 1 || h.Degraded() {
			t.Fatalf("health %+v", h)
		}
		g := h.Globals[0]
		var records, done int64
		for _, p := range g.Restores {
			if records += p.Records; p.Done && p.Topic == "colors" && p.Store == "palette" && p.Position == p.End {
				done++
			}
		}
		if g.Topic != "colors" || g.Store.Name != "palette" || g.Store.Entries != 4 || g.Store.Expected != 100 ||
			g.Dropped["null_key"] != 1 || records != 6 || done != 2 || told.Load() < 2 {
			t.Errorf("%+v, told %d", g, told.Load())
		}
		w.Send("colors", "c9=black")
		if err := w.Client.ProduceSync(w.T.Context(), &kgo.Record{Topic: "colors", Value: []byte("no key")}).
			FirstErr(); err != nil {
			t.Fatal(err)
		}
		w.Wait(5 * time.Second)
		if g := r.App.Health().Globals[0]; g.Store.Entries != 5 || g.Dropped["null_key"] != 2 {
			t.Errorf("later: %+v", g)
		}
		if err := r.Stop(); err != nil {
			t.Fatal(err)
		}
		if g := r.App.Health().Globals[0]; g.Store.Entries != 5 {
			t.Errorf("closed: %+v", g)
		}
	})
	Run(t, map[string]int32{"words": 1, "painted": 1}, func(w *World) {
		w.Create("colors", 1, "cleanup.policy", "delete")
		r := w.Start(painting(topology.Named("t")), w.Config("paint")).Ready()
		h := r.App.Health()
		if len(h.Notices) != 1 || h.Notices[0].Subject != "global table palette" ||
			!strings.Contains(h.Notices[0].Problem, "cleanup.policy=delete") ||
			!strings.Contains(h.Notices[0].Remedy, "cleanup.policy=compact") {
			t.Errorf("notices %+v", h.Notices)
		}
	})
}
