//go:build scenarios

package hosting

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/logtest"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

func TestStartLogsAFewLinesForManyTasks(t *testing.T) {
	apptest.Run(t, map[string]int32{"in": 8}, func(w *apptest.World) {
		var log logtest.Buffer
		b, c := topology.NewUnordered(), w.Config("app")
		b.Table("rows", in, few, store.InMemory()).Store()
		c.Logger = slog.New(slog.NewTextHandler(&log, nil))
		w.Start(b, c).Ready()
		w.Wait(time.Second)
		if got := log.String(); strings.Count(got, "level=INFO") > 8 || !strings.Contains(got, "to=running") {
			w.T.Error(got)
		}
	})
}

func TestHistoryLogsOneLineForAllWindowStores(t *testing.T) {
	apptest.Run(t, topics, func(w *apptest.World) {
		var log logtest.Buffer
		b, c := topology.NewUnordered(), w.Config("app")
		byKey := b.Stream(in).GroupByKey()
		byKey.Windowed(window.Tumbling(time.Minute)).Count("minutes", store.InMemory())
		byKey.Windowed(window.Tumbling(time.Hour)).Count("hours", store.InMemory())
		c.Logger = slog.New(slog.NewTextHandler(&log, nil))
		delete(c.InternalTopics.Config, "retention.ms")
		old := &kgo.Record{Topic: "in", Key: []byte("k"), Value: []byte("v"), Timestamp: time.Now().AddDate(0, 0, -3)}
		w.OK(w.Client.ProduceSync(w.T.Context(), old).FirstErr())
		w.Start(b, c).Ready()
		w.Wait(3 * time.Second)
		const line = `msg="event time is far behind`
		if got := log.String(); strings.Count(got, line) != 1 || !strings.Contains(got, "level=INFO "+line) {
			w.T.Error(got)
		}
	})
}
