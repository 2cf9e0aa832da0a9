package statedir

import (
	"os"
	"path/filepath"

	"github.com/kolkstreams/kolk/internal/state/diskfree"
)

// TaskName returns the name that Usage gives a task's folder.
func (d *Dir) TaskName(folder string, partition int32) string {
	return "tasks/" + filepath.Base(d.Task(folder, partition))
}

// Usage returns the bytes on disk of each folder with stores, by a name such as "tasks/totals_3",
// and the number of their files. It is nil without a state directory.
func (d *Dir) Usage() (bytes map[string]int64, files int) {
	if d.path == "" {
		return nil, 0
	}
	var names []string
	if _, isUsed := d.Aside(); isUsed {
		names = append(names, "aside")
	}
	for _, parent := range []string{"tasks", "globals"} {
		entries, _ := os.ReadDir(filepath.Join(d.path, parent)) // there may be no globals
		for _, e := range entries {
			if e.IsDir() {
				names = append(names, parent+"/"+e.Name())
			}
		}
	}
	bytes = make(map[string]int64, len(names))
	for _, name := range names {
		size, n := diskfree.Used(filepath.Join(d.path, name))
		bytes[name], files = size, files+n
	}
	return bytes, files
}

// Free returns the free bytes of the file system, if they are known.
func (d *Dir) Free() (bytes int64, isKnown bool) {
	if d.path == "" {
		return 0, false
	}
	bytes, err := diskfree.Bytes(d.path)
	return bytes, err == nil
}
