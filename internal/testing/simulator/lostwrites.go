//go:build scenarios

package simulator

import (
	"errors"
	"math/rand/v2"
	"os"
	"time"

	"github.com/kolkstreams/kolk/internal/instance/statedir"
	"github.com/kolkstreams/kolk/internal/testing/powerloss"
)

const (
	lostWritesMove = "lost writes"
	lostWithImage  = "lost writes in a store with an image"
)

// drawLostWrites adds the move to some histories with stores on disk.
func (h *History) drawLostWrites(forced string) {
	r := rand.New(rand.NewPCG(h.Seed, 0x105e))
	if forced == lostWritesMove {
		h.Settings.OnDisk = true
	} else if !h.Settings.OnDisk || r.IntN(4) > 0 {
		return
	}
	h.Moves = append(h.Moves, h.drawMove(r, lostWritesMove))
}

// loseWrites kills an instance, and restarts it on a disk that has lost what was not synced.
func (s *run) loseWrites(r *rand.Rand) {
	s.sleep(upTo(r, time.Second, 25*time.Second, time.Minute)) // for checkpoints and images
	in := s.anyInstance(r)
	if in == nil {
		return
	}
	// An instance that the simulator kills still closes its stores, so copy them while they are open.
	left, err := os.MkdirTemp(s.dir, "crashed")
	if !s.check(err) {
		return
	}
	err = statedir.Copy(s.ctx, in.dir, left)
	if errors.Is(err, statedir.ErrBusy) || !s.check(err) || !s.end(in, true) {
		return
	}
	isReboot := r.IntN(2) == 0
	images, err := powerloss.Imitate(r, left, isReboot)
	s.check(err)
	<-in.Ended()
	s.starting <- struct{}{}
	if !s.isInUse(in.dir) {
		s.tell("the disk of %s loses writes; reboot: %v, images: %d", in.name, isReboot, images)
		s.check(errors.Join(os.RemoveAll(in.dir), os.Rename(left, in.dir)))
		if images > 0 {
			s.reached(lostWithImage)
		}
	}
	<-s.starting
	s.start(in.application, in.dir)
}
