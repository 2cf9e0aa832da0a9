//go:build scenarios

package apptest

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestHealthAndMetricsShowStandbysAndPlannedMoves(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 2, "totals": 1}, func(w *World) {
		start := func() *Instance {
			c := w.Config("app")
			c.Standbys = 1
			return w.Start(counting(), c)
		}
		shows := func(r *Instance, wants ...string) {
			w.T.Helper()
			page := httptest.NewRecorder()
			Local(r.App.Handler()).ServeHTTP(page, httptest.NewRequest(http.MethodGet, "/health", nil))
			for _, f := range r.App.Metrics().Families {
				for _, s := range f.Series {
					fmt.Fprintf(page, "%s%v=%d;\n", f.Name, s.Values, int(s.Value))
				}
			}
			for _, want := range wants {
				if !strings.Contains(page.Body.String(), want) {
					w.T.Fatalf("%s is not in %s", want, page.Body)
				}
			}
		}
		first := start().Ready()
		w.Send("words", "a=", "b=", "c=", "d=", "e=", "f=")
		w.Settled("app", "words")
		shows(first, `"MissingStandbys": 2`, "kolk_standbys_missing[]=2;")

		away := w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Fetch}, Topic: "app-counts-changelog",
			Err: kerr.NotLeaderForPartition, Count: -1})
		second := start()
		w.Wait(10 * time.Second)
		h := second.App.Health()
		i := slices.IndexFunc(h.Standbys, func(s kolk.StandbyHealth) bool { return s.WarmUp })
		if i < 0 || h.Standbys[i].Lag == 0 || len(h.PlannedMoves) != 1 || h.PlannedMoves[0].Task != h.Standbys[i].Task {
			w.T.Fatalf("during the load: %+v", h)
		}
		shows(second, `"State": "loading"`, `"From": "`, "kolk_planned_moves[]=1;", "kolk_standbys[warmup loading]=1;",
			"kolk_standbys[standby loading]=1;", fmt.Sprintf("kolk_standby_lag_records[warmup]=%d;", h.Standbys[i].Lag))

		away.Remove()
		second.Ready()
		w.Wait(3 * time.Second)
		for _, r := range []*Instance{first, second} {
			shows(r, `"State": "warm"`, "kolk_planned_moves[]=0;", "kolk_standbys_missing[]=0;", "kolk_standbys[standby warm]=1;",
				"kolk_standbys[warmup warm]=0;", "kolk_standby_lag_records[standby]=0;")
		}
		second.Cable.Unplug()
		w.Wait(10 * time.Second)
		s := second.App.Health().Standbys[0]
		if s.Age < 10*time.Second || s.Age > 12*time.Second || s.State != kolk.StandbyWarm {
			w.T.Errorf("10 s without brokers: %+v", s)
		}
		shows(second, fmt.Sprintf("kolk_standby_lag_seconds[standby]=%d;", s.Age/time.Second))
		second.Cable.Plug()
		w.OK(first.Stop())
		shows(first, "kolk_standbys[standby warm]=0;")
	})
}
