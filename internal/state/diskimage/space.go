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

// FreeSpace releases the images that take extra disk space, in the store in dir and the other
// stores of its application, until isLow returns false.
func FreeSpace(dir string, isLow func() bool) {
	if abs, err := filepath.Abs(dir); err == nil {
		dir = abs
	}
	for other, free := range holders.Range {
		if applicationDir(other.(string)) != applicationDir(dir) {
			continue
		}
		if !isLow() {
			return
		}
		free.(func())()
	}
}

// applicationDir returns the directory above tasks/ and globals/, given that of a store.
func applicationDir(store string) string { return filepath.Dir(filepath.Dir(store)) }
