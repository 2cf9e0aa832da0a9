//go:build scenarios

package backfills

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// steps are the requests of the transaction, in their order.
var steps = []kmsg.Key{kmsg.AddOffsetsToTxn, kmsg.TxnOffsetCommit, kmsg.AddPartitionsToTxn, kmsg.EndTxn}

// held is a backfill that has come to a step, and waits there.
type held struct {
	release  chan struct{}
	cancel   context.CancelFunc
	isKilled atomic.Bool
	ended    chan struct{} // then the rest is set
	code     int
	text     string
}

// holdAt starts a backfill. With holdsAll, it also stops renewing its lease at the step.
func (w *world) holdAt(step kmsg.Key, holdsAll bool, args string) *held {
	ctx, cancel := context.WithCancel(w.T.Context())
	h := &held{release: make(chan struct{}), ended: make(chan struct{}), cancel: cancel}
	var isThere atomic.Bool
	w.beforeRequest = func(key kmsg.Key) error {
		if key == step || holdsAll && isThere.Load() {
			isThere.Store(true)
			<-h.release
		}
		if h.isKilled.Load() {
			return net.ErrClosed
		}
		return nil
	}
	go func() {
		defer close(h.ended)
		h.code, h.text = w.command(ctx, execute+args)
	}()
	if !w.Until(time.Minute, isThere.Load) {
		w.T.Fatalf("the command does not come to %s: %s", step.Name(), h.text)
	}
	w.beforeRequest = nil
	return h
}

func (h *held) finish() {
	close(h.release)
	<-h.ended
}

func (h *held) kill() {
	h.isKilled.Store(true)
	h.cancel()
	h.finish()
}

func (w *world) succeeds(h *held) {
	w.T.Helper()
	h.finish()
	if h.code != 0 {
		w.T.Errorf("exit code %d: %s", h.code, h.text)
	}
}

func (w *world) endsLikeTwin() {
	w.T.Helper()
	w.traffic(20)
	w.Settled("app", "usage")
	w.equalsTwin(".table", "-s-changelog", "-groups-changelog")
}

// resumes checks that the application processes records soon after a lease has expired.
func (w *world) resumes() {
	w.T.Helper()
	before := w.records("app-s-changelog")
	w.traffic(1)
	if added := w.records("app-s-changelog", before...); len(added) != 1 {
		w.T.Errorf("one record has written %v", added)
	}
}

func TestFaultAtEachStep(t *testing.T) {
	faults := map[string]func(*world, kmsg.Key){
		"kill": func(w *world, step kmsg.Key) {
			w.holdAt(step, true, "s").kill()
			w.resumes()
			w.exits(0, execute+"s", "s 0 6 0 0")
		},
		"kill without instances": func(w *world, step kmsg.Key) {
			w.stop()
			w.holdAt(step, true, "s").kill()
			w.exits(0, execute+"s", "s 0 6 0 0")
			w.deploy(false)
		},
		"zombie": func(w *world, step kmsg.Key) {
			h := w.holdAt(step, true, "s")
			w.resumes()
			w.succeeds(h)
		},
		"max-pause": func(w *world, step kmsg.Key) {
			h := w.holdAt(step, false, "s --max-pause 5s")
			w.resumes()
			h.finish()
			if !strings.Contains(h.text, "longer than --max-pause") {
				w.T.Error(h.text)
			}
			w.exits(0, execute+"s", "s 0 6 0 0")
		},
		"second command": func(w *world, step kmsg.Key) {
			h := w.holdAt(step, false, "s")
			w.produce(5)
			w.exits(0, execute+"s")
			w.succeeds(h)
		},
		"resume": func(w *world, step kmsg.Key) {
			w.exits(0, "pause --execute")
			h := w.holdAt(step, false, "s")
			w.exits(0, "resume --execute", "Only backfill ends")
			w.traffic(5)
			w.succeeds(h)
		},
		"killed instance": func(w *world, step kmsg.Key) {
			h := w.holdAt(step, false, "s")
			w.produce(5)
			w.running[0].Cable.Unplug()
			w.add(w.config(), false)
			w.succeeds(h)
			w.running[0].Cable.Plug()
		},
		"first instance": func(w *world, step kmsg.Key) {
			w.stop()
			h := w.holdAt(step, false, "s")
			w.produce(5)
			w.deploy(false)
			w.succeeds(h)
		},
	}
	for name, fault := range faults {
		for _, step := range steps {
			inWorld(t, name+"/"+step.Name(), groups, func(w *world) {
				w.history()
				fault(w, step)
				w.endsLikeTwin()
			})
		}
	}
}

func TestOldDiskCatchesUp(t *testing.T) {
	inWorld(t, "stopped", groups, func(w *world) {
		w.history()
		w.stop()
		c := w.config()
		w.add(c, false)
		w.stop()
		w.exits(0, "backfill s --execute --save "+w.T.TempDir())
		w.add(c, false)
		w.endsLikeTwin()
	})
}
