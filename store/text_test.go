package store_test

import (
	"encoding/json/v2"
	"errors"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/testing/storetest"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/store/memstore"
)

// asked returns the answer to the parameters of a URL, as lines of JSON.
func asked(t *testing.T, h state.Declared, live state.Live, query string) (string, error) {
	t.Helper()
	if err := live.Flush(func(_, _ []byte, _ int64) error { return nil }); err != nil {
		t.Fatal(err)
	}
	live.Committed()
	q, err := url.ParseQuery(query)
	if err != nil {
		t.Fatal(err)
	}
	entries, _, err := state.Read(h, storetest.View{Stores: []state.Live{live}}).(state.Texts).Text(t.Context(), q)
	if err != nil {
		return "", err
	}
	var lines []string
	for e, err := range entries {
		if err != nil {
			return "", err
		}
		b, err := json.Marshal(e)
		if err != nil {
			t.Fatal(err)
		}
		lines = append(lines, string(b))
	}
	return strings.Join(lines, "\n"), nil
}

// People ask with the parameters of a URL, and get each kind of store as JSON.
func TestTextQuestions(t *testing.T) {
	env := state.Env{Backend: memstore.New(), Now: func() int64 { return 7 }, StreamTime: func() int64 { return 7 },
		Drop: func(string) {}}
	numbers := store.NewKeyValue("numbers", serde.Int64(), serde.String(), store.FiniteKeys(9))
	rows := state.Of(numbers).Open(env)
	for k, v := range []string{"zero", "one", "two"} {
		state.Typed(rows).(store.KeyValue[int64, string]).Put(int64(k), v)
	}
	env.Slot = 2
	windows := store.NewWindow("windows", serde.String(), serde.Int64(), 10*time.Millisecond, time.Hour)
	spans := state.Of(windows).Open(env)
	w := spans.(state.Opener).Opened().(store.Window[string, int64])
	w.Put("a", time.UnixMilli(10), 1)
	w.Put("a", time.UnixMilli(20), 2)
	w.Put("b", time.UnixMilli(20), 3)
	env.Slot = 4
	prices := store.NewVersioned("prices", serde.String(), serde.Int64(), store.FiniteKeys(9), time.Hour)
	history := state.Of(prices).Open(env)
	state.Typed(history).(store.Versioned[string, int64]).Put("a", 1, time.UnixMilli(10))
	state.Typed(history).(store.Versioned[string, int64]).Put("a", 2, time.UnixMilli(20))
	for _, c := range []struct {
		h           state.Declared
		live        state.Live
		query, want string
	}{
		{numbers, rows, "key=1", `{"key":1,"value":"one","time":"1970-01-01T00:00:00.007Z"}`},
		{numbers, rows, "key=5", ""},
		{numbers, rows, "from=1", `{"key":1,"value":"one","time":"1970-01-01T00:00:00.007Z"}` + "\n" +
			`{"key":2,"value":"two","time":"1970-01-01T00:00:00.007Z"}`},
		{numbers, rows, "to=0", `{"key":0,"value":"zero","time":"1970-01-01T00:00:00.007Z"}`},
		{numbers, rows, "key=one", "question"},
		{numbers, rows, "from=one", "question"},
		{windows, spans, "key=a&from=1970-01-01T00:00:00.015Z",
			`{"key":"a","start":"1970-01-01T00:00:00.02Z","end":"1970-01-01T00:00:00.03Z",` +
				`"value":2,"time":"1970-01-01T00:00:00.007Z"}`},
		{windows, spans, "to=15",
			`{"key":"a","start":"1970-01-01T00:00:00.01Z","end":"1970-01-01T00:00:00.02Z",` +
				`"value":1,"time":"1970-01-01T00:00:00.007Z"}`},
		{windows, spans, "from=yesterday", "question"},
		{prices, history, "key=a", `{"key":"a","value":2,"from":"1970-01-01T00:00:00.02Z"}`},
		{prices, history, "key=a&at=15",
			`{"key":"a","value":1,"from":"1970-01-01T00:00:00.01Z","to":"1970-01-01T00:00:00.02Z"}`},
		{prices, history, "at=15", "question"},
	} {
		got, err := asked(t, c.h, c.live, c.query)
		if c.want == "question" {
			if !errors.Is(err, state.ErrQuestion) {
				t.Errorf("%s: %q, %v, want a refusal", c.query, got, err)
			}
			continue
		}
		if got != c.want || err != nil {
			t.Errorf("%s: %s, %v; want %s", c.query, got, err, c.want)
		}
	}
}

// A time as key is written in a URL as it is, without quotes.
func TestKeyThatIsTextInJSON(t *testing.T) {
	days := store.NewKeyValue("days", serde.JSON[time.Time](), serde.Int64(), store.FiniteKeys(9))
	live := state.Of(days).Open(state.Env{Backend: memstore.New(), Now: func() int64 { return 7 },
		StreamTime: func() int64 { return 7 }})
	day := time.Date(2026, 1, 31, 0, 0, 0, 0, time.UTC)
	state.Typed(live).(store.KeyValue[time.Time, int64]).Put(day, 5)
	if got, err := asked(t, days, live, "key=2026-01-31T00:00:00Z"); !strings.Contains(got, `"value":5`) || err != nil {
		t.Errorf("%s, %v", got, err)
	}
}
