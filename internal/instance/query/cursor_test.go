//go:build scenarios

package query

import (
	"encoding/json/v2"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/store"
)

func TestPagesHaveEachEntryOnce(t *testing.T) {
	w := newBed(t)
	for partition, f := range []*fake{w.a, w.b} {
		live := f.stores[int32(partition)]
		for i := range 3 {
			state.Typed(live).(store.KeyValue[string, int64]).Put(fmt.Sprint("k", 2*i+partition), 1)
		}
		if err := live.Flush(func(_, _ []byte, _ int64) error { return nil }); err != nil {
			t.Fatal(err)
		}
		live.Committed()
	}
	for limit := 1; limit <= 7; limit++ {
		keys, cursor := "", ""
		for more := true; more && len(keys) < 100; {
			_, _, text := do(t, http.MethodGet, fmt.Sprintf("%s/stores/counts?prefix=k&limit=%d&cursor=%s", w.urlA, limit, cursor), nil)
			more = false
			for line := range strings.Lines(text) {
				var l struct {
					Key    string `json:"key"`
					More   bool   `json:"more"`
					Cursor string `json:"cursor"`
				}
				if err := json.Unmarshal([]byte(line), &l); err != nil {
					t.Fatal(err)
				}
				keys, more, cursor = keys+l.Key, l.More, l.Cursor
			}
		}
		if keys != "k0k2k4k1k3k5" {
			t.Errorf("pages of %d entries have the keys %s", limit, keys)
		}
	}
}

func TestMistakesInAQueryAreNamed(t *testing.T) {
	w := newBed(t)
	hidden := *w.askA.stores["counts"].decl
	hidden.Derived = true
	w.askA.stores["seen"] = &place{decl: &hidden}
	for _, c := range []struct {
		path, want, ignored string
		status              int
	}{
		{"counts?keys=c1", `no parameter \"keys\"; this store takes key, from`, "", 400},
		{"counts?Form=a", `no parameter \"Form\"`, "", 400},
		{"counts?key=a&at=5", `no parameter \"at\"`, "", 400},
		{"counts?key=a&afterToken=t::0:0", "max_stale, after_token", "", 400},
		{"counts?after-token=1", w.there, "after-token", 200},
		{"counts?token=1&_=2", w.there, "_, token", 200},
		{"counts?limit=x", "invalid query: limit: write a number", "", 400},
		{"counts?cursor=-1.", "cursor: copy it", "", 400},
		{"seen", "only its operator reads it", "", 404},
	} {
		got := httptest.NewRecorder()
		w.askA.Handler().ServeHTTP(got, httptest.NewRequest(http.MethodGet, "/stores/"+c.path, nil))
		if got.Code != c.status || !strings.Contains(got.Body.String(), c.want) || got.Header().Get(ignoredHeader) != c.ignored {
			t.Errorf("%s: %d %s, headers %v", c.path, got.Code, got.Body, got.Header())
		}
	}
}
