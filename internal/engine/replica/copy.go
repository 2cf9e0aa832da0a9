package replica

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state/diskimage"
)

const (
	// copyAgainAfter is how long a replica replays instead of copying again. Otherwise it would
	// download an image for ever that passes all checks, and is wiped when it is used.
	copyAgainAfter = 10 * time.Minute
	// shortTail is a number of changelog records that is read quickly without a bulk load.
	shortTail = 100_000
)

// Shared returns the stores on disk for peers to copy; nil unless they are open and have caught up
// once. Any goroutine may call it.
func (r *Replica) Shared() diskimage.Store {
	if s := r.shared.Load(); s != nil {
		return *s
	}
	return nil
}

func (r *Replica) share() { r.shared.Store(new(diskimage.Of(r.disk))) }

// WantsCopy reports whether the disk is empty, and its changelogs are not. Call it after Open.
func (r *Replica) WantsCopy() (bool, error) {
	isEmpty := !r.isFilled && r.disk != nil && r.disk.Data() == nil
	if !isEmpty || time.Since(r.copiedAt) < copyAgainAfter {
		return false, nil
	}
	for slot, d := range r.Sub.Stores {
		if d.InMemory {
			continue
		}
		b, err := r.log.Bounds(slot)
		if err != nil {
			return false, fmt.Errorf("look up the changelog of store %q: %w", d.Name, err)
		}
		if r.limit(slot, b.End, r.committed) > b.Start {
			return true, nil
		}
	}
	return false, nil
}

// CheckImage returns the reason not to download a peer's image with this checkpoint data. Open and
// Plan would find most reasons too, but might then set the image aside as the last copy.
func (r *Replica) CheckImage(data []byte) error {
	found, err := meta.DecodeCheckpoint(data)
	if err != nil {
		return err
	}
	image := &Replica{Config: r.Config, Resolved: r.Resolved, log: r.log, committed: r.committed, found: found}
	if why := image.staleReason(); why != "" {
		return &StaleError{why}
	}
	var covered, tail int64
	for slot, d := range r.Sub.Stores {
		if format, ok := found.StoreFormats[d.Full()]; ok && format != r.formats[d.Full()] {
			return fmt.Errorf("store %q has another format there", d.Name)
		}
		if d.InMemory {
			continue
		}
		has, lacks, err := image.coverage(slot)
		if err != nil {
			return err
		}
		covered, tail = covered+has, tail+lacks
	}
	if covered == 0 || tail > max(covered, shortTail) {
		return errors.New("it lacks most of the changelogs, so a bulk load is faster")
	}
	return nil
}

// coverage returns how many offsets of its changelog a store of an image has, and how many it
// lacks. A table may be ahead of the committed offsets, which are older than the image.
func (r *Replica) coverage(slot int) (has, lacks int64, err error) {
	d := r.Sub.Stores[slot]
	b, err := r.log.Bounds(slot)
	if err != nil {
		return 0, 0, err
	}
	s, isHeld := r.held(slot)
	next := max(s.Next, b.Start)
	has, lacks = next-b.Start, max(0, r.limit(slot, b.End, r.committed)-next)
	if !isHeld && lacks > shortTail {
		return 0, 0, fmt.Errorf("it lacks the large store %q, which only an empty disk loads in bulk", d.Name)
	}
	if s.Next > b.End {
		r.log.Lost(slot, b)
	}
	if why := b.Stale(r.Topic(slot), r.Partition, s.Next); isHeld && why != "" {
		return 0, 0, &StaleError{why}
	}
	return has, lacks, nil
}

// Install fills the empty disk with an image that has passed CheckImage. After an error, another
// image may be tried. EndCopy or Close must follow the last attempt.
func (r *Replica) Install(d *diskimage.Description, tables io.Reader) error {
	return diskimage.Of(r.disk).Install(d, tables)
}

// EndCopy closes the replica. The next Open treats a copy like any other old disk.
func (r *Replica) EndCopy() {
	r.copiedAt = time.Now()
	r.Close()
}
