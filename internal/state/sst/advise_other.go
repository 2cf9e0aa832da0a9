//go:build !linux

package sst

import "os"

func adviseRandom(*os.File) {}

func adviseNeed(*os.File, int64, int64) {}

// readAndCount counts no waits, since nothing could be read ahead.
func (t *Table) readAndCount(buffer []byte, at int64, size int) ([]byte, error) {
	return t.read(buffer, at, size)
}
