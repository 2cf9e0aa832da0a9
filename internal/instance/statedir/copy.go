package statedir

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// Peek returns the paths in the directory of an application. It neither locks nor creates anything.
func Peek(root, application string, g *graph.Graph) *Dir {
	d := &Dir{path: filepath.Join(root, application)}
	d.findFolders(g)
	return d
}

// ErrBusy means that a directory was written during each attempt to copy it.
var ErrBusy = errors.New("its files change faster than they can be copied")

// file tells whether a file has changed. Writes through a memory map need not change the time, but
// each of them changes a small file, ENDS.
type file struct {
	size, modified int64
	content        string // of a small file
}

// Copy copies the directory of a task or of a global table, which may be in use. The copy is what a
// kill of the process could have left. Hard links would not do: Badger truncates a file to delete
// it.
func Copy(ctx context.Context, from, to string) error {
	copied := make(map[string]file) // zero unless the file was complete
	for attempt := range 20 {
		if !retry.Sleep(ctx, time.Duration(attempt)*50*time.Millisecond) {
			return context.Cause(ctx)
		}
		before, err := listFiles(from)
		var after map[string]file
		if err == nil {
			err = copyFiles(ctx, from, to, before, copied)
		}
		if err == nil {
			after, err = listFiles(from)
		}
		if !errors.Is(err, fs.ErrNotExist) && (err != nil || maps.Equal(before, after)) {
			return err
		}
	}
	return ErrBusy
}

func listFiles(dir string) (map[string]file, error) {
	all := make(map[string]file)
	return all, fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		if name == "copies" || name == "runs" { // Open would remove them
			return fs.SkipDir
		}
		if err != nil || d.IsDir() || d.Name() == "LOCK" {
			return err
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		var content []byte
		if info.Size() < 1<<10 {
			content, err = os.ReadFile(filepath.Join(dir, name))
		}
		all[name] = file{info.Size(), info.ModTime().UnixNano(), string(content)}
		return err
	})
}

// copyFiles brings a copy up to date. Finished tables are copied once, so later attempts are short.
func copyFiles(ctx context.Context, from, to string, files, copied map[string]file) error {
	for name := range copied {
		if _, ok := files[name]; !ok {
			if err := os.RemoveAll(filepath.Join(to, name)); err != nil {
				return err
			}
		}
	}
	finished := time.Now().Add(-5 * time.Second).UnixNano()
	// In this order the checkpoint record, in rows, is never newer than the segments.
	for _, name := range slices.Sorted(maps.Keys(files)) {
		f := files[name]
		if copied[name] == f {
			continue
		}
		copied[name] = file{}
		if err := copyFile(ctx, filepath.Join(from, name), filepath.Join(to, name), f.size); err != nil {
			return err
		}
		if filepath.Ext(name) == ".sst" && f.modified < finished {
			copied[name] = f
		}
	}
	return nil
}

// copyFile keeps holes, of which Badger's logs mostly consist.
func copyFile(ctx context.Context, from, to string, size int64) (err error) {
	const seekData = 3
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	if err := os.MkdirAll(filepath.Dir(to), 0o700); err != nil {
		return err
	}
	out, err := os.Create(to)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, out.Truncate(size), out.Close()) }()
	block := make([]byte, min(size, 256<<10))
	for at := int64(0); at < size && ctx.Err() == nil; at += int64(len(block)) {
		if runtime.GOOS == "linux" {
			if next, err := in.Seek(at, seekData); err == nil {
				at = next
			} else if errors.Is(err, syscall.ENXIO) {
				break
			}
		}
		n, err := in.ReadAt(block, at)
		if err != nil && err != io.EOF {
			return err
		}
		if bytes.Count(block[:n], []byte{0}) < n {
			if _, err := out.WriteAt(block[:n], at); err != nil {
				return err
			}
		}
	}
	return context.Cause(ctx)
}
