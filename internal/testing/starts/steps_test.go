//go:build scenarios

package starts

import (
	"slices"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

func finals(b *topology.Builder, v build) {
	v.insert(source(b, "in")).GroupByKey().Windowed(window.Tumbling(time.Minute)).Reduce("held", last).
		Final().SelectKey(func(k window.Key[string], _ string) string { return k.Key }).To(topic("out"))
}

func inOrder(b *topology.Builder, v build) {
	v.insert(source(b, "in")).InOrder("held", time.Minute).To(topic("out"))
}

// killedBetweenSteps returns a world in which a record has made the keys of in/1 due. The task has
// committed the result of the first, and died.
func killedBetweenSteps(t *testing.T, declare func(*topology.Builder, build)) (_ *world, due []string) {
	w := newWorld(t, &shape{declare: declare, graphs: make(map[build]*graph.Graph)})
	for _, r := range w.logs["in"][1][1:] {
		due = append(due, string(r.Key))
	}
	w.ok(w.Emit("in", 1, []byte(due[0]), []byte("x"), w.now+60*minute, nil))
	x := w.mustStart()
	x.yield = func(items int, _ bool) bool { return items > 1 }
	for _, task := range x.openReaders("in") {
		x.fetch(task)
		for n := 1; n > 0 && !task.Clocks().Unfinished(); {
			var err error
			n, err = task.Run(1)
			x.ok(err)
		}
		x.ok(task.Prepare())
		x.commit(task)
	}
	if sent := w.results(); len(sent) != 1 || len(due) < 2 {
		w.fail("%q of %q are sent, want one of several", sent, due)
	}
	return w, due
}

func (w *world) results() (keys []string) {
	for _, r := range w.logs["out"][0] {
		keys = append(keys, string(r.Key))
	}
	return keys
}

func (w *world) expectResults(want []string) {
	w.t.Helper()
	if got := w.settled().results(); !slices.Equal(got, want) {
		w.t.Errorf("%sgot the results %q, want %q", w.story, got, want)
	}
}

// restoreOffsets replaces all offsets as the restore of a savepoint does.
func (x *instance) restoreOffsets() {
	ctx, m := x.t.Context(), x.save()
	handover, err := m.Starts(x.graph(), nil).Handover(ctx)
	x.ok(err)
	for _, id := range x.tasks {
		in := id.sub.Inputs[0]
		c, err := handover.At(ctx, id.sub, in, id.partition, m.Topic(in.Full(app)).Records() == 0)
		x.ok(err)
		next := max(c.Next, 0)
		restored := c.Restored(meta.Restore{App: app, Sub: id.sub, Input: in, Next: next,
			TopicID: func(string) (id [16]byte) { return id }})
		x.offsets[local.Partition{Topic: in.Full(app), Number: id.partition}] =
			local.Offset{Next: next, Metadata: restored.Encode()}
	}
}

// No further record comes, and the windows are past their retention.
func TestNewReaderFinishesTheStepsOfTheFormerTask(t *testing.T) {
	for name, declare := range map[string]func(*topology.Builder, build){"Final": finals, "InOrder": inOrder} {
		w, due := killedBetweenSteps(t, declare)
		w = w.then("%s", name)
		w.then("the same build starts").expectResults(due)
		w.after(insert).expectResults(due)
		w.midDeploy().then("the writers have committed").expectResults(due)

		x := w.midDeploy()
		for _, task := range x.openReaders("keys") {
			x.commit(task)
		}
		x.then("the readers die after their first commit").expectResults(due)
	}
}

func TestRestoreInTheMiddleOfADeployFinishesFinal(t *testing.T) {
	w, due := killedBetweenSteps(t, finals)
	x := w.midDeploy()
	x.restoreOffsets()
	x.then("restore").expectResults(due)
}

// A count above 0 would make both halves of a partition skip results that were never sent.
func TestSplitPartitionSkipsNoFinalResult(t *testing.T) {
	w, _ := killedBetweenSteps(t, finals)
	s := w.graph().Subs[0]
	name, start := meta.NameHash(s.Stores[0].Full()), w.now/minute*minute
	for partitions, count := range map[int32]int64{2: 1, 4: 0} {
		x := savepoint.Position{Was: 2, Partitions: partitions, Saved: w.save().Topic("in"), Sub: s, Input: s.Inputs[0]}
		last := x.Committed(partitions - 1)
		if got, want := last.Meta.Standing(name).Bookmark, (meta.Bookmark{At: start, Count: count}); got != want {
			t.Errorf("with %d partitions, got the bookmark %+v, want %+v", partitions, got, want)
		}
	}
}
