package savepoint

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/store/badgerstore"
)

// unfinishedDir is in a savepoint while it is written. It shows that the files may be removed.
const unfinishedDir = "unfinished"

const diskRemedy = "free some space, or choose another directory"

var ownFile = regexp.MustCompile(`^([0-9]+-[0-9]+\.zst|manifest\.json)$`)

// CheckDir refuses a directory that has more than the remains of an interrupted Create.
func CheckDir(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	has := func(name string) bool {
		return slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() == name })
	}
	if has(sumFile) {
		return Refuse("%s has a finished savepoint already; use it, or choose another directory", dir)
	}
	isOwn := has(unfinishedDir)
	for _, e := range entries {
		if name := e.Name(); name != unfinishedDir && name != "lost+found" && !(isOwn && ownFile.MatchString(name)) {
			return Refuse("%s is not empty: it has %q; choose a new directory", dir, name)
		}
	}
	return nil
}

// claimDir locks and empties a directory.
func claimDir(dir string) (release func(keep bool), err error) {
	if err := CheckDir(dir); err != nil {
		return nil, err
	}
	marker := filepath.Join(dir, unfinishedDir)
	if err := os.MkdirAll(marker, 0o700); err != nil {
		return nil, err
	}
	lock, err := badgerstore.Lock(marker)
	if errors.Is(err, badgerstore.ErrLocked) {
		return nil, Refuse("another process is writing a savepoint there; wait for it, or choose another directory")
	} else if err != nil {
		return nil, err
	}
	release = func(keep bool) {
		isClean := keep || removeFiles(dir) == nil
		if lock.Close(); isClean {
			os.Remove(filepath.Join(marker, "LOCK"))
			os.Remove(marker)
		}
	}
	if err = CheckDir(dir); err == nil { // another process may have finished meanwhile
		err = removeFiles(dir)
	}
	if err != nil {
		lock.Close()
	}
	return release, err
}

func removeFiles(dir string) error {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if ownFile.MatchString(e.Name()) {
			err = cmp.Or(err, os.Remove(filepath.Join(dir, e.Name())))
		}
	}
	return cmp.Or(err, os.RemoveAll(filepath.Join(dir, unfinishedDir, sumFile)),
		os.RemoveAll(filepath.Join(dir, unfinishedDir, scratchDir)))
}

func appendFile(path string, content []byte, sync bool) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err == nil {
		if _, err = f.Write(content); err == nil && sync {
			err = f.Sync()
		}
		err = cmp.Or(err, f.Close())
	}
	if err != nil {
		return fmt.Errorf("%w; %s", err, diskRemedy)
	}
	return nil
}

// syncDir does what it can: not every file system syncs directories.
func syncDir(dir string) {
	if f, err := os.Open(dir); err == nil {
		_ = f.Sync()
		f.Close()
	}
}

// seal writes the manifest, and then its checksum.
func (x *copier) seal(context.Context) error {
	for _, l := range x.logs {
		if l.Records > 0 {
			l.SHA256 = l.checksum()
			if err := appendFile(x.path(l.topic, l.number), nil, true); err != nil {
				return err
			}
		}
	}
	content, err := json.Marshal(x.Manifest, jsontext.WithIndent(" "))
	if err != nil {
		return err
	}
	x.ID = fmt.Sprintf("%x", sha256.Sum256(content))
	last := filepath.Join(x.Dir, unfinishedDir, sumFile)
	if err := cmp.Or(appendFile(filepath.Join(x.Dir, manifestFile), content, true),
		appendFile(last, []byte(x.ID+"  "+manifestFile+"\n"), true)); err != nil {
		return err
	}
	syncDir(x.Dir)
	defer syncDir(filepath.Join(x.Dir, ".."))
	defer syncDir(x.Dir)
	return os.Rename(last, filepath.Join(x.Dir, sumFile))
}

// RemoveUnfinished removes what killed commands have left in the directories whose paths begin with
// a prefix. Finished savepoints stay, and so do those that are being written.
func RemoveUnfinished(prefix string) {
	parent, name := filepath.Split(prefix)
	entries, _ := os.ReadDir(cmp.Or(parent, ".")) // it only frees space
	for _, e := range entries {
		dir := filepath.Join(parent, e.Name())
		if _, err := os.Stat(filepath.Join(dir, unfinishedDir)); err != nil || !strings.HasPrefix(e.Name(), name) {
			continue
		}
		if release, err := claimDir(dir); err == nil {
			release(false)
			os.Remove(dir)
		}
	}
}
