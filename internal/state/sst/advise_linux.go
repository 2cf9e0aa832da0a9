package sst

import (
	"os"

	"golang.org/x/sys/unix"
)

const canAdvise = true

// adviseRandom turns the read-ahead of pread off. A cursor reads ahead by itself.
func adviseRandom(f *os.File) { _ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_RANDOM) }

// adviseNeed begins to read a part of a file. If that fails, the read itself takes longer.
func adviseNeed(f *os.File, at, size int64) {
	_ = unix.Fadvise(int(f.Fd()), at, size, unix.FADV_WILLNEED)
}
