//go:build scenarios

package query

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/testing/logtest"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/store/memstore"
	"github.com/kolkstreams/kolk/topology"
)

const partitions = 2

// counting has the store of a count by word.
func counting(t *testing.T) (*graph.Graph, store.KeyValueHandle[string, int64]) {
	t.Helper()
	b := topology.NewUnordered()
	words := topology.NewTopic("words", serde.String(), serde.String())
	counts := b.Stream(words).GroupByKey().Count("counts", store.FiniteKeys(10))
	counts.To(topology.NewTopic("totals", serde.String(), serde.Int64()))
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	return graph.GraphOf(top), counts.Store()
}

// fake is an instance with the stores of some partitions.
type fake struct {
	Instance // for tokens, which these tests do not use
	id       string
	stores   map[int32]state.Live
	owners   map[int32]state.Owner
	err      error // of its tasks
}

func (f *fake) Process() string         { return f.id }
func (f *fake) Partitions(string) int32 { return partitions }

func (f *fake) Producers(context.Context, string, bool) (graph.KeyHash, bool) {
	return graph.Java, true
}
func (f *fake) AskGlobal(context.Context, string, *state.Question, func(state.Found) bool) error {
	return errors.New("there is no global table")
}

func (f *fake) Ask(_ context.Context, _ *graph.Sub, partition int32, _ int, q *state.Question,
	visit func(state.Found) bool) (bool, error) {
	live := f.stores[partition]
	if live == nil || f.err != nil {
		return live != nil, f.err
	}
	return true, state.Ask(live, q, 0, visit)
}

func (f *fake) Owner(_ *graph.Sub, partition int32) (state.Owner, bool) {
	o, ok := f.owners[partition]
	return o, ok
}

// bed is two instances: a has partition 0, and b has partition 1.
type bed struct {
	a, b     *fake
	askA     *Service
	urlA     string
	urlB     string
	log      logtest.Buffer
	counts   store.KeyValueHandle[string, int64]
	readA    store.KeyValueReader[string, int64]
	here     string       // a key of partition 0
	there    string       // a key of partition 1
	requests atomic.Int32 // to b
}

func newBed(t *testing.T) *bed {
	t.Helper()
	g, counts := counting(t)
	w := &bed{counts: counts, a: &fake{id: "a"}, b: &fake{id: "b"}}
	keys := map[int32]*string{0: &w.here, 1: &w.there}
	for i := 0; w.here == "" || w.there == ""; i++ {
		key := fmt.Sprint("word ", i)
		*keys[graph.Partition([]byte(key), partitions)] = key
	}
	for partition, f := range []*fake{w.a, w.b} {
		live := state.Of(counts).Open(state.Env{Backend: memstore.New(), Now: func() int64 { return 5 },
			StreamTime: func() int64 { return 5 }})
		state.Typed(live).(store.KeyValue[string, int64]).Put(*keys[int32(partition)], int64(partition)+10)
		if err := live.Flush(func(_, _ []byte, _ int64) error { return nil }); err != nil {
			t.Fatal(err)
		}
		live.Committed()
		f.stores = map[int32]state.Live{int32(partition): live}
	}
	log := slog.New(slog.NewTextHandler(&w.log, nil))
	start := func(f *fake) (*Service, string) {
		s := New(Config{Application: "app", Graph: g, Instance: func() (Instance, error) { return f, nil }, Log: log})
		h := s.Handler()
		server := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
			if f == w.b {
				w.requests.Add(1)
			}
			h.ServeHTTP(rw, r)
		}))
		t.Cleanup(server.Close)
		return s, server.URL
	}
	w.askA, w.urlA = start(w.a)
	_, w.urlB = start(w.b)
	owners := map[int32]state.Owner{0: {Process: "a", URL: w.urlA}, 1: {Process: "b", URL: w.urlB}}
	w.a.owners, w.b.owners = owners, owners
	w.readA = state.Read(counts, w.askA.View(state.Of(counts))).(store.KeyValueReader[string, int64])
	return w
}

