//go:build scenarios

package deploys

import (
	"errors"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

func hourly(b *topology.Builder, offset time.Duration) topology.WindowTable[string, int64] {
	return b.Stream(topic("in")).GroupByKey().Windowed(window.Tumbling(time.Hour).Offset(offset)).Count("hourly")
}

func TestAnotherWindowOffsetIsRefused(t *testing.T) {
	from := func(minutes time.Duration) job { return func(b *topology.Builder) { hourly(b, minutes*time.Minute) } }
	for name, c := range map[string]struct {
		before, after time.Duration
		want          string
	}{
		"added":       {0, 15, "was windowed(string,1h0m0s) and is offset(15m0s)windowed"},
		"changed":     {15, 30, "is offset(30m0s)windowed"},
		"rolled back": {15, 0, "is windowed"},
	} {
		inWorld(t, name, func(w *world) {
			w.deploy(from(c.before))
			w.send("in", "a=x")
			w.stop()
			w.expectText(w.wholePlan(from(c.after)).Refusals, c.want, true)
			err := w.Start(builder(from(c.after)), w.Config("app")).Failed()
			if !errors.Is(err, kolk.ErrIncompatible) {
				w.T.Errorf("got %v, want ErrIncompatible", err)
			}
			w.expectText(err, c.want, true)
			w.deploy(from(c.before - 60)) // the same windows
		})
	}
}
