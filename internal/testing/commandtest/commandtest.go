// Package commandtest runs an operator's commands in the tests of whole applications.
package commandtest

import (
	"io"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/tools/verbs"
)

// Run runs a command of the program "app", checks its exit code, and returns all that it prints.
// The words of line come before args.
func Run(t testing.TB, e *verbs.Env, code int, line string, args ...string) string {
	t.Helper()
	from, to := io.Pipe() // several goroutines print
	root, exited := e.Root("app"), make(chan int, 1)
	root.SetOut(to)
	root.SetErr(to)
	go func() {
		exited <- e.Execute(t.Context(), root, append(strings.Fields(line), args...))
		to.Close()
	}()
	printed, _ := io.ReadAll(from)
	got := <-exited
	if got != code {
		t.Fatalf("%s exits with %d, want %d:\n%s", line, got, code, printed)
	}
	return string(printed)
}

// Printed is a text with single spaces between its words.
type Printed struct {
	T    testing.TB
	Text string
}

// Words returns the output of a command as Printed.
func Words(t testing.TB, output string) Printed {
	return Printed{t, strings.Join(strings.Fields(output), " ")}
}

// Says fails the test unless the text has all parts.
func (p Printed) Says(parts ...string) Printed {
	p.T.Helper()
	for _, part := range parts {
		if !strings.Contains(p.Text, part) {
			p.T.Errorf("%q is missing in: %s", part, p.Text)
		}
	}
	return p
}

// Lacks fails the test if the text has a part.
func (p Printed) Lacks(part string) Printed {
	p.T.Helper()
	if strings.Contains(p.Text, part) {
		p.T.Errorf("%q is in: %s", part, p.Text)
	}
	return p
}
