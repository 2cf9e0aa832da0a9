//go:build scenarios

package sortedcommands

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/instance/pause"
)

// A cut of a dual run is such a pause. A cut-over would lose the results of the waiting records.
func TestPauseAtOffsetsAwaitsTheRecordsThatAnotherPauseKeepsWaiting(t *testing.T) {
	inWorlds(t, func(w *world) {
		ctx, pauses := w.T.Context(), w.Pauses("app")
		w.start("app")
		w.OK(pauses.Prepare(ctx))
		w.stopProducers()
		other := w.Lease("app")
		ends, err := pauses.Ends(ctx, []string{"orders", "prices"})
		w.OK(err)
		atEnds, l := pause.Request{Holder: "test", At: pause.Offsets{}, Others: ends}, pauses.NewLease(ctx, "test")
		defer w.Release(l)

		within, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
		if err := l.Move(within, atEnds); err == nil || !strings.Contains(err.Error(), "another pause keeps records") {
			w.T.Errorf("beside the other pause: %v", err)
		}
		w.Release(other)
		w.OK(l.Move(ctx, atEnds))
		w.compare(0)
	}, ownTopic)
}
