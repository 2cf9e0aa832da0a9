//go:build scenarios

package callers

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/instance/host"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/store"
)

func TestRollingUpdateFailsNoQuery(t *testing.T) {
	const keys = 8
	inWorld(t, topics{"in": 4}, oneTable, func(w *world) {
		w.tune = func(c *kolk.Config) { c.Standbys = 1 }
		old, asked := w.pair()
		for i := range keys {
			w.expect(asked, w.send(asked, in, strconv.Itoa(i), "v"), strconv.Itoa(i), "v")
		}
		var isOver, hasWaited atomic.Bool
		// A task that opens asks for its own offsets. Delaying the other requests too would queue them up.
		w.Fake.ControlKey(int16(kmsg.OffsetFetch), func(r kmsg.Request) (kmsg.Response, error, bool) {
			w.Fake.KeepControl()
			if r.(*kmsg.OffsetFetchRequest).Groups[0].Topics != nil && !isOver.Load() {
				w.Fake.SleepControl(func() { <-time.After(300 * time.Millisecond) })
			}
			return nil, nil, false
		})
		reader := asked.App.Store(w.rows)
		var clients sync.WaitGroup
		for i := range keys {
			clients.Go(func() {
				for ; !isOver.Load(); <-time.After(100 * time.Millisecond) {
					began := time.Now()
					if v, _, err := reader.Get(w.T.Context(), strconv.Itoa(i)); v != "v" || err != nil {
						t.Errorf("key %d is %q, %v", i, v, err)
						return
					}
					hasWaited.CompareAndSwap(false, time.Since(began) > 100*time.Millisecond)
				}
			})
		}
		w.start()
		w.OK(old.Stop())
		w.Wait(3 * time.Second)
		isOver.Store(true)
		clients.Wait()
		if !hasWaited.Load() {
			t.Error("no query has met a task that was moving")
		}
	})
}

func TestQueryWaitsForARestoreWithinItsContextAndFiveSeconds(t *testing.T) {
	inWorld(t, topics{"in": 1}, oneTable, func(w *world) {
		first := w.start()
		w.expect(first, w.send(first, in, "k", "v"), "k", "v")
		w.OK(first.Stop())
		held, c := make(chan struct{}), w.Config("app")
		c.Hooks = &kolk.Hooks{OnRestore: func(kolk.RestoreProgress) { <-held }}
		reader := w.Start(w.builder(), c).App.Store(w.rows)
		w.Wait(10 * time.Second)
		for timeout, want := range map[time.Duration]time.Duration{time.Second: time.Second, time.Hour: 5 * time.Second} {
			ctx, cancel := context.WithTimeout(w.T.Context(), timeout)
			defer cancel()
			began := time.Now()
			_, _, err := reader.Get(ctx, "k")
			if took := time.Since(began); !errors.Is(err, store.ErrRestoring) || took.Round(time.Second) != want {
				t.Errorf("with a timeout of %v: %v, after %v", timeout, err, took)
			}
		}
		time.AfterFunc(2*time.Second, func() { close(held) })
		var got string
		for e, err := range reader.All(w.T.Context()) {
			got += fmt.Sprint(e.Key, "=", e.Value, " ", err)
		}
		if got != "k=v <nil>" {
			t.Errorf("a scan that begins during the restore gives %q", got)
		}
	})
}

// The address of a deleted pod does not refuse connections: it does not answer.
func TestQueryDoesNotHangAtASilentAddress(t *testing.T) {
	inWorld(t, topics{"in": 2}, oneTable, func(w *world) {
		var silentUntil atomic.Pointer[time.Time]
		silentUntil.Store(new(time.Now()))
		transport := &http.Transport{DisableKeepAlives: true}
		transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
			if time.Now().Before(*silentUntil.Load()) {
				<-w.T.Context().Done()
				return nil, w.T.Context().Err()
			}
			return w.Net.DialContext(ctx, network, address)
		}
		first := w.start()
		w.expect(first, w.send(first, in, "k", "v"), "k", "v")
		c := w.Config("app")
		c.HTTP.Transport = transport
		reader := w.Start(w.builder(), c).Ready().App.Store(w.rows)
		w.Wait(15 * time.Second)
		for _, c := range []struct {
			silence, took time.Duration
			want          error
		}{{time.Second, 2 * time.Second, nil}, {time.Hour, 6 * time.Second, store.ErrUnreachable}} {
			began := time.Now()
			silentUntil.Store(new(began.Add(c.silence)))
			var got error
			for _, err := range reader.Prefix(w.T.Context(), []byte("none")) {
				got = err
			}
			if took := time.Since(began); !errors.Is(got, c.want) || took.Round(time.Second) != c.took {
				t.Errorf("with a silence of %v: %v, after %v", c.silence, got, took)
			}
		}
	})
}

