package statedir

import (
	"path/filepath"
	"strconv"
)

// MarkersFile returns the file in which a worker keeps the outcomes of its last transactions while
// a partition has no leader; empty without a state directory.
func (d *Dir) MarkersFile(worker int) string {
	if d.path == "" {
		return ""
	}
	return filepath.Join(d.path, "markers-"+strconv.Itoa(worker))
}
