package failover

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kolkstreams/kolk/internal/instance/serve"
)

// script gives each request its next body, status or error, and then refuses all connections.
type script []any

func (s *script) RoundTrip(*http.Request) (*http.Response, error) {
	if len(*s) == 0 {
		return nil, syscall.ECONNREFUSED
	}
	next := (*s)[0]
	*s = (*s)[1:]
	switch next := next.(type) {
	case string:
		return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(next))}, nil
	case int:
		return &http.Response{StatusCode: next, Body: http.NoBody}, nil
	}
	return nil, next.(error)
}

func TestOnlyABreakAndARefusalRemove(t *testing.T) {
	line := func(member string) string { return `{"process":"p","incarnation":"1","member":"` + member + "\"}\n" }
	for name, c := range map[string]struct {
		script  script
		removed string
	}{
		"death":                {script{line("a")}, "a"},
		"new member id":        {script{line("a") + line("b")}, "b"},
		"listener closes last": {script{line("a"), syscall.ECONNRESET, io.EOF}, "a"},
		"reached late":         {script{syscall.ECONNREFUSED, 503, line("a")}, "a"},
		"never reached":        {nil, ""},
		"stop":                 {script{line("a") + line("")}, ""},
		"torn last line":       {script{line("a") + line("")[:9]}, ""},
		"older successor":      {script{line("a"), 404}, ""},
		"another instance":     {script{`{"process":"q","member":"a"}`}, ""},
		"another handler":      {script{"<html>"}, ""},
		"refused much later":   {append(script{line("a")}, slices.Repeat(script{syscall.ETIMEDOUT}, 10)...), ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			var removed string
			NewMonitor(t.Context(), Config{
				Client: serve.NewClient(serve.Config{Transport: &c.script}), Log: slog.New(slog.DiscardHandler),
				IsCovered: func(string) bool { return true },
				Remove:    func(_ context.Context, member string) error { removed += member; return nil },
			}).Follow([]Owner{{Process: "p", URL: "http://owner"}})
			<-time.After(5 * time.Minute)
			synctest.Wait()
			if removed != c.removed {
				t.Errorf("%s: removed %q, want %q", name, removed, c.removed)
			}
		})
	}
}
