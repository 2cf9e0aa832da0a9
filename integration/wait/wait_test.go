package wait_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kolkstreams/kolk/integration/child"
	"github.com/kolkstreams/kolk/integration/wait"
)

var errNotYet, errBroken = errors.New("not yet"), errors.New("broken")

func TestWaitEndsAtTheFirstOfItsCauses(t *testing.T) {
	for name, c := range map[string]struct {
		limit time.Duration
		third error // what the third check returns
		want  error
		took  time.Duration
	}{
		"success":              {time.Minute, nil, nil, 14 * time.Second},
		"success at the limit": {14 * time.Second, nil, nil, 14 * time.Second},
		"abort":                {time.Minute, wait.Abort(errBroken), errBroken, 14 * time.Second},
		"abort with nil":       {time.Minute, wait.Abort(nil), nil, 14 * time.Second},
		"limit":                {time.Minute, errNotYet, wait.ErrLimit, 63 * time.Second},
		"context":              {0, errNotYet, context.DeadlineExceeded, time.Hour},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			began, checks := time.Now(), 0
			err := wait.For{Limit: c.limit, Every: 7 * time.Second}.Until(ctx, func() error {
				checks++
				if checks == 3 {
					return c.third
				}
				return errNotYet
			})
			if took := time.Since(began); !errors.Is(err, c.want) || took != c.took {
				t.Errorf("%s: %v after %v, want %v after %v", name, err, took, c.want, c.took)
			}
		})
	}
}

// recorder keeps the message that would have ended a test.
type recorder struct {
	testing.TB
	fatal string
}

func (r *recorder) Fatal(args ...any) { r.fatal = fmt.Sprint(args...) }

func TestRequireFailsWithTheLastCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, rows := &recorder{TB: t}, wait.For{What: "rows", Limit: time.Second}
		rows.Require(r, func() error { return errNotYet })
		if want := "wait for rows (last check: not yet): timed out after 1s"; r.fatal != want {
			t.Errorf("%q, want %q", r.fatal, want)
		}
		rows.RequireTrue(r, func() bool { return false })
		if want := "wait for rows (last check: the condition is false): timed out after 1s"; r.fatal != want {
			t.Errorf("%q, want %q", r.fatal, want)
		}
	})
}

func watch(t *testing.T, script string, log io.Writer) wait.For {
	cmd := exec.Command("sh", "-c", script)
	cmd.Stderr = log
	p, err := child.Start(cmd)
	if err != nil {
		t.Fatal(err)
	}
	return wait.For{Limit: time.Minute, Every: time.Millisecond, Watch: []*child.Process{p}}
}

func TestEndOfAWatchedProcessFailsWithItsLog(t *testing.T) {
	file, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	for status, log := range []io.Writer{file, new(bytes.Buffer)} {
		w := watch(t, fmt.Sprint("echo disk full >&2; exit ", status), log)
		err := w.UntilTrue(t.Context(), func() bool { return false })
		want := fmt.Sprintf("has ended (exit status %d):\ndisk full\n", status)
		if errors.Is(err, wait.ErrLimit) || !strings.HasSuffix(fmt.Sprint(err), want) {
			t.Errorf("%v, want %q before the limit", err, want)
		}
	}
}

func TestProcessMayMeetTheConditionAsItEnds(t *testing.T) {
	w := watch(t, "exec sleep 600", nil)
	p := w.Watch[0]
	w.RequireTrue(t, func() bool {
		hadEnded := p.CheckAlive() != nil
		if err := p.Kill(); err != nil {
			t.Fatal(err)
		}
		return hadEnded
	})
}
