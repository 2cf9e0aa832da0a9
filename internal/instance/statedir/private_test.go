//go:build unix

package statedir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

func TestOtherUsersCannotEnterTheFolder(t *testing.T) {
	for name, c := range map[string]struct{ before, want fs.FileMode }{
		"new":                  {0, 0o700},
		"open to all":          {0o755, 0o700},
		"opened for its group": {0o750, 0o750},
		"with fsGroup":         {0o775 | fs.ModeSetgid, 0o770 | fs.ModeSetgid},
	} {
		root := t.TempDir()
		path := filepath.Join(root, "app")
		err := os.Chmod(root, 0o755)
		if c.before != 0 {
			err = errors.Join(err, os.Mkdir(path, 0o700), os.Chmod(path, c.before))
		}
		if err != nil {
			t.Fatal(err)
		}
		d, err := Open(root, "app", none)
		if err != nil {
			t.Fatal(err)
		}
		d.Close()
		for path, want := range map[string]fs.FileMode{root: 0o755, path: c.want} {
			info, err := os.Stat(path)
			if err != nil {
				t.Fatal(err)
			}
			if got := info.Mode() &^ fs.ModeDir; got != want {
				t.Errorf("%s: %s has the mode %v, want %v", name, path, got, want)
			}
		}
	}
}
