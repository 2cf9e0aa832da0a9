//go:build scenarios

package engine_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/invariants"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/progress"
)

func TestChecksFindPlantedFaults(t *testing.T) {
	defer func(was bool) { invariants.Enabled = was }(invariants.Enabled)
	invariants.Enabled = true // also beside benchmarks
	for want, c := range map[string]struct {
		sketch string
		fault  func(*rig)
	}{
		"hold:time has gone back from 100 to 99": {"a > hold", func(r *rig) { engine.SetClocksBack(r.Task) }},
		"should be 90, but no flag says": {behind, func(r *rig) {
			r.upstream = 90
			r.ask()()
			engine.ForgetStaleLimits(r.Task)
		}},
		"Wait gives no reason": {"a > process", func(r *rig) { engine.ForgetToLookAhead(r.Task) }},
		"hold:time is 110 after Rollback, but the last commit has 100": {"a > hold", func(r *rig) {
			r.commit()
			r.take(110)
			engine.KeepClocksInRollback(r.Task)
			r.must(r.Rollback())
		}},
	} {
		t.Run(want, func(t *testing.T) {
			r := newRig(t, c.sketch)
			r.take(100)
			defer func() {
				if got := fmt.Sprint(recover()); !strings.Contains(got, want) || !strings.Contains(got, "received  limit") {
					t.Errorf("the panic is %s", got)
				}
			}()
			c.fault(r)
			r.run()
		})
	}
}

func TestTablesInThePackageCommentOfClocks(t *testing.T) {
	r := newRig(t, "orders > @r; r > hold > process > !out")
	text, err := os.ReadFile("clocks/doc.go")
	r.must(err)
	rest := strings.ReplaceAll(string(text), "//\t", "")
	expect := func(step, sent string) {
		t.Helper()
		r.expect(step, sent)
		table, err := r.ClockTable()
		r.must(err)
		_, after, ok := strings.Cut(rest, table.String())
		if !ok {
			t.Errorf("doc.go lacks the table for %q:\n%s", step, table)
			return
		}
		rest = after
	}
	// survey has orders/0 at its end, and orders/1 with some unread records.
	survey := func(first, second, unread int64) {
		r.needs()
		var all []progress.Partition
		add := func(input int, number int32, end, unread int64, m *meta.Meta) {
			in := r.graph.Inputs()[input]
			all = append(all, progress.Partition{Input: in, Next: end - unread, End: end, Limit: engine.NoLimit, Meta: m,
				TopicPartition: progress.TopicPartition{Topic: in.Full("app"), Partition: number}})
		}
		add(0, 0, first, 0, &meta.Meta{PartitionTime: first})
		add(0, 1, 9, unread, &meta.Meta{PartitionTime: second})
		add(1, 0, r.ends[0], 0, r.metaOf(0))
		_, err := r.Answer(r.Question(r.now), r.surveyor.Survey(all, time.UnixMilli(r.now)))
		r.must(err)
		r.run()
		r.needs()
	}
	r.take(500, 100)
	survey(500, 100, 1)
	expect("backlog", "")
	r.take(110)
	survey(500, 110, 0)
	expect("idle partition", "!out 100, !out 110")
	survey(900, 110, 0)
	r.commit()
	r.reopen()
	r.run()
	r.needs()
	expect("restart", "")
	r.now += 10_000
	survey(900, 110, 0)
	expect("nudge", "")
	survey(900, 110, 0)
	expect("timer", "!out 500")
	r.take(1000)
	survey(1000, 110, 0)
	expect("last record", "")
	_, err = r.StopAt(engine.Stop{Stage: engine.Resting, Clocks: clocks.Goal{Round: &progress.Round{Goal: 1030}}})
	r.must(err)
	survey(1000, 110, 0)
	expect("end of the input", "!out 1000")
}

func TestLimitFollowsACorrectionThatEndsAHold(t *testing.T) {
	r := newRig(t, "a > hold > hold2 > !out, a > hold2, a > window")
	r.take(80, 100, 125)
	r.expect("while 100 is held", "")
	r.held["hold"] = nil // as if the correction had erased its rows
	r.must(r.Correct(0, nil, nil))
	r.run()
	r.expect("afterwards", "!out 80, !out 80")
}

func TestLimitFollowsAHoldThatMovesWithItsClock(t *testing.T) {
	r := newRig(t, "a > @r; r > final > hold > !out, r > hold")
	r.take(100, 200)
	r.watermark(150)
	r.expect("at the watermark", "!out 100")
}
