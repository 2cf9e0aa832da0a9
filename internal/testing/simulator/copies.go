//go:build scenarios

package simulator

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/copying"
)

// In a history with copyMove, all new replicas copy their stores, however small they are.
const (
	copyMove   = "copy"
	copiedTask = "task that runs on a copy from a peer"
)

var errReset = errors.New("connection reset")

// copyFault is what happens to the next copy, after a share of it.
type copyFault struct {
	name  string
	share float64
}

const (
	senderKilled   = "copy whose sender is killed"
	receiverKilled = "copy whose receiver is killed"
	copyStalls     = "copy that stalls"
	copyGarbled    = "copy with a wrong bit"
)

// drawCopies gives a quarter of the histories with disks the move.
func (h *History) drawCopies(forced string) {
	r := rand.New(rand.NewPCG(h.Seed, 1<<35+7))
	if h.Settings.OnDisk && forced == "" && r.IntN(4) == 0 {
		h.Moves = append(h.Moves, h.drawMove(r, copyMove))
	}
	if h.has(copyMove) {
		h.Settings.OnDisk, h.Settings.CheckpointEvery = true, time.Second
	}
}

// copyStores twice replaces an instance by one with an empty disk. The first copy breaks off.
func (s *run) copyStores(r *rand.Rand) {
	s.copyFault.Store(&copyFault{pick(r, senderKilled, receiverKilled, copyStalls, copyGarbled), r.Float64()})
	for range 2 {
		s.sleep(2 * time.Second) // for a checkpoint
		old := s.anyInstance(r)
		if old == nil {
			return
		}
		s.start(old.application, "")
		s.sleep(upTo(r, 5*time.Second))
		if len(s.running(old.application)) > 1 && s.end(old, false) {
			<-old.Ended()
		}
	}
	s.copyFault.Store(nil) // a later kill would be no part of a move
	s.breaking <- struct{}{}
	<-s.breaking
	for _, in := range s.running("") {
		h := in.App.Health()
		for _, c := range h.Copies {
			if c.Done && slices.ContainsFunc(h.Tasks, func(t kolk.TaskHealth) bool { return t.Task == c.Task }) {
				s.reached(copiedTask)
			}
		}
	}
}

// named returns nil if there is no such instance.
func (s *run) named(name string) *process {
	for _, in := range s.processes() {
		if in.name == name {
			return in
		}
	}
	return nil
}

// streamCopy is RoundTrip for a copy. The sender writes while the receiver reads.
func (t transport) streamCopy(q *http.Request) (*http.Response, error) {
	sender, receiver := t.named(q.URL.Host), t.named(t.host)
	if sender == nil || receiver == nil || sender.isKilled.Load() || receiver.isKilled.Load() {
		return nil, errReset
	}
	body, pipe := io.Pipe()
	begun := make(chan struct{})
	out := streamed{httptest.NewRecorder(), pipe, sync.OnceFunc(func() { close(begun) })}
	go func() {
		defer out.begin()
		defer pipe.Close()
		defer context.AfterFunc(q.Context(), func() { pipe.CloseWithError(errReset) })()
		sender.App.Handler().ServeHTTP(out, q)
	}()
	<-begun
	resp := &http.Response{StatusCode: out.Code, Body: body}
	if f := t.copyFault.Load(); f != nil {
		copying.Interrupt(resp, f.share, func(next *byte) error {
			return t.breakCopy(q.Context(), f, sender, receiver, next)
		})
	}
	return resp, nil
}

func (s *run) breakCopy(ctx context.Context, f *copyFault, sender, receiver *process, next *byte) error {
	s.breaking <- struct{}{}
	defer func() { <-s.breaking }()
	if !s.copyFault.CompareAndSwap(f, nil) {
		return nil
	}
	s.tell("%s: from %s to %s, after %.0f %%", f.name, sender.name, receiver.name, 100*f.share)
	s.reached(f.name)
	victim := sender
	switch f.name {
	case copyGarbled:
		*next ^= 1
		return nil
	case copyStalls:
		<-ctx.Done()
		return ctx.Err()
	case receiverKilled:
		victim = receiver
	}
	if s.end(victim, true) {
		s.moving.Go(func() {
			<-victim.Ended()
			s.start(victim.application, victim.dir)
			s.times.disturb(time.Now(), afterFault)
		})
	}
	sleep(ctx.Done(), time.Second)
	return errReset
}

// streamed is a response whose body goes into a pipe.
type streamed struct {
	*httptest.ResponseRecorder
	pipe  *io.PipeWriter
	begin func()
}

// Write implements io.Writer.
func (s streamed) Write(b []byte) (int, error) {
	s.begin()
	return s.pipe.Write(b)
}
