//go:build linux || darwin

package badgerstore

import (
	"log/slog"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// closesOnWrite closes a file when something is logged.
type closesOnWrite struct{ f *os.File }

func (c closesOnWrite) Write(b []byte) (int, error) { return len(b), c.f.Close() }

// Between fork and exec, a child process has a copy of every descriptor.
func TestStoreReopensWhileAChildProcessStarts(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir := t.TempDir()
	s := open(t, dir, Config{MinFree: 1})
	inherited, err := syscall.Dup(int(s.lock.Fd()))
	check(err)
	defer syscall.Close(inherited)
	check(s.Close(true))

	rows, err := os.Open(filepath.Join(dir, rowsName))
	check(err)
	check(syscall.Flock(int(rows.Fd()), syscall.LOCK_EX))
	log := slog.New(slog.NewTextHandler(closesOnWrite{rows}, &slog.HandlerOptions{Level: slog.LevelDebug}))
	check(open(t, dir, Config{MinFree: 1, Logger: log}).Close(true))
}
