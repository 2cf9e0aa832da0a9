package calls

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kolkstreams/kolk/serde"
)

func pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

func TestCallsStayWithinTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var wakes atomic.Int64
		p := New(t.Context(), Limits{AtOnce: 4, Timeout: 2 * time.Second}, func() { wakes.Add(1) })
		for range 10 {
			p.Start(&Call{Do: func(context.Context) (any, error) { return <-time.After(time.Second), nil }})
		}
		for i, want := range []int{4, 4, 2} { // the wait for a turn is not part of the timeout
			pass(time.Second)
			got := p.Take()
			if len(got) != want || got[0].Err != nil || wakes.Load() != int64(i+1) || p.HasEnded() {
				t.Fatalf("second %d: %d calls have ended, want %d; %d wakes", i+1, len(got), want, wakes.Load())
			}
		}
	})
}

func TestHowCallsFail(t *testing.T) {
	down := &serde.Outage{Err: errors.New("down")}
	for _, c := range []struct {
		name   string
		do     func(ctx context.Context, attempt int) error
		starts []time.Duration // in ms
		err    string
	}{
		{"error", func(context.Context, int) error { return errors.New("no") },
			[]time.Duration{0, 100, 300}, "the last of 3 attempts: no"},
		{"timeout", func(ctx context.Context, _ int) error { <-ctx.Done(); return ctx.Err() },
			[]time.Duration{0, 1100, 2300}, "deadline exceeded"},
		{"panic", func(context.Context, int) error { panic("oops") }, []time.Duration{0}, "panic: oops"},
		{"Goexit", func(context.Context, int) error { runtime.Goexit(); return nil }, []time.Duration{0}, "Goexit"},
		{"outage", func(_ context.Context, attempt int) error {
			if attempt < 10 {
				return down
			}
			return nil
		}, []time.Duration{0, 100, 300, 700, 1500, 3100, 6300, 12700, 22700, 32700}, ""},
		{"outage at the timeout", func(ctx context.Context, attempt int) error {
			if attempt < 4 {
				<-ctx.Done()
				return down
			}
			return nil
		}, []time.Duration{0, 1100, 2300, 3700}, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			p, began := New(t.Context(), Limits{AtOnce: 1, Timeout: time.Second, Retries: 2}, func() {}), time.Now()
			var starts []time.Duration
			p.Start(&Call{Do: func(ctx context.Context) (any, error) {
				starts = append(starts, time.Since(began)/time.Millisecond)
				return nil, c.do(ctx, len(starts))
			}})
			pass(time.Minute)
			err := p.Take()[0].Err
			if !slices.Equal(starts, c.starts) || (err == nil) != (c.err == "") ||
				err != nil && !strings.Contains(err.Error(), c.err) {
				t.Errorf("%s: attempts at %d ms, and the error %v", c.name, starts, err)
			}
			if problem, _ := p.Trouble(); problem != "" || p.running != 0 {
				t.Errorf("%s: %d goroutines, and the trouble %q", c.name, p.running, problem)
			}
		})
	}
}

func TestCallThatIgnoresItsContextFailsAndKeepsItsPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, release := New(t.Context(), Limits{AtOnce: 1, Timeout: time.Second}, func() {}), make(chan struct{})
		p.Start(&Call{Do: func(context.Context) (any, error) { <-release; return "late", nil }})
		pass(2 * time.Second)
		if got := p.Take(); len(got) != 1 || !errors.Is(got[0].Err, context.DeadlineExceeded) {
			t.Fatalf("ended: %v", got)
		}
		p.Cancel()
		p.Start(&Call{Do: func(context.Context) (any, error) { return "next", nil }})
		pass(time.Hour)
		if problem, _ := p.Trouble(); p.HasEnded() || !strings.Contains(problem, "1 calls have not returned") {
			t.Fatalf("trouble %q; a call has ended: %v", problem, p.HasEnded())
		}
		close(release)
		synctest.Wait()
		if got := p.Take(); len(got) != 1 || got[0].Result != "next" {
			t.Fatalf("ended: %v", got)
		}
	})
}

func TestCancelledCallsHaveNoResult(t *testing.T) {
	for _, byParent := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			var started atomic.Int64
			p := New(ctx, Limits{AtOnce: 2, Timeout: time.Hour}, func() {})
			for range 5 {
				p.Start(&Call{Do: func(ctx context.Context) (any, error) {
					started.Add(1)
					<-ctx.Done()
					return nil, ctx.Err()
				}})
			}
			if synctest.Wait(); byParent {
				cancel()
			} else {
				p.Cancel()
			}
			if synctest.Wait(); p.HasEnded() || started.Load() != 2 || p.running != 0 {
				t.Errorf("%d calls have started, %d run, and one has ended: %v", started.Load(), p.running, p.HasEnded())
			}
		})
	}
}
