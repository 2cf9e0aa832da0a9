package scale

import (
	"fmt"
	"os"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"
)

// dropPages takes the clean pages of the files below dir out of the page cache. Mappings come first,
// because fadvise leaves mapped pages alone.
func dropPages(pid int, dir string) error {
	maps, err := os.ReadFile(fmt.Sprintf("/proc/%d/maps", pid))
	if err != nil {
		return err
	}
	process, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return fmt.Errorf("open process %d: %w", pid, err)
	}
	defer unix.Close(process)
	for line := range strings.Lines(string(maps)) {
		if !strings.Contains(line, " "+dir+"/") {
			continue
		}
		var from, to uintptr
		if _, err := fmt.Sscanf(line, "%x-%x", &from, &to); err != nil {
			return fmt.Errorf("mapping %q: %w", line, err)
		}
		const most = 1 << 30 // a call takes less than 2 GiB
		for ; from < to; from += most {
			span := [2]uintptr{from, min(to-from, most)}
			_, _, errno := unix.Syscall6(unix.SYS_PROCESS_MADVISE, uintptr(process), uintptr(unsafe.Pointer(&span)), 1,
				unix.MADV_PAGEOUT, 0, 0)
			if errno != 0 && errno != unix.ENOMEM { // ENOMEM: unmapped meanwhile
				return fmt.Errorf("drop mapped pages: process_madvise: %w; it needs Linux 5.10 and CAP_SYS_NICE, "+
					"and -cache 0 runs without it", errno)
			}
		}
	}
	return eachFile(pid, dir, func(f *os.File) error { return unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED) })
}

// checkDroppable refuses a directory whose files are only in memory.
func checkDroppable(dir string) error {
	var fs unix.Statfs_t
	if err := unix.Statfs(dir, &fs); err != nil {
		return fmt.Errorf("file system of TMPDIR %s: %w", dir, err)
	}
	if kind := uint32(fs.Type); kind == unix.TMPFS_MAGIC || kind == unix.RAMFS_MAGIC {
		return fmt.Errorf("TMPDIR %s is on tmpfs or ramfs, so the state would never leave the page cache: "+
			"set TMPDIR to a directory on a disk, or pass -cache 0", dir)
	}
	return nil
}
