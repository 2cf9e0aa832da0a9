package scale

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// diskBytes returns how much a process has read from disks, and written to them.
func diskBytes(pid int) (read, written int64, err error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
	if err == nil {
		_, rest, _ := strings.Cut(string(text), "\nread_bytes:")
		_, err = fmt.Sscanf(rest, "%d\nwrite_bytes: %d", &read, &written)
	}
	if err != nil {
		return 0, 0, fmt.Errorf("read the I/O counters of a process, which needs Linux: %w", err)
	}
	return read, written, nil
}

// imitateCache drops the clean pages below dir whenever the process has read and written size bytes,
// until ctx ends.
func imitateCache(ctx context.Context, pid int, dir string, size int64) error {
	for last := int64(0); sleep(ctx, 20*time.Millisecond) == nil; {
		read, written, err := diskBytes(pid)
		if err == nil && read+written-last >= size {
			last, err = read+written, dropPages(pid, dir)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// descriptors returns a link for each open file of a process.
func descriptors(pid int) []string {
	links, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid)) // the pattern is valid
	return links
}

// eachFile visits the files below dir, also deleted ones that the process still has open.
func eachFile(pid int, dir string, visit func(*os.File) error) (err error) {
	var paths []string
	for _, link := range descriptors(pid) {
		if to, _ := os.Readlink(link); strings.HasPrefix(to, dir+"/") && strings.HasSuffix(to, " (deleted)") {
			paths = append(paths, link)
		}
	}
	filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			paths = append(paths, path)
		}
		return nil // files come and go
	})
	for _, path := range paths {
		if f, failed := os.Open(path); failed == nil {
			err = errors.Join(err, visit(f), f.Close())
		} else if !errors.Is(failed, fs.ErrNotExist) {
			err = errors.Join(err, failed)
		}
	}
	return err
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return context.Cause(ctx)
}
