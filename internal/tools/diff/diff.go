// Package diff compares two logs of rows that need not fit into memory.
package diff

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/kolkstreams/kolk/internal/state/extsort"
)

// Log is one side of a comparison. Each side may have a goroutine of its own.
type Log struct{ sorter extsort.Sorter }

// Put copies a row. The last row of a key wins, and a nil value deletes.
func (l *Log) Put(key, value []byte) error { return l.sorter.Add(nil, key, value) }

// Logs are the rows that should be there, and those that are.
type Logs struct {
	Want, Got Log
	dir       string
}

// New returns empty logs. What exceeds memory goes to a new directory in parent, or in the system's
// directory for temporary files if parent is empty.
func New(parent string, memory int64) (*Logs, error) {
	dir, err := os.MkdirTemp(parent, "kolk-diff-")
	if err != nil {
		return nil, fmt.Errorf("create a directory for sorting: %w; set TMPDIR to one that can be written", err)
	}
	// The rest is for growing slices and the garbage collector. Larger runs sort no faster.
	each := min(memory/8, 64<<20)
	return &Logs{
		Want: Log{extsort.Sorter{Dir: filepath.Join(dir, "want"), Memory: each}},
		Got:  Log{extsort.Sorter{Dir: filepath.Join(dir, "got"), Memory: each}},
		dir:  dir,
	}, nil
}

// Close removes the files.
func (l *Logs) Close() error {
	return errors.Join(l.Want.sorter.Discard(), l.Got.sorter.Discard(), os.RemoveAll(l.dir))
}

// Options say how rows are judged and shown. The functions get nil for an absent value.
type Options struct {
	// Show is how many rows the report keeps; all if it is negative.
	Show int
	// Judge, if set, decides about rows whose bytes differ.
	Judge func(key, want, got []byte) (Verdict, error)
	// Row decodes a row that the report keeps.
	Row func(key, want, got []byte) Row
}

// Compare adds all keys to r, in ascending order. Call it once, after the last Put.
func (l *Logs) Compare(ctx context.Context, r *Report, o Options) error {
	var want, got cursor
	if want.rows, want.err = l.Want.sorter.Rows(); want.err != nil {
		return want.err
	}
	defer want.rows.Close()
	if got.rows, got.err = l.Got.sorter.Rows(); got.err != nil {
		return got.err
	}
	defer got.rows.Close()
	for n, order := 0, 0; ; n++ {
		if n%4096 == 0 && ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if order <= 0 {
			want.advance()
		}
		if order >= 0 {
			got.advance()
		}
		if want.err != nil || got.err != nil || want.value == nil && got.value == nil {
			return errors.Join(want.err, got.err)
		}
		var err error
		switch order = want.compare(&got); {
		case order < 0:
			err = r.add(o, want.key, want.value, nil)
		case order > 0:
			err = r.add(o, got.key, nil, got.value)
		case bytes.Equal(want.value, got.value):
			r.Equal++
		default:
			err = r.add(o, want.key, want.value, got.value)
		}
		if err != nil {
			return err
		}
	}
}

// cursor reads the rows that are not deleted. At the end, value is nil.
type cursor struct {
	rows       extsort.Merged
	key, value []byte
	err        error
}

func (c *cursor) advance() {
	for c.value = nil; c.value == nil; {
		var row extsort.Row
		if row, c.err = c.rows.Next(); row == nil || c.err != nil {
			return
		}
		c.key, c.value = row.Key(), row.Value()
	}
}

func (c *cursor) compare(other *cursor) int {
	switch {
	case c.value == nil:
		return 1
	case other.value == nil:
		return -1
	}
	return bytes.Compare(c.key, other.key)
}
