//go:build scenarios

package rescaling

import (
	"fmt"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/testing/everystate/formats"
	"github.com/kolkstreams/kolk/serde/registry/registrytest"
	"github.com/kolkstreams/kolk/topology"
)

// Some keys of a schema registry have other bytes in kolk's own topics than in those of users.
func TestKeysOfEachFormatMoveToMorePartitions(t *testing.T) {
	const keys = 8
	inWorld(t, 2, func(w *world) {
		reg, _ := registrytest.New()
		concatenate := func(b *topology.Builder) { formats.Add(b, "all", reg) }
		w.Create("all.events", 2)
		w.Create("all.out", 1)
		run := func(app, value string) {
			r := w.start(app, concatenate).Ready()
			for key := range keys {
				w.Send("all.events", fmt.Sprintf("k%d=%s", key, value))
			}
			w.Wait(5 * time.Second)
			w.OK(r.Stop())
		}
		run("app", "a")
		saved := w.save(concatenate)
		w.grow(4, "all.events")
		w.command(0, concatenate, "savepoint restore --execute --application copy", saved)
		run("copy", "b")

		last := make(map[string]string)
		for _, r := range w.Read("all.out") {
			last[string(r.Key)] = string(r.Value)
		}
		for _, name := range formats.Names {
			for key := range keys {
				if row := fmt.Sprintf("format %s k%d", name, key); last[row] != "ab" {
					w.T.Errorf("%s is %q, want both of its events", row, last[row])
				}
			}
		}
	})
}
