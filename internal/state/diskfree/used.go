package diskfree

import (
	"io/fs"
	"path/filepath"
)

// Used returns the space that the files below dir take, and their number. Holes do not count:
// Badger creates large files that consist of them. Files that cannot be read are left out, because
// compactions delete some meanwhile.
func Used(dir string) (bytes int64, files int) {
	_ = filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return nil
		}
		if info, err := d.Info(); err == nil {
			bytes, files = bytes+allocated(info), files+1
		}
		return nil
	})
	return bytes, files
}