func TestKeysAreReadWhereTheyAre(t *testing.T) {
	w := newBed(t)
	for key, want := range map[string]int64{w.here: 10, w.there: 11} {
		e, ok, err := w.readA.Entry(t.Context(), key)
		if e.Value != want || !ok || err != nil || e.Time.UnixMilli() != 5 {
			t.Errorf("%s: %+v, %v, %v", key, e, ok, err)
		}
	}
	if n := w.requests.Load(); n != 1 {
		t.Errorf("%d requests to the other instance", n)
	}
	n := 0
	for _, err := range w.readA.All(t.Context()) {
		if err != nil {
			t.Error(err)
		}
		n++
	}
	if n != 2 {
		t.Errorf("all keys are %d", n)
	}
	if o, err := w.readA.Owner(t.Context(), w.there); o != (store.Owner{Partition: 1, Instance: "b", URL: w.urlB}) ||
		err != nil {
		t.Errorf("owner %+v, %v", o, err)
	}
}

// Each reason why a partition does not answer has an error of its own, also over a hop.
func TestReasonsAreToldApart(t *testing.T) {
	w := newBed(t)
	check := func(name, key string, want error) {
		t.Helper()
		if _, ok, err := w.readA.Get(t.Context(), key); ok || !errors.Is(err, want) {
			t.Errorf("%s: %v, error %v, want %v", name, ok, err, want)
		}
	}
	for _, err := range []error{store.ErrRestoring, store.ErrMoved, store.ErrBusy} {
		w.a.err, w.b.err = err, err
		check("here", w.here, err)
		check("there", w.there, err)
	}
	w.a.err, w.b.err = nil, nil
	w.b.stores = nil
	check("an instance that has given up the partition", w.there, store.ErrMoved)
	w.a.owners = map[int32]state.Owner{}
	check("a partition on its way", w.there, store.ErrMoved)
	w.a.owners = map[int32]state.Owner{1: {Process: "b"}}
	check("an instance without an address", w.there, store.ErrUnreachable)
	w.a.owners = map[int32]state.Owner{1: {Process: "b", URL: w.urlA}}
	check("an address of another instance", w.there, store.ErrUnreachable)
	w.a.owners = map[int32]state.Owner{1: {Process: "b", URL: "http://127.0.0.1:1"}}
	check("a dead instance", w.there, store.ErrUnreachable)
	stranger := httptest.NewServer(http.NotFoundHandler())
	defer stranger.Close()
	w.a.owners = map[int32]state.Owner{1: {Process: "b", URL: stranger.URL}}
	check("a server without the handler", w.there, store.ErrUnreachable)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, _, err := w.readA.Get(ctx, w.here); !errors.Is(err, context.Canceled) {
		t.Errorf("a context that has ended: %v", err)
	}
}

// silent sends requests to an instance that does not answer, because its machine is dead.
type silent struct{}

func (silent) RoundTrip(r *http.Request) (*http.Response, error) {
	<-r.Context().Done()
	return nil, r.Context().Err()
}

func TestDeadMachineIsUnreachable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, counts := counting(t)
		a := &fake{id: "a", owners: map[int32]state.Owner{
			0: {Process: "b", URL: "http://b"}, 1: {Process: "b", URL: "http://b"}}}
		s := New(Config{Application: "app", Graph: g, Instance: func() (Instance, error) { return a, nil },
			Transport: silent{}})
		r := state.Read(counts, s.View(state.Of(counts))).(store.KeyValueReader[string, int64])
		if _, _, err := r.Get(t.Context(), "a"); !errors.Is(err, store.ErrUnreachable) {
			t.Errorf("error %v", err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, _, err := r.Get(ctx, "a"); !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, store.ErrUnreachable) {
			t.Errorf("the caller's context has ended: %v", err)
		}
	})
}

