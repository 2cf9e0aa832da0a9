package hosting

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/logtest"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

func TestStartLogsAFewLinesForManyTasks(t *testing.T) {
	apptest.Run(t, map[string]int32{"in": 8}, func(w *apptest.World) {
		var log logtest.Buffer
		b, c := topology.New(), w.Config("app")
		b.Table("rows", in, few, store.InMemory()).Store()
		c.Logger = slog.New(slog.NewTextHandler(&log, nil))
		w.Start(b, c).Ready()
		w.Wait(time.Second)
		if got := log.String(); strings.Count(got, "level=INFO") > 8 || !strings.Contains(got, "to=running") {
			w.T.Error(got)
		}
	})
}
