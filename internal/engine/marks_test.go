//go:build scenarios

package engine_test

import (
	"slices"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/progress"
)

func oneTask(r *rig) { r.env.Plan = progress.New(r.graph, func(*graph.Sub) int32 { return 1 }) }

func (r *rig) committedHold(input int, topic string) int64 {
	return r.metaOf(input).Marks.Get(meta.Hold.Of(graph.Topic{Name: topic, Repartition: true}.Full(""))).Or(-1)
}

func TestCommitHasTheHoldOfEachSink(t *testing.T) {
	r := newRig(t, "s > window; t > window; a > hold1 > @s, b > hold2 > @t")
	r.take(100, 120)
	r.commit()
	got := [...]int64{r.committedHold(0, "s"), r.committedHold(1, "t"), r.metaOf(0).FormerHold(), r.committedHold(1, "s")}
	if want := [...]int64{100, engine.Never, 100, -1}; got != want {
		t.Errorf("the holds of s and t, that for 598abfd, that of s at the other input: %v, want %v", got, want)
	}
	if r.reopen(); r.HasUncommitted() {
		t.Error("a new owner commits though it holds the same")
	}
}

// Else tasks behind it would go by the old offset until a record comes.
func TestNewOwnerCommitsHoldsThatItsOffsetLacks(t *testing.T) {
	for want, times := range map[int64][]int64{100: {100}, engine.Never: nil} {
		r := newRig(t, "s > window; a > hold > @s")
		r.take(times...)
		r.commit()
		m := r.metaOf(0)
		m.Marks = nil
		r.committed[0].Metadata = m.Encode()
		if r.reopen(); !r.HasUncommitted() {
			t.Errorf("records %d: nothing to commit", times)
		}
		r.must(r.Prepare())
		if r.must(r.Rollback()); !r.HasUncommitted() {
			t.Errorf("records %d: nothing to commit after an abort", times)
		}
		r.commit()
		if r.must(r.Rollback()); r.HasUncommitted() || r.committedHold(0, "s") != want {
			t.Errorf("after the commit: hold %d, and more to commit: %v", r.committedHold(0, "s"), r.HasUncommitted())
		}
	}
}

// rigBehindOtherInputs holds a record of 100 from a topic, while its sources are at 700 and 800.
func rigBehindOtherInputs(t *testing.T) *rig {
	r := newRig(t, "a > @r; r > hold > !out, b > commit > window, c > map", oneTask)
	r.upstream = 100
	r.add(1, 700)
	r.add(2, 800)
	r.take(100)
	return r
}

// The stream time of the task follows another input, and says nothing about this one.
func TestNewOwnerTakesNoWatermarkFromAnotherInput(t *testing.T) {
	r := rigBehindOtherInputs(t)
	r.expectTime("at the commit", 700)
	r.commit()
	r.reopen()
	r.pass(10_500)
	r.expect("while the writer is at 100", "")
}

// Between two steps, each offset has the stream time of the task. It says nothing about this input.
func TestCommitBetweenStepsHasTheWatermarkOfAnInputThatIsBehind(t *testing.T) {
	r := newRig(t, "s > window; t > window; a > @r; b > hold > @s, r > map > @t", oneTask, func(r *rig) {
		r.env.Yield = func(int, bool) bool { return true }
	})
	r.add(0, 100, 101, 200)
	for !r.Clocks().Unfinished() && r.step() {
	}
	if r.commit(); !r.Clocks().Unfinished() || r.metaOf(1).Watermark() != -1 {
		t.Errorf("between steps: %v; the input without records is at %d, want -1", r.Clocks().Unfinished(), r.metaOf(1).Watermark())
	}
}

// 598abfd had no watermark for a topic with one writer, and committed the time of the other input.
func TestNewOwnerAtLeastOnceTakesNoWatermarkFromAnotherInputOf598abfd(t *testing.T) {
	r := rigBehindOtherInputs(t)
	r.commit()
	for i := range r.committed {
		m := r.metaOf(i)
		m.Marks = nil
		r.committed[i].Metadata = m.Encode()
	}
	for _, n := range r.sub().Nodes {
		if slices.Contains(n.Parents, r.sub().Inputs[0].Node) {
			n.Lookups = []string{"window"} // as a join has
		}
	}
	r.env.Plan = progress.NewFor(r.graph, func(*graph.Sub) int32 { return 1 }, true)
	r.surveyor.Plan = r.env.Plan
	r.reopen()
	r.pass(10_500)
	r.expect("while the writer is at 100", "")
}

// The new input has no marks, as the offsets of 598abfd, whose stream time counts as read.
func TestNudgedClockOutlivesADeployThatAddsAnInput(t *testing.T) {
	old := newRig(t, "a > process > !out", closeIdle(5))
	old.add(0, 500)
	old.pass(30)
	old.expect("after the idle time", "!out 500")
	old.commit()
	r := newRig(t, "a > process > !out, b > !other", closeIdle(5))
	r.committed = old.committed
	r.reopen()
	r.commit()
	r.reopen()
	if got := r.Clocks().StreamTime(); got != 530 {
		t.Errorf("the second owner after the deploy has the stream time %d, want 530", got)
	}
}
