package kolk

import (
	"cmp"
	"context"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/testing/logtest"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// serving returns an App with a server, but without a broker, and a channel that is closed once the
// server runs.
func serving(t *testing.T) (*App, <-chan struct{}) {
	t.Helper()
	b := topology.NewUnordered()
	b.Stream(words).GroupByKey().Count("counts", store.FiniteKeys(10), store.InMemory())
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	joins := make(chan struct{})
	app, err := New(top, Config{Application: "app", Brokers: []string{"127.0.0.1:1"}, HTTP: HTTP{Listen: "127.0.0.1:0"},
		Logger: slog.New(slog.DiscardHandler), Hooks: &Hooks{OnState: func(_, to State) {
			if to == Joining {
				close(joins)
			}
		}}})
	if err != nil {
		t.Fatal(err)
	}
	return app, joins
}

func TestBuiltInServerHasHandlersOfTheUser(t *testing.T) {
	app, joins := serving(t)
	app.Handle("GET /hello/{name}", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.WriteString(w, "hello "+r.PathValue("name"))
	}))
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- app.Run(ctx) }()
	<-joins
	for path, want := range map[string]string{
		"/hello/anna": "hello anna",
		"/stores":     `"store":"counts"`,
		"/health":     `"State": "joining"`,
		"/livez":      "joining",
	} {
		resp, err := http.Get(app.Health().URL + path)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err != nil || resp.StatusCode != http.StatusOK || !strings.Contains(string(body), want) {
			t.Errorf("%s: status %d, %q, %v; want %q", path, resp.StatusCode, body, err, want)
		}
	}
	stop()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

// With an address such as :8080, the group cannot tell other instances where this one is.
func TestStartSaysIfOthersCannotAsk(t *testing.T) {
	for listen, want := range map[string]int{":0": 1, "127.0.0.1:0": 0, "": 0} {
		app, joins := serving(t)
		var log logtest.Buffer
		app.config.HTTP.Listen = listen
		app.config.Logger = slog.New(slog.NewTextHandler(&log, nil))
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- app.Run(ctx) }()
		<-joins
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
		if n := strings.Count(log.String(), "set HTTP.URL"); n != want {
			t.Errorf("listening at %q: %d lines, want %d: %s", listen, n, want, log.String())
		}
	}
}

func TestRunReportsHandlersThatConflict(t *testing.T) {
	app, _ := serving(t)
	app.Handle("/livez", http.NotFoundHandler())
	if err := app.Run(t.Context()); err == nil || !strings.Contains(err.Error(), "/livez") {
		t.Errorf("error %v, want one that names the pattern", err)
	}
}

func TestURLOfAPodMayHaveAnIPv6Address(t *testing.T) {
	for given, want := range map[string]string{
		"http://fd00::7:8080": "http://[fd00::7]:8080", "https://fd00:0:0:0:0:0:0:7:8080/kolk": "https://[fd00:0:0:0:0:0:0:7]:8080/kolk",
		"http://[fd00::7]:8080": "", "http://10.0.0.7:8080": "", "http://fd00::7:80": "",
	} {
		c := Config{HTTP: HTTP{Listen: ":8080", URL: given}}
		if c.fill(); c.HTTP.URL != cmp.Or(want, given) {
			t.Errorf("%s has become %s", given, c.HTTP.URL)
		}
	}
}
