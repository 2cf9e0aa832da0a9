//go:build scenarios

package onelog

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

const lateWarning = "the remaining records may be late"

func countingMinutes(input func(*topology.Builder) stream) job {
	return func(b *topology.Builder) { finals(input(b).GroupByKey().Windowed(window.Tumbling(minute)).Count("n")) }
}

func bothSources(b *topology.Builder) stream { return b.Stream(in).Merge(b.Stream(other)) }

// "other" pauses three hours before "in". The command must warn just where that loses a record.
func TestPauseAtOffsetsWarnsIfItCanMakeRecordsLate(t *testing.T) {
	repartitioned := func(b *topology.Builder) stream { return bothSources(b).Repartition("a") }
	cases := map[string]struct {
		partitions int32
		at         string
		warns      bool
		input      func(*topology.Builder) stream
	}{
		"merged":                     {2, "other/0@1", true, bothSources},
		"merged, at the end":         {2, "end", false, bothSources},
		"repartitioned by one task":  {1, "other/0@1", true, repartitioned},
		"repartitioned by two tasks": {2, "other/0@1", false, repartitioned},
		"pattern": {1, "other/0@1", true, func(b *topology.Builder) stream {
			return b.StreamMatching(timed("all"), "^(in|other)$", 1)
		}},
		"the earlier one repartitioned": {1, "other/0@1", false, func(b *topology.Builder) stream {
			return b.Stream(in).Merge(b.Stream(other).Repartition("a"))
		}},
		"the later one repartitioned": {1, "other/0@1", false, func(b *topology.Builder) stream {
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
					printed := w.verb(0, declare, "pause --wait 1m --execute --at", c.at)
					if strings.Contains(printed, lateWarning) != c.warns {
						t.Errorf("want a warning: %v; got:\n%s", c.warns, printed)
					}
					w.verb(0, declare, "resume --execute")
					w.Wait(30 * second)
					if c.warns {
						w.expect(batchFinals([]event{first}, minute)...)
					} else {
						w.expect(batchFinals([]event{first, next}, minute)...)
					}
				})
			})
		}
	}
}

func TestPauseWarningIsInThePlanAndInTheLogOfPauseAt(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		log, err := os.Create(filepath.Join(t.TempDir(), "log"))
		w.OK(err)
		defer log.Close()
		declare := func(b *topology.Builder) {
			numbers(b.Stream(in).JoinTable(b.Table("rows", rows, store.TTL(hour)), mix))
		}
		config := w.Config("app")
		config.Logger = slog.New(slog.NewTextHandler(log, nil))
		r := w.Start(builder(declare), config).Ready()
		w.OK(r.App.PauseAt(w.T.Context(), "", map[string]map[int32]int64{"in": {0: 0}}))
		logged, err := os.ReadFile(log.Name())
		w.OK(err)
		for _, got := range []string{
			string(logged), w.verb(0, declare, "pause --at in/0@1"), w.verb(0, declare, "pause --at in/0@1 -o json"),
		} {
			if !strings.Contains(got, lateWarning) {
				t.Errorf("no warning in:\n%s", got)
			}
		}
	})
}

func TestPauseWarningCoversTimersOfMergedSources(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		declare := func(b *topology.Builder) { numbers(endTimer{after: hour}.on("due", bothSources(b))) }
		got := w.verb(0, declare, "pause --at in/0@1")
		if !strings.Contains(got, lateWarning) {
			t.Errorf("no warning in:\n%s", got)
		}
	})
}
