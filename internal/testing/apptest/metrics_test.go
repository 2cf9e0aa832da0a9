//go:build scenarios

package apptest

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/metrics/promcollector"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
)

// metrics returns the value of each series; for a histogram, the number of its events.
func (r *Instance) metrics() map[string]float64 {
	r.w.T.Helper()
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(promcollector.New(r.App))
	if problems, err := testutil.GatherAndLint(registry); err != nil || len(problems) > 0 {
		r.w.T.Errorf("the names do not follow the rules of Prometheus: %v, %v", problems, err)
	}
	families, err := registry.Gather()
	if err != nil {
		r.w.T.Fatal(err)
	}
	out := make(map[string]float64)
	for _, f := range families {
		for _, m := range f.Metric {
			var labels []string
			for _, l := range m.Label {
				if l.GetName() != "application" {
					labels = append(labels, l.GetValue())
				}
			}
			value := m.GetGauge().GetValue() + m.GetCounter().GetValue() + float64(m.GetHistogram().GetSampleCount())
			out[strings.TrimSpace(strings.TrimPrefix(f.GetName(), "kolk_")+" "+strings.Join(labels, " "))] = value
		}
	}
	return out
}

// expect compares the values of some series.
func (r *Instance) expect(want map[string]float64) {
	r.w.T.Helper()
	got := r.metrics()
	for name, value := range want {
		if was, ok := got[name]; !ok || was != value {
			r.w.T.Errorf("%s is %v (there: %v), want %v", name, was, ok, value)
		}
	}
	if r.w.T.Failed() {
		r.w.T.Logf("all: %v", got)
	}
}

// total adds up the series whose names have a prefix.
func total(all map[string]float64, prefix string) (sum float64) {
	for name, value := range all {
		if strings.HasPrefix(name, prefix) {
			sum += value
		}
	}
	return sum
}

func TestMetricsFollowTheTasks(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 2, "totals": 1}, func(w *World) {
		first := w.Start(counting(), w.Config("count")).Ready()
		for i := range 40 {
			w.Send("words", fmt.Sprintf("k%d=v", i))
		}
		w.Settled("count", "words")
		w.Wait(time.Second)
		first.expect(map[string]float64{
			"state running": 1, "state joining": 0, "tasks running": 2, "tasks restoring": 0,
			"input_lag_records 0 words": 0, "input_lag_records 1 words": 0, "input_lag_seconds 0 words": 0,
			"notices": 0, "rebalances_total start": 1, "commit_duration_seconds failed": 0,
		})
		all := first.metrics()
		for _, prefix := range []string{
			"input_records_total", "operator_records_total words-source", "operator_records_total counts ",
			"operator_records_total totals-sink", "store_entries",
		} {
			if n := total(all, prefix); n != 40 {
				t.Errorf("%s adds up to %v, want 40", prefix, n)
			}
		}
		if all["commit_duration_seconds ok"] == 0 || total(all, "store_bytes") == 0 {
			t.Errorf("no commit or no bytes: %v", all)
		}

		// Another instance takes over one task. Its series move along, and say how it was restored.
		second := w.Start(counting(), w.withoutWarmUps(w.Config("count"))).Ready()
		w.Wait(2 * time.Second)
		one, two := first.metrics(), second.metrics()
		if one["tasks running"] != 1 || two["tasks running"] != 1 || two["rebalances_total start"] != 1 ||
			one["rebalances_total members"] == 0 {
			t.Errorf("first %v, second %v", one, two)
		}
		for p := range 2 {
			lag, entries := fmt.Sprintf("input_lag_records %d words", p), fmt.Sprintf("store_entries %d counts", p)
			_, isFirst := one[lag]
			_, isSecond := two[lag]
			if isFirst == isSecond {
				t.Errorf("partition %d: both or none of the instances report it", p)
			}
			if isSecond && (two[fmt.Sprintf("restore_records_total %d counts", p)] != all[entries] ||
				two[fmt.Sprintf("restore_remaining_records %d counts", p)] != 0 || two[entries] != all[entries]) {
				t.Errorf("partition %d was not restored as it was: %v", p, two)
			}
		}

		if err := second.Stop(); err != nil {
			t.Fatal(err)
		}
		end := second.metrics()
		if end["state stopped"] != 1 || end["tasks running"] != 0 || total(end, "store_entries") != 0 {
			t.Errorf("stopped: %v", maps.Clone(end))
		}
	})
}
