//go:build scenarios

package deploys

import (
	"log/slog"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/logtest"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
)

func TestRebalanceIsLoggedOnlyIfTheTasksHaveChanged(t *testing.T) {
	apptest.Run(t, map[string]int32{"in": 2, "out": 1}, func(w *apptest.World) {
		start := func(log *logtest.Buffer) *apptest.Instance {
			b, text, c := topology.NewUnordered(), serde.String(), w.Config("app")
			b.Stream(topology.NewTopic("in", text, text)).To(topology.NewTopic("out", text, text))
			c.Logger = slog.New(slog.NewTextHandler(log, nil))
			in := w.Start(b, c).Ready()
			w.Wait(time.Minute)
			return in
		}
		var first, second, third logtest.Buffer
		start(&first)
		start(&second)
		w.OK(start(&third).Stop()) // there is no task for it
		w.Wait(time.Minute)
		line := regexp.MustCompile(`assigned tasks".*?( tasks=.*)?\n`)
		for log, want := range map[*logtest.Buffer][]string{
			&first:  {" tasks=2 added=2 removed=0", " tasks=1 added=0 removed=1"},
			&second: {" tasks=1 added=1 removed=0"},
			&third:  nil,
		} {
			var got []string
			for _, m := range line.FindAllStringSubmatch(log.String(), -1) {
				got = append(got, m[1])
			}
			if !slices.Equal(got, want) {
				t.Errorf("got %q, want %q:\n%s", got, want, log)
			}
		}
	})
}
