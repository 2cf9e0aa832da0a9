package statedir

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// SetAside moves the directory of a closed task to <StateDir>/<application>/aside, where kolk
// neither reads nor removes it. A store that is damaged, or was open when its machine crashed, is
// set aside in the same cases as an intact one, and its rows may be wrong.
func (d *Dir) SetAside(dir string) error {
	to, _ := d.Aside()
	err := os.MkdirAll(to, 0o755)
	if err == nil {
		to, err = os.MkdirTemp(to, time.Now().UTC().Format("20060102T150405Z-"))
	}
	if err == nil {
		err = os.Rename(dir, filepath.Join(to, strings.TrimPrefix(filepath.Base(dir), removing)))
	}
	if err != nil {
		return fmt.Errorf("%w: set %s aside, which may be the last copy of its stores: %w; move it elsewhere", Err, dir, err)
	}
	return nil
}

// Aside returns where stores are set aside, and whether there are any.
func (d *Dir) Aside() (path string, isUsed bool) {
	if d.path == "" {
		return "", false
	}
	path = filepath.Join(d.path, "aside")
	all, _ := os.ReadDir(path)
	return path, len(all) > 0
}

// labelName is the file in a task's directory that describes its stores as a checkpoint does. It
// can be read when the stores cannot. Every release removes it when it wipes the stores. Without
// the file, such a store is set aside only if all its changelogs are empty, or if one has lost its
// first records.
const labelName = "LABEL"

// Label returns the label of a task's directory, or nil.
func Label(dir string) []byte {
	data, _ := os.ReadFile(filepath.Join(dir, labelName))
	return data
}

// SetLabel replaces the label. A crash of the machine leaves the old one or the new one.
func SetLabel(dir string, data []byte) error {
	return replaceFile(filepath.Join(dir, labelName), data, 0o666)
}
