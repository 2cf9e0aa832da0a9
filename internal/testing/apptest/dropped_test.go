//go:build scenarios

package apptest

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/testing/logtest"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
	"github.com/twmb/franz-go/pkg/kgo"
)

// batch produces n records with the given value. Keys are spread over the partitions, and all times
// are that long after the first.
func (w *World) batch(topic string, n int, value string, after time.Duration) {
	w.T.Helper()
	recs := make([]*kgo.Record, n)
	for i := range recs {
		recs[i] = &kgo.Record{Topic: topic, Key: []byte(fmt.Sprint("k", i%40)), Value: []byte(value),
			Timestamp: time.UnixMilli(1_700_000_000_000).Add(after)}
	}
	if err := w.Client.ProduceSync(w.T.Context(), recs...).FirstErr(); err != nil {
		w.T.Fatal(err)
	}
}

func TestHealthHasANoticeWhileRecordsAreLost(t *testing.T) {
	t.Parallel()
	minutely := func(b *topology.Builder) {
		b.Stream(words).GroupByKey().Windowed(window.Tumbling(time.Minute)).Count("windows")
	}
	for _, c := range []struct {
		name    string
		declare func(b *topology.Builder)
		send    func(w *World)
		subject string // without one there is no notice
		problem string
		lines   int // about skipped records
	}{
		{"92 % late", minutely, func(w *World) {
			w.batch("words", 80, "", 24*time.Hour)
			w.batch("words", 920, "", 0)
		}, "operator windows (dropped_test.go:", "92 % of the last 1000 records came when their time was over, " +
			"up to 24h0m0s after the newest", 0},
		{"0.1 % late", minutely, func(w *World) {
			w.batch("words", 19_980, "", 24*time.Hour)
			w.batch("words", 20, "", 0)
		}, "", "", 0},
		{"late for some of the windows of a record", func(b *topology.Builder) {
			b.Stream(words).GroupByKey().Windowed(window.Hopping(time.Hour, time.Minute)).Count("windows")
		}, func(w *World) {
			w.batch("words", 800, "", 24*time.Hour)
			w.batch("words", 200, "", 0)
		}, "operator windows (", "20 % of the last 1000 records", 0},
		{"no row", func(b *topology.Builder) {
			b.Stream(words).JoinTable(b.Table("users", usersTopic, few), func(v, user string) string { return v + user },
				topology.Named("greet")).To(painted)
		}, func(w *World) {
			w.batch("words", 500, "", 0)
		}, "operator greet (", "100 % of the last 500 records found no row of their key", 0},
		{"few rows of a left join", func(b *topology.Builder) {
			b.Stream(words).LeftJoinTable(b.Table("users", usersTopic, few), func(v string, _ *string) string { return v }).
				To(painted)
		}, func(w *World) {
			w.batch("users", 1, "", 0)
			w.batch("words", 500, "", time.Hour)
		}, "", "", 0},
		{"skipped behind a filter", func(b *topology.Builder) {
			b.Stream(words).Filter(func(_, v string) bool { return v != "" }).
				TryMapValues(func(v string) (string, error) { return "", errors.New("unreadable") },
					topology.OnError(topology.Skip), topology.Named("read")).To(painted)
		}, func(w *World) {
			w.batch("words", 20_000, "", 0)
			w.batch("words", 100, "x", 0)
		}, "operator read (", "100 % of the last 100 records failed", 2},
		{"undecodable", func(b *topology.Builder) { b.Stream(totals, topology.OnError(topology.Skip)).To(totals) },
			func(w *World) {
				w.batch("totals", 500, "text", 0)
			}, "operator totals-source", "100 % of the last 500 records failed", 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			Run(t, map[string]int32{"words": 2, "users": 2, "painted": 1, "totals": 2}, func(w *World) {
				c.send(w)
				b := topology.NewUnordered()
				c.declare(b)
				conf := w.Config("app")
				var log logtest.Buffer
				conf.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
				r := w.Start(b, conf).Ready()
				w.Wait(30 * time.Second)
				h := r.App.Health()
				if err := r.Stop(); err != nil {
					t.Fatal(err)
				}
				if c.subject == "" {
					if h.Degraded() {
						t.Errorf("notices %+v", h.Notices)
					}
					return
				}
				if len(h.Notices) != 1 || !strings.Contains(h.Notices[0].Subject, c.subject) ||
					!strings.Contains(h.Notices[0].Problem, c.problem) {
					t.Errorf("notices %+v", h.Notices)
				}
				if got := strings.Count(log.String(), "msg=notice"); got != 1 {
					t.Errorf("%d notices in the log: %s", got, log.String())
				}
				if got := strings.Count(log.String(), `msg="records skipped"`); got != c.lines {
					t.Errorf("%d lines about skipped records, want %d: %s", got, c.lines, log.String())
				}
			})
		})
	}
}

func TestLossNoticeGoesWhenTheLossHasEnded(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 2, "painted": 1}, func(w *World) {
		b := topology.NewUnordered()
		b.Stream(words).TryMapValues(func(v string) (string, error) {
			if v == "bad" {
				return "", errors.New("unreadable")
			}
			return v, nil
		}, topology.OnError(topology.Skip)).To(painted)
		c := w.Config("app")
		var log logtest.Buffer
		c.Logger = slog.New(slog.NewTextHandler(&log, nil))
		r := w.Start(b, c).Ready()
		for range 2 {
			w.batch("words", 2000, "bad", 0)
			w.Wait(2 * time.Minute)
			if h := r.App.Health(); len(h.Notices) != 1 {
				t.Errorf("during the loss: notices %+v", h.Notices)
			}
			for range 3 {
				w.batch("words", 2000, "good", 0)
				w.Wait(2 * time.Minute)
			}
			if h := r.App.Health(); h.Degraded() {
				t.Errorf("after the loss: notices %+v", h.Notices)
			}
		}
		if err := r.Stop(); err != nil {
			t.Fatal(err)
		}
		if began, ended := strings.Count(log.String(), "msg=notice "),
			strings.Count(log.String(), `msg="notice cleared"`); began != 2 || ended != 2 {
			t.Errorf("%d notices began and %d ended in the log: %s", began, ended, log.String())
		}
	})
}