// During a deploy, an instance may have the partition, and not know the store yet.
func TestInstanceWithoutTheStoreIsAskedAgainLater(t *testing.T) {
	w := newBed(t)
	b := topology.NewUnordered()
	words := topology.NewTopic("words", serde.String(), serde.String())
	b.Stream(words).To(topology.NewTopic("copies", serde.String(), serde.String()))
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	old := New(Config{Application: "app", Graph: graph.GraphOf(top),
		Instance: func() (Instance, error) { return w.b, nil },
		Log:      slog.New(slog.DiscardHandler)})
	server := httptest.NewServer(old.Handler())
	defer server.Close()
	w.a.owners = map[int32]state.Owner{1: {Process: "b", URL: server.URL}}
	if _, _, err := w.readA.Get(t.Context(), w.there); !errors.Is(err, store.ErrMoved) ||
		errors.Is(err, store.ErrUnreachable) {
		t.Errorf("error %v", err)
	}
}

// A store does not look empty if the application stops at the wrong moment.
func TestRangeOfStoppedApplicationIsAnError(t *testing.T) {
	g, counts := counting(t)
	stopped := errors.New("stopped")
	calls := 0
	s := New(Config{Application: "app", Graph: g, Instance: func() (Instance, error) {
		if calls++; calls > 1 {
			return nil, stopped
		}
		return &fake{id: "a"}, nil
	}})
	r := state.Read(counts, s.View(state.Of(counts))).(store.KeyValueReader[string, int64])
	var last error
	for _, err := range r.All(t.Context()) {
		last = err
	}
	if !errors.Is(last, stopped) {
		t.Errorf("the range ended with %v", last)
	}
}

// An answer that is cut off is an error, and not the end of a range.
func TestCutAnswerIsAnError(t *testing.T) {
	w := newBed(t)
	cut := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, _ *http.Request) {
		rw.Header().Set(instanceHeader, "b")
		rw.Write(append(appendEntry(nil, state.Found{Key: []byte("k"), Value: make([]byte, 8)}), make([]byte, 8)...))
	}))
	defer cut.Close()
	w.a.owners = map[int32]state.Owner{1: {Process: "b", URL: cut.URL}}
	var last error
	for _, err := range w.readA.All(t.Context()) {
		last = err
	}
	if !errors.Is(last, errWire) {
		t.Errorf("the range ended with %v", last)
	}
}

func TestHandlesOfOtherStores(t *testing.T) {
	w := newBed(t)
	for name, h := range map[string]store.KeyValueHandle[string, int64]{
		"never declared": {},
		"of no topology": store.NewKeyValue("other", serde.String(), serde.Int64(), store.FiniteKeys(1)),
	} {
		r := state.Read(h, w.askA.View(state.Of(h))).(store.KeyValueReader[string, int64])
		if _, ok, err := r.Get(t.Context(), "a"); ok || err == nil {
			t.Errorf("%s: %v, %v", name, ok, err)
		}
		n := 0
		for _, err := range r.All(t.Context()) {
			if n++; err == nil {
				t.Errorf("%s has an entry", name)
			}
		}
		if n != 1 {
			t.Errorf("%s: a loop of %d rounds", name, n)
		}
	}
	texts := store.NewKeyValue("counts", serde.String(), serde.String(), store.FiniteKeys(1))
	r := state.Read(texts, w.askA.View(state.Of(texts))).(store.KeyValueReader[string, string])
	if _, _, err := r.Get(t.Context(), "a"); err == nil {
		t.Error("a store is read with another type")
	}
}

// do sends a request and returns the answer.
func do(t *testing.T, method, url string, body []byte, header ...string) (status int, reason, text string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, url, bytes.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, resp.Header.Get(reasonHeader), string(b)
}

