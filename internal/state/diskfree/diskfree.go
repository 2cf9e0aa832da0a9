// Package diskfree measures the free space of a file system, and what a directory takes of it.
package diskfree

import (
	"path/filepath"
	"strings"
	"sync"
)

var simulated sync.Map // by directory: a func(dir string) int64

// Bytes returns how many more bytes this user can write to the file system of dir.
func Bytes(dir string) (int64, error) {
	for root, free := range simulated.Range {
		if strings.HasPrefix(dir, root.(string)) {
			return free.(func(string) int64)(dir), nil
		}
	}
	return freeBytes(dir)
}

// Simulate makes Bytes call free for the directories below root. Tests fill no real disk.
func Simulate(root string, free func(dir string) int64) (undo func()) {
	root += string(filepath.Separator)
	simulated.Store(root, free)
	return func() { simulated.Delete(root) }
}
