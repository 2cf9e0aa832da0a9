package retry

import (
	"context"
	"errors"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestAttemptsFollowThePolicy(t *testing.T) {
	const s = time.Second
	isEOF := func(err error) bool { return err == io.EOF }
	for name, c := range map[string]struct {
		policy   Policy
		results  []error // the last one repeats
		deadline time.Duration
		want     []time.Duration // of the attempts
		wantErrs []error
	}{
		"success": {Policy{Pause: s}, []error{io.EOF, io.EOF, nil}, time.Hour, []time.Duration{0, s, 2 * s}, nil},
		"lasting error": {Policy{If: isEOF, Pause: s}, []error{io.EOF, io.ErrShortWrite}, time.Hour,
			[]time.Duration{0, s}, []error{io.ErrShortWrite}},
		"growing pauses": {Policy{Pause: s, MaxPause: 3 * s, Within: 9 * s}, []error{io.EOF}, time.Hour,
			[]time.Duration{0, s, 3 * s, 6 * s, 9 * s}, []error{io.EOF}},
		"context ends": {Policy{Pause: 2 * s}, []error{io.EOF}, 3 * s, []time.Duration{0, 2 * s},
			[]error{io.EOF, context.DeadlineExceeded}},
		"context ended": {Policy{}, []error{io.EOF}, 0, []time.Duration{0}, []error{io.EOF, context.DeadlineExceeded}},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), c.deadline)
			defer cancel()
			var got []time.Duration
			began := time.Now()
			err := c.policy.Do(ctx, func() error {
				got = append(got, time.Since(began))
				return c.results[min(len(got), len(c.results))-1]
			})
			if !slices.Equal(got, c.want) || time.Since(began) > c.deadline {
				t.Errorf("%s: attempts at %v, and the end at %v; want %v", name, got, time.Since(began), c.want)
			}
			for _, e := range []error{io.EOF, io.ErrShortWrite, context.DeadlineExceeded} {
				if errors.Is(err, e) != slices.Contains(c.wantErrs, e) {
					t.Errorf("%s: got %v, want %v", name, err, c.wantErrs)
				}
			}
		})
	}
}
