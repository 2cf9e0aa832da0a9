package defaults

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// failures keeps the errors of a check, in place of failing the test.
type failures struct {
	testing.TB
	all []string
}

func (f *failures) Errorf(format string, args ...any) {
	f.all = append(f.all, fmt.Sprintf(format, args...))
}

func TestLinesMayBeAddedButNotChangedOrRemoved(t *testing.T) {
	type server struct{ Listen string }
	type released struct {
		Timeout time.Duration
		Retries int
		Server  server
		Hook    func()
	}
	type later struct {
		Timeout time.Duration
		Server  server
		Added   bool
	}
	check := func(config any) []string {
		var l List
		l.AddFields("Config", config)
		f := &failures{TB: t}
		l.Check(f)
		return f.all
	}
	t.Chdir(t.TempDir())
	t.Setenv(recordEnv, "v1")
	check(released{Timeout: time.Second, Retries: 3})
	t.Setenv(recordEnv, "")

	if got := check(released{Timeout: time.Second, Retries: 3, Hook: func() {}}); got != nil {
		t.Errorf("the same defaults give %q", got)
	}
	const restore = "programs of release v1 depend on this; restore it:\n"
	want := []string{
		restore + "Config.Retries = 3, and is gone",
		restore + `Config.Server.Listen = "", and is now :80`,
		restore + "Config.Timeout = 1s, and is now 2s",
	}
	if got := check(later{Timeout: 2 * time.Second, Server: server{":80"}}); !slices.Equal(got, want) {
		t.Errorf("other defaults give\n%q, want\n%q", got, want)
	}
}
