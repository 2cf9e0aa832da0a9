package main

import (
	"context"
	"database/sql"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
)

func TestMain(m *testing.M) {
	if os.Args[0] == "meter" {
		main()
		return
	}
	m.Run()
}

// meter runs this binary as the service, and returns its output and exit code.
func meter(t *testing.T, args ...string) (string, int) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), os.Args[0], args...)
	cmd.Args[0] = "meter"
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		t.Fatal(err)
	}
	return string(out), cmd.ProcessState.ExitCode()
}

func request(t *testing.T, method, url string) (int, string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(body)
}

func TestServiceHasPageAndCommandsAndStopsItsServerLast(t *testing.T) {
	cluster := kfake.MustCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "usage", "usage-totals"),
		kfake.BrokerConfigs(map[string]string{"group.initial.rebalance.delay.ms": "0"}))
	defer cluster.Close()
	t.Setenv("KOLK_BROKERS", cluster.ListenAddrs()[0])
	t.Setenv("KOLK_STATE_DIR", t.TempDir())
	t.Setenv("KOLK_MIN_FREE_DISK", "1")
	db, err := sql.Open("pgx", "host="+t.TempDir()) // a database that is down must not stop the service
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()

	listens, ended, atShutdown := make(chan string, 1), make(chan error, 1), make(chan string, 1)
	server := &http.Server{Addr: "127.0.0.1:0", BaseContext: func(l net.Listener) context.Context {
		listens <- "http://" + l.Addr().String()
		return t.Context()
	}}
	server.RegisterOnShutdown(func() {
		probe := httptest.NewRecorder()
		server.Handler.ServeHTTP(probe, httptest.NewRequest("GET", "/streams/livez", nil))
		atShutdown <- probe.Body.String()
	})
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	go func() { ended <- run(ctx, slog.New(slog.DiscardHandler), db, server) }()
	var base string
	select {
	case base = <-listens:
	case err := <-ended:
		t.Fatal(err)
	}
	for range time.Tick(20 * time.Millisecond) {
		if status, _ := request(t, "GET", base+"/streams/readyz"); status == http.StatusOK {
			break
		}
	}

	for _, want := range []string{"3\n", "6\n"} {
		if _, got := request(t, "POST", base+"/usage/anna?units=3"); got != want {
			t.Errorf("the total is %q, want %q", got, want)
		}
	}
	if _, page := request(t, "GET", base+"/streams"); !strings.Contains(page, "<html") {
		t.Errorf("the prefix does not lead to the page: %s", page)
	}
	if out, _ := meter(t, "status", "--instance", base+"/streams"); !strings.Contains(out, "SQL SINK") {
		t.Errorf("status lacks the sink:\n%s", out)
	}
	if out, code := meter(t, "state", "get", "sums", "anna", "--instance", base+"/streams"); code != 0 {
		t.Errorf("state get exits with %d:\n%s", code, out)
	}
	if out, code := meter(t, "stauts"); code != 2 {
		t.Errorf("a mistyped command exits with %d:\n%s", code, out)
	}

	stop()
	if err := <-ended; err != nil {
		t.Error(err)
	}
	if state := <-atShutdown; !strings.Contains(state, "stopped") {
		t.Errorf("the server was shut down while kolk was %s", state)
	}
}
