// Package diskimage is the internal interface to the images of a store on disk. An image is the set
// of tables that make up one checkpoint. A store falls back to its last image after a power loss,
// and sends an image to a peer that has no state. store/badgerstore implements the interfaces.
package diskimage

import (
	"cmp"
	"errors"
	"io"
	"sync/atomic"
)

// ErrNone means that a store cannot provide an image, although nothing has failed.
var ErrNone = errors.New("the store has no image")

// Store takes and installs the images of a backend.
type Store interface {
	// Take pins the tables of the last finished checkpoint. Any goroutine may call it. It waits for
	// a checkpoint that is being written.
	Take() (Image, error)
	// Install reads the tables that follow d in r, checks them, and puts them into a store without
	// rows. A failed transfer or check leaves the store unchanged. After other errors, the store
	// must be opened again.
	Install(d *Description, r io.Reader) error
	// Renew makes the last checkpoint and the next one survive a power loss without the usual
	// delay. It does not wait for the disk. It reports whether the store is large enough for images.
	Renew() bool
}

// Image is a checkpoint whose tables stay on disk until Release.
type Image interface {
	Description() *Description
	// WriteTo writes the description, and then the tables. It fails if the store releases the
	// image meanwhile, because it closes or needs the space.
	io.WriterTo
	// Release may be called more than once, and from any goroutine.
	Release()
}

// Hook carries a Store inside a public backend.
type Hook struct{ s Store }

// With returns the hook for a backend to embed.
func With(s Store) Hook { return Hook{s} }

func (h Hook) imageStore() Store { return h.s }

// Of returns nil if a backend does not support images.
func Of(backend any) Store {
	if h, ok := backend.(interface{ imageStore() Store }); ok {
		return h.imageStore()
	}
	return nil
}

var minSize atomic.Int64

// MinSize returns the size in bytes from which a store has images. A smaller store is restored
// from its changelog in about a second.
func MinSize() int64 { return cmp.Or(minSize.Load(), 64<<20) }

// SetMinSize changes MinSize for the whole process. It is for tests.
func SetMinSize(n int64) (restore func()) {
	before := minSize.Swap(max(n, 1))
	return func() { minSize.Store(before) }
}
