//go:build scenarios

package query

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/stale"
	"github.com/kolkstreams/kolk/store"
)

func (*fake) Standbys(*graph.Sub, int32) []state.Owner { return nil }
func (*fake) AskStandby(context.Context, *graph.Sub, int32, int, *state.Question, func(state.Found) bool) error {
	return state.ErrMoved
}

// peer is an instance in a group with one partition. Its only entry has its id as the key.
type peer struct {
	fake
	*Service
	hasTask, isDead bool
	isOld           bool          // it knows no stale reads
	delay           time.Duration // of the task
	cutOff          error         // of the task, after its entry
	age             time.Duration // of the standby
}

func (*peer) Partitions(string) int32 { return 1 }

func (p *peer) Standbys(*graph.Sub, int32) []state.Owner {
	return []state.Owner{{Process: "first", URL: "http://first", IsHere: p.id == "first"}, {Process: "second", URL: "http://second"}}
}

func (p *peer) Ask(ctx context.Context, _ *graph.Sub, _ int32, _ int, _ *state.Question,
	visit func(state.Found) bool) (bool, error) {
	if !p.hasTask || p.err != nil {
		return p.hasTask, p.err
	}
	select {
	case <-time.After(p.delay):
	case <-ctx.Done():
		return true, context.Cause(ctx)
	}
	visit(state.Found{Key: []byte(p.id), Value: make([]byte, 8)})
	return true, p.cutOff
}

func (p *peer) AskStandby(ctx context.Context, _ *graph.Sub, _ int32, _ int, _ *state.Question,
	visit func(state.Found) bool) error {
	if maxAge, _ := stale.MaxAge(ctx); p.age == 0 || p.age > maxAge {
		return state.ErrRestoring
	}
	stale.Note(ctx, p.age)
	visit(state.Found{Key: []byte(p.id), Value: make([]byte, 8)})
	return nil
}

// peers is also the network between them.
type peers map[string]*peer

func (g peers) RoundTrip(r *http.Request) (*http.Response, error) {
	p, w := g[r.URL.Host], httptest.NewRecorder()
	if p.isDead {
		return nil, errors.New("connection refused")
	}
	if p.isOld {
		r.Header.Del(maxStaleHeader)
	}
	p.Handler().ServeHTTP(w, r)
	return w.Result(), r.Context().Err()
}

func newPeers(graph *graph.Graph) peers {
	g := peers{"owner": {hasTask: true}, "first": {age: 5 * time.Second}, "second": {age: 2 * time.Second}, "other": {}}
	for id, p := range g {
		p.id, p.owners = id, map[int32]state.Owner{0: {Process: "owner", URL: "http://owner", IsHere: id == "owner"}}
		p.Service = New(Config{Application: "app", Graph: graph, Transport: g, Log: slog.New(slog.DiscardHandler),
			Instance: func() (Instance, error) { return p, nil }})
	}
	return g
}

func TestStandbysAnswerOnlyWhileTheOwnerIsAway(t *testing.T) {
	graph, counts := counting(t)
	dead := func(g peers) { g["owner"].isDead = true }
	frozen := func(g peers) { g["owner"].delay = time.Hour }
	for name, c := range map[string]struct {
		edit           func(peers)
		via            string
		maxAge, within time.Duration
		want           string
		err            error
	}{
		"running":         {func(peers) {}, "first", time.Minute, time.Minute, "owner", nil},
		"dead":            {dead, "other", time.Minute, time.Minute, "first", nil},
		"local standby":   {dead, "first", time.Minute, time.Minute, "first", nil},
		"one is too old":  {dead, "first", 3 * time.Second, time.Minute, "second", nil},
		"all are too old": {dead, "first", time.Second, time.Minute, "", store.ErrUnreachable},
		"not allowed":     {dead, "first", 0, time.Minute, "", store.ErrUnreachable},
		"frozen":          {frozen, "other", time.Minute, time.Minute, "first", nil},
		"frozen here":     {frozen, "owner", time.Minute, time.Minute, "first", nil},
		"short deadline":  {frozen, "other", time.Minute, 50 * time.Millisecond, "first", nil},
		"slow and needed": {func(g peers) { g["owner"].delay = 3 * time.Second }, "other", time.Second, time.Minute, "owner", nil},
		"restoring":       {func(g peers) { g["owner"].err = state.ErrRestoring }, "owner", time.Minute, time.Minute, "first", nil},
		"moving":          {func(g peers) { clear(g["other"].owners) }, "other", time.Minute, time.Minute, "first", nil},
		"no entry twice":  {func(g peers) { g["owner"].cutOff = state.ErrMoved }, "owner", time.Minute, time.Minute, "owner", store.ErrMoved},
		"promoted":        {func(g peers) { dead(g); g["first"].hasTask, g["first"].age = true, 0 }, "other", 1, time.Minute, "first", nil},
		"old owner":       {func(g peers) { g["owner"].isOld = true }, "first", time.Minute, time.Minute, "owner", nil},
		"rolled back":     {func(g peers) { dead(g); g["first"].isOld = true }, "other", time.Minute, time.Minute, "second", nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			g := newPeers(graph)
			c.edit(g)
			ctx, cancel := context.WithTimeout(store.AllowStale(t.Context(), c.maxAge), c.within)
			defer cancel()
			var got string
			var err error
			for e, failed := range state.Read(counts, g[c.via].View(state.Of(counts))).(store.KeyValueReader[string, int64]).All(ctx) {
				got, err = got+e.Key, failed
			}
			if got != c.want || !errors.Is(err, c.err) {
				t.Errorf("%s: got %q, %v; want %q, %v", name, got, err, c.want, c.err)
			}
			if age, isStale := store.Staleness(ctx); isStale != (age > 0) || g[got] != nil && age != g[got].age {
				t.Errorf("%s: %s has answered, and the age is %v, %v", name, got, age, isStale)
			}
		})
	}
}

func TestStaleReadsOverHTTP(t *testing.T) {
	graph, _ := counting(t)
	g := newPeers(graph)
	g["owner"].isDead = true
	for query, want := range map[string]struct {
		status    int
		age, body string
	}{
		"key=a&max_stale=30s": {200, "5s", `{"key":"a"`},
		"max_stale=3s":        {200, "2s", `{"stale":"2s"}` + "\n" + `{"key":"second"`},
		"key=a":               {502, "", `{"error"`},
		"key=a&max_stale=0":   {502, "", `{"error"`},
		"key=a&max_stale=30":  {400, "", `{"error"`},
		"key=a&max_stale=-1s": {400, "", `{"error"`},
	} {
		w := httptest.NewRecorder()
		g["other"].Handler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/stores/counts?"+query, nil))
		if h := w.Result().Header; w.Code != want.status || h.Get(staleHeader) != want.age || h.Get(ignoredHeader) != "" ||
			!strings.HasPrefix(w.Body.String(), want.body) {
			t.Errorf("%s: %d, %v, %s; want %v", query, w.Code, h, w.Body, want)
		}
	}
}
