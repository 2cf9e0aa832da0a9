//go:build unix

package diskfree

import (
	"io/fs"
	"syscall"
)

func allocated(info fs.FileInfo) int64 { return int64(info.Sys().(*syscall.Stat_t).Blocks) * 512 }
