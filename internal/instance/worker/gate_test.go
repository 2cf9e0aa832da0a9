//go:build scenarios

package worker

import (
	"context"
	"errors"
	"sync"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/topology"
)

// A worker counts records without a lock, and waits from time to time. Others look at the count, and
// see only what the worker has between two records.
func TestLooksNeverMeetARecordHalfDone(t *testing.T) {
	var g gate
	var halves [2]int // equal between two records
	stop := make(chan struct{})
	var worker, readers sync.WaitGroup
	worker.Go(func() {
		for n := 0; ; n++ {
			select {
			case <-stop:
				g.open()
				return
			default:
			}
			halves[0]++
			halves[1]++
			if g.asked.Load() {
				g.serve()
			}
			if n%100 == 0 {
				g.open()
				g.close()
			}
		}
	})
	for range 4 {
		readers.Go(func() {
			last := 0
			for range 2000 {
				var seen [2]int
				if err := g.look(t.Context(), func() { seen = halves }); err != nil {
					t.Error(err)
					return
				}
				if seen[0] != seen[1] || seen[0] < last {
					t.Errorf("a look has seen %v after %d", seen, last)
				}
				last = seen[0]
			}
		})
	}
	readers.Wait()
	close(stop)
	worker.Wait()
}

func TestLookEndsWithItsContext(t *testing.T) {
	var g gate
	cause := errors.New("enough")
	ctx, cancel := context.WithCancelCause(t.Context())
	cancel(cause)
	if err := g.look(ctx, func() { t.Error("a look ran after its context ended") }); !errors.Is(err, cause) {
		t.Errorf("error %v", err)
	}
	g.serve()
	g.open()
	ran := false
	if err := g.look(ctx, func() { ran = true }); err != nil || !ran {
		t.Errorf("an open gate: ran %v, error %v", ran, err)
	}
}

// New partitions of an output make the worker roll back outside of a commit. Then it goes on with
// its stores at once, so nobody may look into them.
func TestRollbackLeavesTheGateAsItWas(t *testing.T) {
	b := topology.NewUnordered()
	b.Stream(words).To(words)
	w := clocked(t, b, engine.Env{})
	for _, isOpen := range []bool{false, true} {
		if w.gate.close(); isOpen {
			w.gate.open()
		}
		w.Rollback()
		if w.rollbackErr != nil || w.gate.isOpen != isOpen {
			t.Errorf("open is %v after a rollback, and was %v; error %v", w.gate.isOpen, isOpen, w.rollbackErr)
		}
	}
}