func TestAnswersForPeople(t *testing.T) {
	w := newBed(t)
	esc := func(key string) string { return strings.ReplaceAll(key, " ", "%20") }
	w.a.err = nil
	for _, c := range []struct {
		path, want string
		status     int
	}{
		{"/stores", `[{"store":"counts","kind":"keyvalue","key":"string","value":"int64"}]`, 200},
		{"/stores/counts?key=" + esc(w.here), `{"key":"` + w.here + `","value":10,"time":"1970-01-01T00:00:00.005Z"}`, 200},
		{"/stores/counts?key=" + esc(w.there), `"value":11`, 200},
		{"/stores/counts?key=%3Cimg%20onerror%3E%00%FF", `"reason":"absent"`, 404},
		{"/stores/counts?key=", `"reason":"absent"`, 404},
		{"/stores/counts", w.there, 200},
		{"/stores/counts?limit=1", `{"more":true}`, 200},
		{"/stores/counts?prefix=word", w.there, 200},
		{"/stores/counts?from=x", "", 200},
		{"/stores/counts?key=a;b", `"reason":"question"`, 400},
		{"/stores/counts?key=50%", `"reason":"question"`, 400},
		{"/stores/counts?limit=0", `"reason":"question"`, 400},
		{"/stores/counts?limit=10001", `"reason":"question"`, 400},
		{"/stores/other?key=a", `"reason":"absent"`, 404},
	} {
		status, _, text := do(t, http.MethodGet, w.urlA+c.path, nil)
		if status != c.status || !strings.Contains(text, c.want) {
			t.Errorf("%s: %d %s, want %d %s", c.path, status, text, c.status, c.want)
		}
	}
	if status, reason, _ := do(t, http.MethodGet, w.urlA+"/stores/counts?key=a", nil, hopHeader, "b"); status != 508 ||
		reason != "loop" {
		t.Errorf("a request that was passed on: %d %s", status, reason)
	}
	w.a.err = store.ErrRestoring
	if status, reason, _ := do(t, http.MethodGet, w.urlA+"/stores/counts?key="+esc(w.here), nil); status != 503 ||
		reason != "restoring" {
		t.Errorf("a partition that is restored: %d %s", status, reason)
	}
}

func TestQuestionsOfInstancesAreChecked(t *testing.T) {
	w := newBed(t)
	format := w.askA.stores["counts"].format
	good := appendQuestion(nil, format, &state.Question{Op: state.OpGet, Key: []byte(w.here)})
	for _, c := range []struct {
		name, path string
		body       []byte
		hop        string
		status     int
		reason     string
	}{
		{"a question", "counts/0", good, "b", 200, ""},
		{"no hop", "counts/0", good, "", 400, "question"},
		{"a partition that is elsewhere", "counts/1", good, "b", 503, "moved"},
		{"no partition", "counts/x", good, "b", 400, "question"},
		{"a negative partition", "counts/-1", good, "b", 400, "question"},
		{"no question", "counts/0", nil, "b", 400, "question"},
		{"a question that is cut short", "counts/0", good[:len(good)-1], "b", 400, "question"},
		{"an operation of other stores", "counts/0", appendQuestion(nil, format, &state.Question{Op: state.OpFetch}),
			"b", 400, "question"},
		{"another format", "counts/0", appendQuestion(nil, "other", &state.Question{Op: state.OpGet}), "b", 503, "moved"},
		{"another version", "counts/0", append([]byte{wireVersion + 1}, good[1:]...), "b", 503, "moved"},
		{"a large question", "counts/0", make([]byte, mostQuestion+1), "b", 413, "large"},
		{"another store", "other/0", good, "b", 404, "absent"},
	} {
		var header []string
		if c.hop != "" {
			header = []string{hopHeader, c.hop}
		}
		if status, reason, text := do(t, http.MethodPost, w.urlA+"/stores/"+c.path, c.body, header...); status != c.status ||
			reason != c.reason {
			t.Errorf("%s: %d %s (%s), want %d %s", c.name, status, reason, text, c.status, c.reason)
		}
	}
	if status, _, _ := do(t, http.MethodDelete, w.urlA+"/stores/counts", nil); status != http.StatusMethodNotAllowed {
		t.Errorf("DELETE: %d", status)
	}
	for range mostRanges {
		w.askA.ranges.now.Add(1)
	}
	if status, reason, _ := do(t, http.MethodGet, w.urlA+"/stores/counts", nil); status != 503 || reason != "busy" {
		t.Errorf("one range too many: %d %s", status, reason)
	}
}

