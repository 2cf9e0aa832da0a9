package diskimage

import (
	"path/filepath"
	"sync"
)

// holders has a func() for each open store that has taken an image, by the store's directory.
var holders sync.Map

// Register makes FreeSpace call free for the store in dir, which is an absolute path.
func Register(dir string, free func()) { holders.Store(dir, free) }

// Unregister reverts Register.
func Unregister(dir string) { holders.Delete(dir) }

// FreeSpace releases the images that take extra disk space, in the store in dir and its siblings,
// until isLow returns false.
func FreeSpace(dir string, isLow func() bool) {
	if abs, err := filepath.Abs(dir); err == nil {
		dir = abs
	}
	for other, free := range holders.Range {
		if filepath.Dir(other.(string)) != filepath.Dir(dir) {
			continue
		}
		if !isLow() {
			return
		}
		free.(func())()
	}
}
