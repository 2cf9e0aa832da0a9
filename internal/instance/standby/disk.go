package standby

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/diskfree"
	"github.com/kolkstreams/kolk/internal/state/diskimage"
	"github.com/kolkstreams/kolk/store/badgerstore"
)

// Standbys give way to tasks. They delete their stores when less than twice Config.MinFreeDisk is
// free. If a task still finds the disk full, warm-ups do so too, and the task opens again.

var (
	errLowDisk  = fmt.Errorf("%w: less than twice Config.MinFreeDisk is free", badgerstore.ErrDiskFull)
	errTaskDisk = fmt.Errorf("%w: a task needs the space", badgerstore.ErrDiskFull)
)

func isDiskFull(err error) bool { return errors.Is(err, badgerstore.ErrDiskFull) }

// diskUse is an attempt to follow the changelogs.
type diskUse struct {
	abort context.CancelCauseFunc
	ended chan struct{}
}

func (b *standby) dir() string { return b.env.TaskDir(b.lease.Sub, b.id.Partition) }

// usesDisk reports whether the standby has space to give up. The lock is held.
func (b *standby) usesDisk() bool {
	return b.disk != nil && b.wanted.Err() == nil &&
		slices.ContainsFunc(b.lease.Sub.Stores, func(d *state.Decl) bool { return !d.InMemory })
}

// checkDisk ends the attempt of a standby if the disk is nearly full.
func (b *standby) checkDisk() {
	diskimage.FreeSpace(b.dir(), b.isDiskLow) // an image is cheaper to replace than a standby
	if b.isDiskLow() {
		b.update(func() {
			if b.usesDisk() && !b.IsWarmUp {
				b.disk.abort(errLowDisk)
			}
		})
	}
}

func (b *standby) isDiskLow() bool {
	free, err := diskfree.Bytes(filepath.Dir(b.dir()))
	return err == nil && free/2 < b.env.MinFreeDisk
}

// giveWay deletes the closed stores.
func (b *standby) giveWay(cause error) {
	if err := b.lease.Drop(b.logs(b.wanted), cause.Error()); err != nil {
		b.env.Log.Warn("cannot delete the stores of a standby", "task", b.id.String(), "error", err)
	}
	b.update(func() { b.set.freedAt = time.Now() })
}

// FreeDisk makes all standbys delete their stores, and returns a function that waits for that. It
// returns nil if none has stores, and none has deleted them since the given time.
func (s *Set) FreeDisk(since time.Time) (wait func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var uses []*diskUse
	for _, b := range s.kept {
		if b.usesDisk() {
			b.disk.abort(errTaskDisk)
			uses = append(uses, b.disk)
		}
	}
	if len(uses) == 0 && !s.freedAt.After(since) {
		return nil
	}
	return func() {
		for _, use := range uses {
			<-use.ended
		}
	}
}
