//go:build scenarios

package worker

import (
	"context"
	"errors"
	"runtime"
	"testing"
	"testing/synctest"
)

// Large stores are loaded a few at a time, within the memory that there is. A small one need not
// wait for them.
func TestSmallLoadsDoNotWaitForLargeOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := NewLoads(64 << 20)
		n := min(3, runtime.GOMAXPROCS(0))
		if all := l.Memory * int64(n+1); all > 64<<20 {
			t.Errorf("%d loads use %d bytes", n+1, all)
		}
		ctx, cancel := context.WithCancel(t.Context())
		var ends []func()
		for range n {
			done, err := l.begin(ctx, 1_000_000)
			if err != nil {
				t.Fatal(err)
			}
			ends = append(ends, done)
		}
		begun := 0
		go func() {
			done, err := l.begin(ctx, 1_000_000)
			if err != nil {
				t.Error(err)
			}
			begun++
			ends = append(ends, done)
		}()
		synctest.Wait()
		if begun != 0 {
			t.Errorf("more than %d large loads run at a time", n)
		}
		done, err := l.begin(ctx, 10)
		if err != nil {
			t.Fatal(err)
		}
		done()
		ends[0]()
		synctest.Wait()
		if begun != 1 {
			t.Error("a load did not begin when another one was done")
		}
		cancel()
		if _, err := l.begin(ctx, 1_000_000); !errors.Is(err, context.Canceled) {
			t.Errorf("a task that is closed got %v", err)
		}
		for _, done := range ends[1:] {
			done()
		}
	})
}
