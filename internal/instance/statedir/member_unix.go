//go:build linux || darwin

package statedir

import "syscall"

func identifyLock(path string) lockID {
	var stat syscall.Stat_t
	err := syscall.Stat(path, &stat)
	if err != nil {
		return lockID{}
	}
	return lockID{Boot: bootID(), Device: uint64(stat.Dev), Inode: stat.Ino}
}
