//go:build scenarios

package deploys

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// version stores its inputs in a table, downstream of some repartition topics.
type version struct{ inputs, hops string }

// server is an instance that the others can query.
type server struct {
	*apptest.Instance
	rows store.KeyValueHandle[string, string]
}

// serve starts an instance on a port of the virtual network. wrap may be nil.
func (w *world) serve(v version, port, workers int, wrap func(http.Handler) http.Handler) server {
	b, inputs := topology.NewUnordered(), strings.Fields(v.inputs)
	s := b.Stream(topic(inputs[0]))
	for _, name := range inputs[1:] {
		s = s.Merge(b.Stream(topic(name)))
	}
	for name := range strings.FieldsSeq(v.hops) {
		s = s.Repartition(name)
	}
	rows := s.ToTable("rows", few).Store()
	address, transport := fmt.Sprint("localhost:", port), &http.Transport{DialContext: w.Net.DialContext}
	c := w.Config("app")
	c.Workers, c.HTTP = workers, kolk.HTTP{URL: "http://" + address, Transport: transport}
	r := w.Start(b, c)
	l, err := w.Net.Listen("tcp", address)
	w.OK(err)
	web := &http.Server{Handler: apptest.Local(r.App.Handler())}
	if wrap != nil {
		web.Handler = wrap(web.Handler)
	}
	go web.Serve(l)
	w.T.Cleanup(func() {
		web.Close()
		transport.CloseIdleConnections()
	})
	r.Ready()
	w.Wait(10 * time.Second)
	return server{r, rows}
}

// readOwnWrite fails the test if a read with a token returns another value than was sent.
func (w *world) readOwnWrite(s server, input, value string) error {
	w.T.Helper()
	token, err := s.App.Send(w.T.Context(), topic(input), "k", value)
	w.OK(err)
	got, _, err := s.App.Store(s.rows).Get(store.After(w.T.Context(), token), "k")
	if err == nil && got != value {
		w.T.Errorf("the read with the token of %q returns %q", value, got)
	}
	return err
}

func TestTokenHoldsInARollingDeploy(t *testing.T) {
	for name, c := range map[string]struct{ before, after version }{
		"added topic":   {version{"in", "r"}, version{"in", "first r"}},
		"removed topic": {version{"in", "first r"}, version{"in", "r"}},
		"added input":   {version{"in", "r"}, version{"in other", "r"}},
	} {
		inWorld(t, name, func(w *world) {
			old := w.serve(c.before, 8001, 2, nil)
			w.OK(w.readOwnWrite(old, "in", "0"))
			next := w.serve(c.after, 8002, 1, nil)
			for _, value := range []string{"1", "2", "3"} {
				w.OK(w.readOwnWrite(next, "in", value))
			}
			w.OK(old.Stop())
			w.OK(w.readOwnWrite(next, "in", "4"))
		})
	}
}

func TestTokenOfANewInputWaitsForItsVersion(t *testing.T) {
	inWorld(t, "added input", func(w *world) {
		old := w.serve(version{"in", "r"}, 8001, 2, nil)
		next := w.serve(version{"in other", "r"}, 8002, 1, nil)
		time.AfterFunc(3*time.Second, func() { old.Stop() })
		w.OK(w.readOwnWrite(next, "other", "1"))
	})
}

// withoutDelegation answers like release 0.4.0: with no entry if a query has marks only in Since.
func withoutDelegation(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		// Eight empty fields precede Since, and six precede After.
		if strings.Contains(string(body), strings.Repeat("\x00", 8)+"\x01\x02in") {
			w.Write([]byte{0})
			return
		}
		r.Body = io.NopCloser(strings.NewReader(string(body)))
		next.ServeHTTP(w, r)
	})
}

func TestTokenBesideAReleaseWithoutDelegation(t *testing.T) {
	for name, c := range map[string]struct {
		before, after version
		want          error
	}{
		"added topic":   {version{"in", "r"}, version{"in", "first r"}, context.DeadlineExceeded},
		"removed topic": {version{"in", "first r"}, version{"in", "r"}, context.DeadlineExceeded},
		"added input":   {version{"in", "r"}, version{"in other", "r"}, nil},
	} {
		inWorld(t, name, func(w *world) {
			w.serve(c.before, 8001, 2, withoutDelegation)
			if err := w.readOwnWrite(w.serve(c.after, 8002, 1, nil), "in", "1"); !errors.Is(err, c.want) {
				w.T.Errorf("got %v, want %v", err, c.want)
			}
		})
	}
}
