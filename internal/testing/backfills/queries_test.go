//go:build scenarios

package backfills

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/store"
)

func TestQueriesDuringTheSwap(t *testing.T) {
	var handle store.KeyValueHandle[string, int64]
	declare := func(b build) { handle = b.priced().GroupByKey().Reduce("s", few, sum).Store() }
	for _, commits := range []bool{true, false} {
		inWorld(t, fmt.Sprint("commits=", commits), declare, func(w *world) {
			w.begin(true)
			w.use("ann", 7)
			w.deploy(false)
			reader := w.running[0].App.Store(handle)
			ctx, cancel := context.WithCancel(w.T.Context())
			defer cancel()
			var polled, watched []string
			note := func(seen *[]string, n int64, err error) {
				if ctx.Err() == nil {
					*seen = append(*seen, fmt.Sprint(n, err))
				}
			}
			var readers sync.WaitGroup
			readers.Go(func() {
				for ctx.Err() == nil {
					n, _, err := reader.Get(ctx, "ann")
					if !errors.Is(err, store.ErrRestoring) { // as for any task that opens
						note(&polled, n, err)
					}
					<-time.After(10 * time.Millisecond)
				}
			})
			readers.Go(func() {
				for change, err := range store.Watch(ctx, reader, "ann") {
					note(&watched, change.Value, err)
				}
			})
			h := w.holdAt(kmsg.EndTxn, false, "s")
			w.Slow(kmsg.OffsetFetch, 100*time.Millisecond) // so that queries meet tasks that reopen
			w.Wait(time.Second)
			want := []string{"14 <nil>"}
			if commits {
				w.succeeds(h)
				want = append(want, "7 <nil>")
			} else {
				h.kill()
				w.resumes()
			}
			w.Wait(time.Second)
			cancel()
			readers.Wait()
			polled = slices.Compact(polled)
			if !slices.Equal(polled, want) || !slices.Equal(watched, want) {
				w.T.Errorf("queries saw %q, and the watcher %q; want %q", polled, watched, want)
			}
		})
	}
}
