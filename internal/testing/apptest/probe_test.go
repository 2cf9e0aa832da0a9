//go:build scenarios

package apptest

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/topology"
)

// probe returns the status and the body of the answer to a probe.
func probe(h http.Handler) (status int, body string) {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest("GET", "/", nil))
	return w.Code, w.Body.String()
}

// probes compares the answers to all probes.
func (r *Instance) probes(when string, live, ready, started int) {
	r.w.T.Helper()
	for _, p := range []struct {
		name    string
		handler http.Handler
		want    int
	}{{"live", r.App.Live(), live}, {"ready", r.App.Ready(), ready}, {"started", r.App.Started(), started}} {
		if status, body := probe(p.handler); status != p.want {
			r.w.T.Errorf("%s, %s: %d %s, want %d", when, p.name, status, body, p.want)
		}
	}
}

func TestProbesQuoteNoRecord(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "texts": 1}, func(w *World) {
		b := topology.NewUnordered()
		b.Stream(words).Peek(func(_, v string) { panic("bad card " + v) }).To(texts)
		w.Send("words", "k=4111")
		r := w.Start(b, w.Config("app"))
		if err := r.Failed(); !strings.Contains(r.App.Health().Reason, "bad card 4111") {
			t.Errorf("Health lacks the error %v", err)
		}
		for _, h := range []http.Handler{r.App.Live(), r.App.Ready(), r.App.Started()} {
			if _, body := probe(h); strings.Contains(body, "4111") || !strings.Contains(body, "failed") {
				t.Errorf("without a token: %s", body)
			}
		}
	})
}

func TestOnlyAHangingWorkerIsNotAlive(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "texts": 1}, func(w *World) {
		hang := make(chan struct{})
		b := topology.NewUnordered()
		b.Stream(words).Peek(func(_, v string) {
			if v == "hang" {
				<-hang
			}
		}).To(texts)
		r := w.Start(b, w.Config("copy"))
		r.probes("at the start", 200, 503, 503)
		r.Ready()
		w.Send("words", "k=v")
		w.Wait(time.Minute)
		r.probes("while it runs", 200, 200, 200)

		w.Send("words", "k=hang")
		w.Wait(4 * time.Minute)
		r.probes("after four minutes in one function", 200, 200, 200)
		w.Wait(2 * time.Minute)
		if status, body := probe(r.App.Live()); status != 503 || !strings.Contains(body, "worker 0 hangs") {
			t.Errorf("after six minutes in one function: %d %s", status, body)
		}
		close(hang)
		w.Settled("copy", "words")
		r.probes("after the function has returned", 200, 200, 200)

		w.Send("words", "k=v", "k=w")
		r.Cable.Unplug()
		w.Wait(6 * time.Minute)
		r.probes("without brokers", 200, 503, 200)
	})
}
