package statedir

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// UnusedLife is how long state that nothing uses stays on the local disk. By default changelogs
// keep deletes for the same time, so older state would be restored anew in any case.
const UnusedLife = 24 * time.Hour

// removing is the prefix of a folder that is being removed. No store has a name with this prefix.
const removing = "~"

// Retire renames the folders of tasks and global tables that nothing has used for UnusedLife. The
// paths of the folders in use are in used. No task may be opened meanwhile. The caller removes the
// folders that Retire returns, which may take long.
func (d *Dir) Retire(used map[string]bool, log *slog.Logger) (removed []string) {
	if d.path == "" {
		return nil
	}
	for _, parent := range []string{"tasks", "globals"} {
		all, err := os.ReadDir(filepath.Join(d.path, parent))
		if err != nil {
			continue // the folder does not exist
		}
		for _, e := range all {
			from := filepath.Join(d.path, parent, e.Name())
			if !e.IsDir() || used[from] {
				continue
			}
			if !strings.HasPrefix(e.Name(), removing) {
				if time.Since(lastUsed(from)) <= UnusedLife {
					continue
				}
				to := filepath.Join(d.path, parent, removing+e.Name())
				if err := os.Rename(from, to); err != nil {
					log.Warn("cannot remove a folder that nothing uses", "dir", from, "error", err)
					continue
				}
				log.Info("removed local state that nothing uses", "dir", from, "after", UnusedLife)
				os.Remove(from + ".reach")
				from = to
			}
			removed = append(removed, from)
		}
	}
	return removed
}

// lastUsed returns when a file in a folder, or the folder's .reach file, was last written.
func lastUsed(dir string) (at time.Time) {
	files, err := filepath.Glob(filepath.Join(dir, "*"))
	if err != nil {
		return time.Now()
	}
	for _, f := range append(files, dir, dir+".reach") {
		if info, err := os.Stat(f); err == nil && info.ModTime().After(at) {
			at = info.ModTime()
		}
	}
	return at
}
