package statedir

import (
	"io/fs"
	"os"
	"path/filepath"
)

// create makes the folder of an application, and keeps other users out of it. The stores below it
// have the modes of the umask.
func create(path string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o777); err != nil { // other users' applications may share it
		return err
	}
	if err := os.MkdirAll(path, 0o700); err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Join(path, "tasks"), 0o755); err != nil {
		return err
	}
	if makePrivate(path) == nil {
		return nil
	}
	// The folder is another user's, as a mounted volume is, so close those below it. An error is no
	// reason to stop: some file systems have no modes.
	for _, name := range []string{"tasks", "globals", "aside"} {
		_ = os.MkdirAll(filepath.Join(path, name), 0o700)
		_ = makePrivate(filepath.Join(path, name))
	}
	return nil
}

// makePrivate closes a folder that is open to all users. Its group may be that of all users too, so
// it keeps its access only with the setgid bit, which Kubernetes' fsGroup sets.
func makePrivate(path string) error {
	info, err := os.Stat(path)
	if err != nil || info.Mode()&0o007 == 0 {
		return err
	}
	if info.Mode()&fs.ModeSetgid != 0 {
		return os.Chmod(path, info.Mode()&^0o007)
	}
	return os.Chmod(path, info.Mode()&^0o077)
}
