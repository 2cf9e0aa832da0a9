package worker

import (
	"fmt"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/cluster/markers"
)

// openDriver opens the worker's client, after the markers of a former process are confirmed.
func (w *Worker) openDriver(cfg exactlyonce.Config) (_ *exactlyonce.Driver, err error) {
	if env := w.env; env.Guarantee == exactlyonce.ExactlyOnce {
		cfg.Amend, cfg.WasCommitted = w.addPositions, w.wasCommitted
		cfg.BeforeEnd = w.repeatMarkers
		file := env.Dir.MarkersFile(w.index)
		if w.sink.markers, err = markers.Open(env.Context, env.Cluster.Markers(), cfg.TransactionalID, file); err != nil {
			return nil, err
		}
	}
	return exactlyonce.Open(w.env.Context, cfg, w)
}

// checkMarkers is called between transactions, with the outcome of the last one. It reports whether
// the worker may write again.
func (w *Worker) checkMarkers(last exactlyonce.Kind) bool {
	guard := w.sink.markers
	if guard == nil || w.state == failed || last == exactlyonce.Fatal || last == exactlyonce.Abandoned {
		return true
	}
	if guard.Ended(last == exactlyonce.Committed); !guard.IsDue() {
		return true
	}
	w.clock.rest()
	w.gate.open()
	err := guard.Check(w.ctx)
	w.gate.close()
	w.clock.work()
	switch {
	case err == nil:
	case w.ctx.Err() != nil:
		w.state = failed
	default:
		w.fail(fmt.Errorf("worker %d: %w", w.index, err))
	}
	return err == nil
}
