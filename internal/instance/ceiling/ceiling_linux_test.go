package ceiling

import (
	"os"
	"syscall"
	"testing"
)

func TestFiguresAreThoseOfTheKernel(t *testing.T) {
	var want syscall.Rlimit
	err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &want)
	w := Watcher{Proc: os.DirFS("/proc")}
	if got := w.number("self/limits", "Max open files"); err != nil || uint64(got) != want.Cur {
		t.Errorf("the limit of open files is %d, want %d; %v", got, want.Cur, err)
	}
	if n, err := w.lines("self/maps"); err != nil || n == 0 {
		t.Errorf("%d mappings, %v", n, err)
	}
}
