package proxy

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// newPreciseSleeper uses a timer of the kernel. On Linux, Go's timers fire up to a millisecond late,
// which could double a round trip of 2 ms.
func newPreciseSleeper() sleeper {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return newPlainSleeper()
	}
	timer, expirations := os.NewFile(uintptr(fd), "timer"), make([]byte, 8)
	sleep := func(d time.Duration) {
		if d <= 0 {
			return // zero would disarm the timer
		}
		err := unix.TimerfdSettime(fd, 0, &unix.ItimerSpec{Value: unix.NsecToTimespec(int64(d))}, nil)
		if err == nil {
			_, err = timer.Read(expirations)
		}
		if err != nil {
			time.Sleep(d)
		}
	}
	return sleeper{sleep, func() { timer.Close() }}
}
