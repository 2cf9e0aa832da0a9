//go:build scenarios

package starts

import (
	"slices"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

func settledWorld(t *testing.T, declare func(*topology.Builder, build)) *world {
	return newWorld(t, &shape{declare: declare, graphs: make(map[build]*graph.Graph)}).settled()
}

func windows(s stream, name string) {
	s.GroupByKey().Windowed(window.Tumbling(time.Minute)).Reduce(name, last)
}

// midDeploy deploys the build with the Repartitions. Only the tasks that read "in" commit.
func (w *world) midDeploy() *instance {
	x := w.after(insert).mustStart()
	for _, id := range x.tasks {
		if id.sub.Inputs[0].Name == "in" {
			t := x.open(id)
			x.run(t)
			x.commit(t)
		}
	}
	return x
}

// handover returns the offset that a restore gets for the second task of a store.
func (w *world) handover(store string) (taskID, meta.Committed) {
	g := w.graph()
	s := g.Subs[slices.IndexFunc(g.Subs, func(s *graph.Sub) bool {
		return len(s.Stores) > 0 && s.Stores[0].Name == store
	})]
	c, err := w.save().Starts(g, nil).Handover(w.t.Context(), s, s.Inputs[0], 1)
	w.ok(err)
	return taskID{s, 1}, c
}

func (x *instance) expectHandover(store string, before *world) {
	id, c := x.handover(store)
	got, want := c.Meta.StoreTime(id.sub.Stores[0]), before.storeClocks()[local.Partition{Topic: store, Number: 1}]
	if got != want || want < epoch {
		x.fail("store %s has the time %d, want %d", store, got, want)
	}
}

func TestRestoredReaderHoldsTheWatermarksDownstream(t *testing.T) {
	x := settledWorld(t, func(b *topology.Builder, v build) {
		s := v.insert(source(b, "in"))
		windows(s, "windows")
		windows(s.Repartition("later"), "downstream")
	}).midDeploy()
	id, c := x.handover("windows")
	restored := c.Restored(meta.Restore{App: app, Sub: id.sub, Input: id.sub.Inputs[0],
		TopicID: func(string) (id [16]byte) { return id }})
	m, err := meta.DecodeMeta(restored.Encode())
	x.ok(err)
	if got := m.Marks.Get(meta.Hold.Of(id.sub.Outputs[0].Full(""))); got != meta.Some(-1) || !m.MayHaveTimers() {
		t.Errorf("got the hold %+v and timers: %v, want -1 and true", got, m.MayHaveTimers())
	}
}

func TestHandoverCoversAllRepartitionsOfADeploy(t *testing.T) {
	before := settledWorld(t, func(b *topology.Builder, v build) {
		windows(v.insert(source(b, "in")), "first")
		rows := source(b, "rows")
		if v.isInserted {
			rows = rows.Repartition("more")
		}
		windows(rows, "second")
	})
	x := before.midDeploy()
	x.expectHandover("first", before)
	x.expectHandover("second", before)
}

func TestStoreBehindTwoNewRepartitionsIsSaved(t *testing.T) {
	before := settledWorld(t, func(b *topology.Builder, v build) {
		s := v.insert(source(b, "in"))
		if v.isInserted {
			s = s.Repartition("more")
		}
		windows(s, "windows")
	})
	x := before.midDeploy()
	x.expectStoresListed()
	x.expectHandover("windows", before)
}

// A restore refuses a store that none of its inputs lists.
func TestHandoverLeavesOutAStoreOfAnotherInput(t *testing.T) {
	w := settledWorld(t, func(b *topology.Builder, v build) {
		with, without := source(b, "rows"), source(b, "in")
		if v.isInserted {
			with, without = without, with
		}
		windows(with, "windows")
		without.To(topic("out"))
	})
	delete(w.offsets, local.Partition{Topic: "in", Number: 1})
	if _, c := w.after(insert).handover("windows"); len(c.Meta.Parts) > 0 {
		t.Errorf("got the parts %+v, want none", c.Meta.Parts)
	}
}