func TestStoppedInstanceTellsClientsToTryAgain(t *testing.T) {
	inWorld(t, topics{"in": 1}, oneTable, func(w *world) {
		a := w.start()
		w.OK(a.Stop())
		response := httptest.NewRecorder()
		apptest.Local(a.App.Handler()).ServeHTTP(response, httptest.NewRequest("GET", "http://localhost/stores/rows?key=k", nil))
		if response.Code != http.StatusServiceUnavailable {
			t.Errorf("status %d: %s", response.Code, response.Body)
		}
	})
}

// serve starts an instance that has the key "k", with a handler in its built-in server. get returns
// the body of a response, and whether its connection is closed.
func (w *world) serve(handle func(store.KeyValueReader[string, string], *http.Request) string) (
	_ *apptest.Instance, get func(pause string) string) {
	top, err := w.builder().Build()
	w.OK(err)
	c := w.Config("app")
	c.HTTP = kolk.HTTP{Listen: "localhost:8080", Authorize: func(*http.Request) error { return nil }}
	r, err := apptest.Launch(top, c, w.Net.DialContext, func(a *kolk.App) {
		host.Of(a).Listen = w.Net.Listen
		a.Handle("GET /wait/{pause}", http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
			fmt.Fprint(rw, handle(a.Store(w.rows), r))
		}))
	})
	w.OK(err)
	w.OK(r.App.WaitReady(w.T.Context()))
	w.expect(r, w.send(r, in, "k", "v"), "k", "v")
	w.Wait(time.Second)
	return r, func(pause string) string {
		client := http.Client{Transport: &http.Transport{DialContext: w.Net.DialContext}}
		defer client.CloseIdleConnections()
		response, err := client.Get("http://localhost:8080/wait/" + pause)
		if err != nil {
			return "no response"
		}
		defer response.Body.Close()
		body, _ := io.ReadAll(response.Body)
		return fmt.Sprintf("%s, closed: %v", body, response.Close)
	}
}

func TestStopLetsHandlersFinish(t *testing.T) {
	readAfterAWhile := func(rows store.KeyValueReader[string, string], r *http.Request) string {
		pause, _ := time.ParseDuration(r.PathValue("pause"))
		select {
		case <-time.After(pause):
		case <-r.Context().Done():
		}
		v, _, err := rows.Get(r.Context(), "k")
		if errors.Is(err, kolk.ErrClosed) {
			return "stopped"
		}
		return v
	}
	for _, c := range []struct {
		pause, want string
		stop        time.Duration
	}{
		{"4s", "v, closed: false", 3 * time.Second},
		{"20s", "stopped, closed: true", 19 * time.Second},
		{"1h", "no response", 30 * time.Second},
	} {
		inWorld(t, topics{"in": 1}, oneTable, func(w *world) {
			a, get := w.serve(readAfterAWhile)
			early, late := make(chan string), make(chan string)
			go func() { early <- get(c.pause) }()
			w.Wait(time.Second)
			time.AfterFunc(time.Second, func() { late <- get("0s") })
			began := time.Now()
			w.OK(a.Stop())
			if got, took := <-early, time.Since(began); got != c.want || (took-c.stop).Abs() > time.Second {
				t.Errorf("a handler that takes %s: %q after a stop of %v, want %q after %v", c.pause, got, took, c.want, c.stop)
			}
			if got := <-late; got != "v, closed: true" {
				t.Errorf("a request during the stop: %q", got)
			}
		})
	}
}

func TestStopDoesNotWaitForAHandlerThatWatches(t *testing.T) {
	inWorld(t, topics{"in": 1}, oneTable, func(w *world) {
		a, get := w.serve(func(rows store.KeyValueReader[string, string], r *http.Request) string {
			var last error
			for _, err := range store.Watch(r.Context(), rows, "k") {
				last = err
			}
			return fmt.Sprint("stopped: ", errors.Is(last, kolk.ErrClosed))
		})
		response := make(chan string)
		go func() { response <- get("0s") }()
		w.Wait(time.Second)
		began := time.Now()
		w.OK(a.Stop())
		if got, took := <-response, time.Since(began); got != "stopped: true, closed: true" || took > time.Second {
			t.Errorf("%q, after a stop of %v", got, took)
		}
	})
}