// The log has a line for each request, and no key unless the user wants it.
func TestLogHasKeysOnlyOnRequest(t *testing.T) {
	w := newBed(t)
	for _, wants := range []bool{false, true} {
		w.askA.cfg.LogKeys = wants
		w.log.Reset()
		for _, q := range []string{"key", "limit"} {
			w.askA.Handler().ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/stores/counts?"+q+
				"=personal", nil))
		}
		text := w.log.String()
		if n := strings.Count(text, "msg=query"); n < 2 || strings.Contains(text, "personal") != wants {
			t.Errorf("LogKeys %v: %d lines: %s", wants, n, text)
		}
	}
}

func FuzzQuestion(f *testing.F) {
	f.Add(appendQuestion(nil, "format", &state.Question{Op: state.OpRange, From: []byte("a"), To: []byte("b"), Lo: -1,
		Hi: math.MaxInt64}))
	f.Add([]byte{wireVersion, 255, 255, 255, 255, 255, 255, 255, 255, 255, 1})
	f.Fuzz(func(t *testing.T, b []byte) {
		format, q, err := readQuestion(b)
		if err != nil {
			return
		}
		format2, q2, err := readQuestion(appendQuestion(nil, format, &q))
		if err != nil || format2 != format || q2.Op != q.Op || !bytes.Equal(q2.Key, q.Key) || !bytes.Equal(q2.From, q.From) ||
			(q2.To == nil) != (q.To == nil) || !bytes.Equal(q2.To, q.To) || q2.Lo != q.Lo || q2.Hi != q.Hi {
			t.Errorf("%+v was read as %+v, %v", q, q2, err)
		}
	})
}

func FuzzEntries(f *testing.F) {
	entry := append(appendEntry(nil, state.Found{Key: []byte("k"), Value: []byte("value"), At: 1, Lo: -2, Hi: 3}),
		"value"...)
	f.Add(append(entry, wireEnd))
	f.Add(appendBytes(appendBytes(append(entry, wireError), "moved"), "gone"))
	f.Add([]byte{wireEntry, 0, 0, 0, 0, 255, 255, 255, 31})
	f.Fuzz(func(t *testing.T, b []byte) {
		var again []byte
		if err := readEntries(bytes.NewReader(b), func(f state.Found) bool {
			again = append(appendEntry(again, f), f.Value...)
			return true
		}); err != nil {
			return
		}
		if err := readEntries(bytes.NewReader(append(again, wireEnd)), func(state.Found) bool { return true }); err != nil {
			t.Error(err)
		}
	})
}

// Whatever comes, the handler answers with a status below 500, or 503, 504 or 508.
func FuzzHandler(f *testing.F) {
	f.Add("GET", "/stores/counts?key=a&limit=3", []byte(nil))
	f.Add("GET", "/stores/counts?from=%00&to=%ff&limit=-1", []byte(nil))
	f.Add("POST", "/stores/counts/0", appendQuestion(nil, "", &state.Question{Op: state.OpRange}))
	f.Add("POST", "/stores/counts/9999999999", []byte("x"))
	f.Fuzz(func(t *testing.T, method, path string, body []byte) {
		w := newBed(t)
		r, err := http.NewRequestWithContext(t.Context(), method, "http://localhost"+path, bytes.NewReader(body))
		if err != nil || !strings.HasPrefix(path, "/") {
			return
		}
		if method == http.MethodPost {
			r.Header.Set(hopHeader, "b")
		}
		answer := httptest.NewRecorder()
		w.askA.Handler().ServeHTTP(answer, r)
		if s := answer.Code; s >= 500 && s != 503 && s != 504 && s != 508 {
			t.Errorf("%s %q: status %d: %s", method, path, s, answer.Body)
		}
	})
}

func TestQueryOfAnotherInstanceLogsNothingAtLevelInfo(t *testing.T) {
	w := newBed(t)
	r := httptest.NewRequest(http.MethodPost, "/stores/counts/0", nil)
	r.Header.Set(hopHeader, "b")
	w.askA.Handler().ServeHTTP(httptest.NewRecorder(), r)
	_, _, err := w.readA.Get(t.Context(), w.there)
	if text := w.log.String(); err != nil || text != "" {
		t.Errorf("%v, with the log %q", err, text)
	}
}
