//go:build scenarios

package verbs_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/tools/migrate"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

type collectedLetter struct{ Letter string }

var (
	collectedMap = store.NewMap("map", serde.String(), serde.JSON[collectedLetter](), serde.JSON[string](),
		store.TTL(24*time.Hour))
	collectedList   = store.NewList("list", serde.String(), serde.String(), store.FiniteKeys(1000))
	collectedTimers = store.NewTimers("timers", serde.String())
)

// collector sends all that it has of a key ten minutes after the key's first record.
type collector struct{ timers *store.Timers[string] }

func (c *collector) Init(ctx *processor.Context[string, string]) error {
	c.timers = ctx.Timers(collectedTimers, processor.WallTime, func(key, _ string, at time.Time) error {
		text := fmt.Sprint(ctx.Store(collectedMap).Len(key), " ")
		for _, v := range ctx.Store(collectedList).All(key) {
			text += v
		}
		ctx.Forward(processor.Record[string, string]{Key: key, Value: text, Time: at})
		return nil
	})
	return nil
}

func (c *collector) Process(ctx *processor.Context[string, string], r processor.Record[string, string]) error {
	ctx.Store(collectedMap).Put(r.Key, collectedLetter{r.Value}, "seen")
	if ctx.Store(collectedList).Append(r.Key, r.Value); ctx.Store(collectedList).Len(r.Key) == 1 {
		c.timers.Set(r.Key, "send", ctx.WallTime().Add(10*time.Minute))
	}
	return nil
}

func collecting() *topology.Builder {
	b := topology.NewUnordered()
	b.Stream(migrateTopic("in")).Process("collect", func() *collector { return new(collector) }, collectedMap,
		collectedList, collectedTimers).To(migrateTopic("out"))
	return b
}

func collected(w *apptest.World) map[string]int64 {
	got := make(map[string]int64)
	for _, r := range w.Read("out") {
		got[string(r.Value)]++
	}
	return got
}

func TestCollectionsMoveToMorePartitions(t *testing.T) {
	t.Parallel()
	savepointWorld(t, map[string]int32{"in": 2, "out": 1}, func(w *apptest.World) {
		old, grown := binaryOf(w, "old", collecting), binaryOf(w, "grown", collecting)
		for _, v := range []string{"a", "b", "a"} {
			migrateSend(w, "in", v, 2, graph.Partition)
		}
		old.whileRunning(func() { w.Wait(2 * time.Second) })
		dir := old.savepoint()
		savepointGrow(w, 6, "in")
		migrateSend(w, "in", "c", 6, graph.Partition)
		grown.Migrations = []migrate.Func{
			{Store: "list", Old: serde.String(), Convert: func(v string) (string, error) { return strings.ToUpper(v), nil }},
			{Store: "map", Key: func(key, _ string) string { return key }},
		}
		grown.restore(0, dir, "--convert", "list")
		w.Wait(9 * time.Minute)
		grown.whileRunning(func() { w.Wait(time.Minute) })
		w.Same("results", collected(w), map[string]int64{"3 ABAc": migrateKeys})
	})
}

func TestCollectionsAreReadErasedAndTakenOver(t *testing.T) {
	t.Parallel()
	savepointWorld(t, map[string]int32{"in": 2, "out": 1}, func(w *apptest.World) {
		r := newStateRig(w, collecting)
		r.Config.Standbys = 1
		a, b := r.run("a"), r.run("b")
		for _, v := range []string{"a", "b", "a"} {
			migrateSend(w, "in", v, 2, graph.Partition)
		}
		w.Wait(10 * time.Second)
		for name, n := range map[string]int{"map": 2, "list": 3, "timers": 1} {
			online, offline := r.entries("scan", name), r.entries("scan", name, "--changelog")
			if len(online) != n*migrateKeys || !slices.Equal(online, offline) {
				t.Errorf("%s: %d entries through an instance, such as %q; %d from the changelog, such as %q", name,
					len(online), online[:1], len(offline), offline[:1])
			}
			if got := r.entries("get", name, "1"); len(got) != n ||
				!slices.Equal(got, r.entries("get", name, "1", "--changelog")) {
				t.Errorf("%s: the key has %q", name, got)
			}
		}
		r.ok("state", "get", "map", "7").says("ELEMENT", `{"Letter":"b"}`)
		r.exits(verbs.Usage, "state", "scan", "list", "--prefix", "1").says("selects nothing")
		collectionsOverHTTP(r)

		r.correct(verbs.Negative, "set", "list", "7", "x").says("only its processor")
		for _, name := range []string{"map", "list"} {
			r.correct(0, "erase", name, "7").says("Committed")
			r.exits(verbs.Negative, "state", "get", name, "7")
		}
		r.correct(0, "erase", "timers", "8").says("Committed")

		if h := b.App.Health(); len(h.Standbys) == 0 {
			t.Fatalf("no standby: %+v", h)
		}
		w.OK(a.Stop())
		r.verify(0)
		r.ok("pause", "--execute")
		w.Wait(11 * time.Minute)
		w.Same("results during a pause", collected(w), nil)
		r.ok("resume", "--execute")
		w.Wait(10 * time.Second)
		w.Same("results", collected(w), map[string]int64{"2 aba": migrateKeys - 2, "0 ": 1})
	})
}

func collectionsOverHTTP(r *stateRig) {
	get := func(path string) (int, string) {
		req, err := http.NewRequestWithContext(r.t.Context(), "GET", "http://a/stores/"+path, nil)
		r.w.OK(err)
		req.Header.Set("Authorization", "Bearer read")
		resp, err := r.RoundTrip(req)
		r.w.OK(err)
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		r.w.OK(err)
		return resp.StatusCode, string(body)
	}
	for path, want := range map[string]string{
		"list?key=7&element=1":                         `200 {"key":"7","element":1,"value":"b",`,
		"map?key=7&element=%7B%22Letter%22:%22a%22%7D": `200 {"key":"7","element":{"Letter":"a"},"value":"seen",`,
		"list?key=7&element=3":                         "404",
		"list?element=1":                               "400",
		"list?key=7&elements=1":                        "400",
		"list?key=7&element=first":                     "400",
		"list?prefix=7":                                "400",
	} {
		if status, body := get(path); !strings.HasPrefix(fmt.Sprint(status, " ", body), want) {
			r.t.Errorf("%s: got %d %s, want %s", path, status, body, want)
		}
	}
	for key := range 4 {
		var line struct{ Value, Cursor string }
		values := ""
		for range 2 {
			_, body := get(fmt.Sprintf("list?key=%d&limit=2&cursor=%s", key, line.Cursor))
			for text := range strings.Lines(body) {
				line.Value = ""
				r.w.OK(json.Unmarshal([]byte(text), &line))
				values += line.Value
			}
		}
		if values != "aba" {
			r.t.Errorf("the pages of key %d have %q", key, values)
		}
	}
}
