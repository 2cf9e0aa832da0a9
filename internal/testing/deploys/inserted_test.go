//go:build scenarios

package deploys

import (
	"testing"

	"github.com/kolkstreams/kolk/topology"
)

// This deploy is the next step after an input has grown.
func TestRepartitionInsertedUpstreamOfStateLacksNoRecords(t *testing.T) {
	build := func(isInserted bool, more ...string) job {
		return func(b *topology.Builder) {
			in := b.Stream(topic("in"))
			if isInserted {
				in = in.Repartition("inserted", topology.Partitions(2))
			}
			in.ToTable("tickets", few).GroupBy(byStatus).Count("by-status", few).To(out)
			for _, name := range more {
				in.GroupByKey().Count(name, few)
			}
		}
	}
	inWorld(t, "alone", func(w *world) {
		w.deploy(build(false))
		w.send("in", "a=open", "d=open")
		for range 2 {
			w.expectText(w.plan(build(true)), "lacks", false)
			w.deploy(build(true))
			w.send("in", "a=closed", "d=open")
			w.expectText(w.notices(), "lacks", false)
			for _, task := range w.running.App.Health().Tasks {
				for _, s := range task.Stores {
					if !s.Since.IsZero() {
						w.T.Errorf("store %s is said to lack the records before %v", s.Name, s.Since)
					}
				}
			}
		}
		w.expect(counts{"open": 1, "closed": 1})
		w.expectText(w.plan(build(true, "later")), "backfill later", true)
	})
	inWorld(t, "with a new store", func(w *world) {
		w.deploy(build(false))
		w.send("in", "a=open", "d=open")
		w.expectText(w.plan(build(true, "new")), "backfill new", true)
	})
}
