package badgerstore

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/kolkstreams/kolk/internal/state/diskimage"
)

const (
	imageName = "IMAGE"
	// imageEvery plus the time between two checkpoints is how much a power loss sets a store back.
	imageEvery = 50 * time.Second
)

type imageHook = diskimage.Hook

// images implements diskimage.Store. It also keeps one image synced and listed in the file IMAGE.
// A timer renews that image, so that it also catches up with a store that has become idle.
//
// Tables are immutable and already synced, so a list of them is a durable checkpoint, and no row
// needs a sync. Each write syncs only the lengths of the logs, which reveals lost writes. In
// return, replaced tables stay until the next image, and a power loss replays about a minute.
type images struct {
	s *Store

	// Store.writing guards these fields.
	lineage   string      // see mark.Lineage
	timer     *time.Timer // nil while the store is too small
	isUrgent  bool        // the next checkpoint does not wait for the timer
	hasWarned bool

	mu    sync.Mutex // is locked after Store.writing, and before segments.mu
	all   []*image   // those that are not released
	saved *image     // the one in IMAGE, or nil
}

// applied is called after each checkpoint, with Store.writing held.
func (m *images) applied() {
	isDue := m.timer == nil || m.isUrgent
	if isDue && m.s.rec.isWorthAnImage() {
		m.renew()
	}
	m.isUrgent = false
}

// Renew implements diskimage.Store.
func (m *images) Renew() bool {
	m.s.writing.Lock()
	defer m.s.writing.Unlock()
	m.isUrgent = true
	if m.timer != nil {
		m.timer.Reset(0)
	}
	return m.timer != nil
}

func (m *images) tick() {
	m.s.writing.Lock()
	defer m.s.writing.Unlock()
	if !m.s.views.closing.Load() {
		m.renew()
	}
}

// renew saves an image unless the saved one is current, and sets the timer. A failure only costs a
// restore after a power loss, so it fails no checkpoint. The caller holds Store.writing.
func (m *images) renew() {
	m.stopTimer()
	if m.s.rec.isWorthAnImage() {
		m.timer = time.AfterFunc(imageEvery, m.tick)
	}
	if m.isCurrent() {
		return
	}
	err := m.save()
	if err != nil {
		m.forget()
	}
	hasFailed := err != nil && !errors.Is(err, errSmall)
	if hasFailed && !m.hasWarned {
		m.s.cfg.Logger.Warn("cannot save an image of the local store; until that succeeds, a power loss "+
			"means a full restore", "error", err)
	}
	m.hasWarned = hasFailed
}

func (m *images) stopTimer() {
	if m.timer != nil {
		m.timer.Stop()
		m.timer = nil
	}
}

func (m *images) isCurrent() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.saved != nil && m.saved.number == m.s.rec.number && !m.saved.takesSpace()
}

// save takes an image and writes IMAGE. Only then does it release the previous image.
func (m *images) save() error {
	im, err := m.take()
	if err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if im.isReleased.Load() {
		return errImageReleased
	}
	err = m.syncNewTables(im)
	if err == nil {
		err = replaceFile(m.s.dir, imageName, im.description.Encode())
	}
	if err != nil {
		m.release(im)
		return err
	}
	m.release(m.saved)
	m.saved = im
	return nil
}

// syncNewTables syncs the directories whose tables have changed since the saved image.
func (m *images) syncNewTables(im *image) error {
	synced := make(map[segmentID][]diskimage.Table)
	if m.saved != nil {
		for _, db := range m.saved.description.Databases {
			synced[idOf(db)] = db.Tables
		}
	}
	for _, db := range im.description.Databases {
		if slices.Equal(db.Tables, synced[idOf(db)]) {
			continue
		}
		dir := databaseDir(m.s.dir, idOf(db))
		// The tables were synced when they were written, except on Windows.
		if err := errors.Join(syncClosed(dir), syncDir(dir)); err != nil {
			return err
		}
	}
	return nil
}

// release ends the holds of an image, which may be nil. The caller holds m.mu.
func (m *images) release(im *image) {
	if im == nil || im.isReleased.Load() {
		return
	}
	im.isReleased.Store(true)
	m.all = slices.DeleteFunc(m.all, func(other *image) bool { return other == im })
	if im.task != nil {
		im.task.unpin()
	}
	for _, h := range im.segments {
		m.s.segs.endHold(h)
	}
}

// forget removes IMAGE, and releases its image.
func (m *images) forget() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.forgetLocked()
}

func (m *images) forgetLocked() {
	// The file must go first: Badger may give the id of a deleted table to a new one.
	err := os.Remove(filepath.Join(m.s.dir, imageName))
	if err == nil {
		err = syncDir(m.s.dir)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		m.s.cfg.Logger.Warn("cannot remove the image of the local store", "error", err)
		return
	}
	m.release(m.saved)
	m.saved = nil
}

// freeSpace releases the images that take extra space. The goroutines of other stores call it too.
func (m *images) freeSpace() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, im := range slices.Clone(m.all) {
		switch {
		case !im.takesSpace():
		case im == m.saved:
			m.s.cfg.Logger.Warn("the disk is nearly full, so the image of the local store is released; " +
				"until the next one, a power loss means a full restore")
			m.forgetLocked()
		default:
			m.release(im)
		}
	}
}

// closed is called once the databases are closed. If they have flushed all rows, it leaves an image
// of them. That image protects the store until the next Open has saved its own.
func (m *images) closed(isFlushed bool) {
	isSaved := isFlushed && m.save() == nil
	if !isSaved {
		m.forget()
	}
	m.releaseAll()
}

// releaseAll releases all images, and leaves IMAGE alone. The caller holds Store.writing.
func (m *images) releaseAll() {
	m.stopTimer()
	diskimage.Unregister(m.s.dir)
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, im := range slices.Clone(m.all) {
		m.release(im)
	}
	m.saved = nil
}
