//go:build scenarios

package apptest

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/topology"
)

// The instances of an application are replaced one by one, while records come. Tasks of both
// versions would read the same input, or write the same store, if the group ran both.
func TestRollingDeployCountsEachRecordOnce(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		from, to *topology.Builder
		whole    bool // the counts are of all records, not only of those that the new version read
	}{
		"a count is added":                         {from: shouting(), to: countingValues()},
		"a repartition topic comes before a count": {from: counting(), to: mapped(), whole: true},
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, map[string]int32{"words": 6, "totals": 1, "texts": 1}, func(w *World) {
				keys := []string{"a", "b", "c", "d", "e", "f", "g", "h", "i", "j"}
				sent := int64(0)
				send := func() {
					for _, k := range keys {
						w.Send("words", k+"="+k)
					}
					sent++
					w.Wait(20 * time.Second)
				}
				var configs []kolk.Config
				var all []*Instance
				for i := range 3 {
					configs = append(configs, w.Config("app"))
					all = append(all, w.Start(c.from, configs[i]).Ready())
				}
				send()
				before := sent
				for i := range all {
					if err := all[i].Stop(); err != nil {
						t.Fatal(err)
					}
					send()
					if len(w.Counts("totals")) == 0 {
						before = sent
					}
					all[i] = w.Start(c.to, configs[i]).Ready()
					w.Wait(20 * time.Second)
					send()
				}
				send()
				for _, r := range all {
					if h := r.App.Health(); h.State != kolk.Running {
						t.Errorf("an instance is %v: %v", h.State, h.Err)
					}
				}
				if c.whole {
					before = 0
				}
				want := make(map[string]int64)
				for _, k := range keys {
					want[k] = sent - before
				}
				w.Same("counts", w.Counts("totals"), want)
			})
		})
	}
}
