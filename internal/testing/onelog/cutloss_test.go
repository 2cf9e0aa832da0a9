//go:build scenarios

package onelog

import (
	"fmt"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

func countingMinutes(input func(*topology.Builder) stream) job {
	return func(b *topology.Builder) { finals(input(b).GroupByKey().Windowed(window.Tumbling(minute)).Count("n")) }
}

func bothSources(b *topology.Builder) stream { return b.Stream(in).Merge(b.Stream(other)) }

// "other" pauses three hours before "in".
func TestPauseAtOffsetsMakesNoRecordLate(t *testing.T) {
	repartitioned := func(b *topology.Builder) stream { return bothSources(b).Repartition("a") }
	cases := map[string]struct {
		partitions int32
		at         string
		input      func(*topology.Builder) stream
	}{
		"merged":                     {2, "other/0@1", bothSources},
		"merged, at the end":         {2, "end", bothSources},
		"repartitioned by one task":  {1, "other/0@1", repartitioned},
		"repartitioned by two tasks": {2, "other/0@1", repartitioned},
		"pattern": {1, "other/0@1", func(b *topology.Builder) stream {
			return b.StreamMatching(timed("all"), "^(in|other)$", 1)
		}},
		"the earlier one repartitioned": {1, "other/0@1", func(b *topology.Builder) stream {
			return b.Stream(in).Merge(b.Stream(other).Repartition("a"))
		}},
		"the later one repartitioned": {1, "other/0@1", func(b *topology.Builder) stream {
			return b.Stream(in).Repartition("a").Merge(b.Stream(other))
		}},
	}
	tea := keyIn("tea", 0, 2)
	for name, c := range cases {
		for isOrdered, declare := range map[bool]job{
			false: countingMinutes(c.input), true: ordered(countingMinutes(c.input)),
		} {
			t.Run(fmt.Sprint(name, "/ordered=", isOrdered), func(t *testing.T) {
				inWorld(t, c.partitions, func(w *world) {
					first := event{ID: tea, Ref: tea, At: w.at(-3 * hour)}
					next := event{ID: tea, Ref: tea, At: w.at(-2 * hour)}
					last := event{ID: tea, Ref: tea, At: w.at(-minute)}
					w.send(other, first)
					w.start(kolk.Config{}, declare)
					w.Wait(30 * second)
					w.verb(0, declare, "pause --execute")
					w.send(other, next, last)
					w.send(in, last)
					w.verb(0, declare, "pause --wait 20s --execute --at", c.at)
					w.verb(0, declare, "resume --execute")
					w.Wait(30 * second)
					w.expect(batchFinals([]event{first, next}, minute)...)
				})
			})
		}
	}
}

// Two tasks each merge two topics. The one with the earlier cut is slow, and so overtakes last.
func TestPauseAtOffsetsFollowsTheEarliestCutOfTwoWriters(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		more := timed("more")
		w.Create("more", 1)
		declare := countingMinutes(func(b *topology.Builder) stream {
			slow := b.Stream(rows).Merge(b.Stream(more)).Peek(func(_ string, e event) {
				if e.Kind == "slow" {
					<-time.After(5 * second)
				}
			})
			return bothSources(b).Repartition("a").Merge(slow.Repartition("b"))
		})
		tea := func(age time.Duration) event { return event{ID: "tea", Ref: "tea", At: w.at(-age)} }
		first, last := tea(6*hour), tea(minute)
		first.Kind = "slow"
		w.start(kolk.Config{Workers: 3}, declare)
		w.Wait(5 * second)
		w.verb(0, declare, "pause --execute")
		w.send(in, tea(2*hour), last)
		w.send(other, tea(3*hour), tea(hour), last)
		w.send(rows, first, tea(4*hour), last)
		w.send(more, tea(330*minute), tea(5*hour), last)
		w.verb(0, declare, "pause --at other/0@1 --at more/0@1 --wait 1m --execute")
		w.verb(0, declare, "resume --execute")
		w.Wait(30 * second)
		counted := []event{first, tea(330 * minute), tea(5 * hour), tea(4 * hour), tea(3 * hour), tea(2 * hour), tea(hour)}
		w.expect(batchFinals(counted, minute)...)
	})
}

// "in" runs past the end of both windows. No record follows, so only the watermark can close them.
func TestWindowsOfAPauseAtOffsetsCloseAfterARestart(t *testing.T) {
	inputs := map[string]func(*topology.Builder) stream{
		"merged":        bothSources,
		"repartitioned": func(b *topology.Builder) stream { return bothSources(b).Repartition("a") },
	}
	for name, input := range inputs {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 1, func(w *world) {
				declare := countingMinutes(input)
				tea := func(age time.Duration) event { return event{ID: "tea", Ref: "tea", At: w.at(-age)} }
				counted := []event{tea(4 * hour), tea(3 * hour), tea(2 * hour), tea(hour)}
				r := w.start(kolk.Config{}, declare)
				w.verb(0, declare, "pause --execute")
				w.send(other, counted[:3]...)
				w.send(in, counted[3], tea(minute))
				w.verb(0, declare, "pause --at other/0@2 --wait 1m --execute")
				w.OK(r.Stop())
				w.verb(0, declare, "resume --execute")
				w.start(kolk.Config{}, declare)
				w.Wait(5 * second)
				w.expect(batchFinals(counted, minute)...)
			})
		})
	}
}

// "other" is quiet until the pause holds, and then gets a record that MaxIdle would have waited for.
func TestPauseAtOffsetsDoesNotWaitMaxIdleForAQuietInput(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		declare := countingMinutes(bothSources)
		tea := func(age time.Duration) event { return event{ID: "tea", Ref: "tea", At: w.at(-age)} }
		w.start(kolk.Config{MaxIdle: 10 * minute}, declare)
		w.verb(0, declare, "pause --execute")
		w.send(in, tea(hour), tea(minute))
		w.verb(0, declare, "pause --at in/0@1 --wait 20s --execute")
		w.send(other, tea(2*hour), tea(minute))
		w.verb(0, declare, "resume --execute")
		w.Wait(11 * minute)
		w.expect(batchFinals([]event{tea(2 * hour), tea(hour)}, minute)...)
	})
}
