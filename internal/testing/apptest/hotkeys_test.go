//go:build scenarios

package apptest

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/logtest"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kgo"
)

// One key has 38 % of all records. Health names the task that gets them, and the key. The log does
// not name the key.
func TestHotKeyAndItsTaskAreNamed(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 4}, func(w *World) {
		zipf := rand.NewZipf(rand.New(rand.NewPCG(1, 2)), 1.5, 1, 100_000)
		for range 120_000 {
			w.Client.Produce(w.T.Context(), &kgo.Record{Topic: "words", Key: fmt.Append(nil, "key-", zipf.Uint64()),
				Value: []byte("x"), Timestamp: time.UnixMilli(1_700_000_000_000)}, nil)
		}
		if err := w.Client.Flush(w.T.Context()); err != nil {
			w.T.Fatal(err)
		}
		var log logtest.Buffer
		c := w.Config("app")
		c.Logger = slog.New(slog.NewTextHandler(&log, nil))
		b := topology.NewUnordered()
		b.Stream(words).GroupByKey().Count("counts", store.FiniteKeys(100_000))
		r := w.Start(b, c).Ready()
		w.Settled("app", "words")
		w.Wait(time.Second)

		h := r.App.Health()
		var hot kolk.TaskHealth
		for _, task := range h.Tasks {
			if len(task.HotKeys) > 0 && task.HotKeys[0].Key == `"key-0"` {
				hot = task
			}
		}
		if hot.Task == "" {
			w.T.Fatalf("no task has the hot key: %+v", h)
		}
		if share := hot.HotKeys[0].Share; share < 0.6 || share > 0.8 || hot.Skew < 1.8 || hot.Skew > 2.5 {
			w.T.Errorf("the hot key has %.2f of the records of task %s, want about 0.7; "+
				"the task has %.1f times the average, want 2", share, hot.Task, hot.Skew)
		}
		for _, task := range h.Tasks {
			if task.Task != hot.Task && task.Skew > 1.1 {
				w.T.Errorf("task %s has %.1f times the average", task.Task, task.Skew)
			}
		}
		if len(h.Notices) != 1 {
			w.T.Fatalf("notices %+v", h.Notices)
		}
		if n := h.Notices[0]; n.Subject != "task "+hot.Task || !strings.Contains(n.Problem, "the key key-0 ") ||
			!strings.Contains(n.Remedy, "HotKeys") {
			w.T.Errorf("notice %+v", n)
		}
		if err := r.Stop(); err != nil {
			w.T.Fatal(err)
		}
		if strings.Contains(log.String(), "key-0") {
			w.T.Errorf("the log has keys:\n%s", &log)
		}
	})
}

func TestEntryThatNearsTheLimitOfItsChangelogIsNamed(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "texts": 1}, func(w *World) {
		w.Create("app-all-changelog", 1, "cleanup.policy", "compact", "max.message.bytes", "100000")
		b := topology.NewUnordered()
		b.Stream(words).GroupByKey().Reduce("all", store.FiniteKeys(10), func(sum, v string) string { return sum + v })
		r := w.Start(b, w.Config("app")).Ready()
		for i := range 6 {
			w.Send("words", "bot="+strings.Repeat("x", 10_000), fmt.Sprint("user=", i))
			w.Settled("app", "words")
			w.Wait(time.Second)
			h := r.App.Health()
			want := kolk.LargeEntry{Store: "all", Key: `"bot"`, Bytes: int64(10_000*(i+1) + len("bot"))}
			if got := h.Tasks[0].LargeEntries; len(got) != 1 || got[0] != want {
				w.T.Errorf("after %d records: %+v, want %+v", i+1, got, want)
			}
			if isLarge := len(h.Notices) == 1 && strings.Contains(h.Notices[0].Problem, "key bot "); isLarge != (i >= 4) {
				w.T.Errorf("after %d records: notices %+v", i+1, h.Notices)
			}
		}
	})
}
