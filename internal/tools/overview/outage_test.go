//go:build scenarios

package overview_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/instance/serve"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/tools/overview"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
)

// handled answers requests without a network.
type handled struct{ http.Handler }

func (h handled) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w.Result(), nil
}

// inOutage calls check with the status of an application whose LookUpAsync has an outage: once as
// another program makes it of /health, and once as the instance makes it with package cli.
func inOutage(t *testing.T, cause string, check func(*overview.Status, overview.Attention)) {
	apptest.Run(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
		b := topology.NewUnordered()
		b.Stream(topology.NewTopic("in", serde.String(), serde.String())).
			LookUpAsync("score", topology.Calls{AtOnce: 1, Timeout: time.Second},
				func(context.Context, string, string) (string, error) {
					return "", &serde.Outage{Err: errors.New(cause)}
				}).
			To(topology.NewTopic("out", serde.String(), serde.String()))
		top, err := b.Build()
		w.OK(err)
		c := w.Config("app")
		app := w.Start(b, c).Ready().App
		w.Send("in", "a=1")
		w.Wait(10 * time.Second)
		command := func(words ...string) string { return strings.Join(words, " ") }
		plain := app.Handler()
		overview.Mount(app, top, c.HTTP, command)
		for i, h := range []http.Handler{plain, app.Handler()} {
			r := overview.Reader{Application: "app", HTTP: serve.NewClient(serve.Config{Transport: handled{apptest.Local(h)}}),
				Command: command, Within: 10 * time.Second}
			s, err := r.FromInstance(w.T.Context(), "http://app.test")
			w.OK(err)
			at := slices.IndexFunc(s.Attention, func(a overview.Attention) bool { return strings.Contains(a.Problem, cause) })
			if at < 0 || (s.ServedBy != "") != (i == 1) {
				w.T.Fatalf("served by %q: %+v", s.ServedBy, s.Attention)
			}
			check(s, s.Attention[at])
		}
	})
}

func TestOutageOfLookUpAsyncIsCritical(t *testing.T) {
	inOutage(t, "connection refused", func(s *overview.Status, a overview.Attention) {
		if s.State != "degraded" || a.Severity != "critical" || a.Node != "score" || !slices.Equal(a.Tasks, []string{"0_0"}) {
			t.Errorf("the application is %s: %+v", s.State, a)
		}
	})
}

func TestWordsOfAUsersErrorDoNotChangeTheAdvice(t *testing.T) {
	for _, cause := range []string{"the transaction was rolled back", "none of its records have the key 7"} {
		inOutage(t, cause, func(_ *overview.Status, a overview.Attention) {
			if a.Command != "" || a.Kind != "notice" {
				t.Errorf("%+v", a)
			}
		})
	}
}
