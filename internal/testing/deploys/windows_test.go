//go:build scenarios

package deploys

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

func hourly(b *topology.Builder, offset time.Duration) topology.WindowTable[string, int64] {
	return b.Stream(topic("in")).GroupByKey().Windowed(window.Tumbling(time.Hour).Offset(offset)).Count("hourly")
}

func TestAnotherWindowOffsetIsRefused(t *testing.T) {
	from := func(minutes time.Duration) job { return func(b *topology.Builder) { hourly(b, minutes*time.Minute) } }
	for name, c := range map[string]struct {
		before, after time.Duration
		want          string
	}{
		"added":       {0, 15, "was windowed(string,1h0m0s) and is offset(15m0s)windowed"},
		"changed":     {15, 30, "is offset(30m0s)windowed"},
		"rolled back": {15, 0, "is windowed"},
	} {
		inWorld(t, name, func(w *world) {
			w.deploy(from(c.before))
			w.send("in", "a=x")
			w.stop()
			w.expectText(w.wholePlan(from(c.after)).Refusals, c.want, true)
			err := w.Start(builder(from(c.after)), w.Config("app")).Failed()
			if !errors.Is(err, kolk.ErrIncompatible) {
				w.T.Errorf("got %v, want ErrIncompatible", err)
			}
			w.expectText(err, c.want, true)
			w.deploy(from(c.before - 60)) // the same windows
		})
	}
}

// expectIncompatible checks that plan and the start refuse a build, and name a text.
func (w *world) expectIncompatible(declare job, text string) {
	w.T.Helper()
	w.expectText(w.wholePlan(declare).Refusals, text, true)
	err := w.Start(builder(declare), w.Config("app")).Failed()
	if !errors.Is(err, kolk.ErrIncompatible) {
		w.T.Errorf("got %v, want ErrIncompatible", err)
	}
	w.expectText(err, text, true)
}

// admin returns a client for the commands of a build. The caller closes it.
func (w *world) admin(application string, declare job) *admin.Client {
	w.T.Helper()
	top, err := builder(declare).Build()
	w.OK(err)
	c, err := admin.Open(w.T.Context(), admin.Config{Config: cluster.Config{Application: application,
		Graph: graph.GraphOf(top), Brokers: w.Fake.ListenAddrs(), Kafka: []kgo.Opt{kgo.Dialer(w.Net.DialContext)}}})
	w.OK(err)
	return c
}

func TestAnotherTimeZoneIsRefusedWhileADayIsOpen(t *testing.T) {
	daily := func(zone *time.Location) job {
		return func(b *topology.Builder) {
			b.Stream(topic("in")).GroupByKey().Windowed(window.Daily(zone)).Count("days").Stream().
				ByKey(func(_ window.Key[string], n int64) int64 { return n }).To(out)
		}
	}
	utc, east, alias := daily(time.UTC), daily(time.FixedZone("east", 9*3600)), daily(time.FixedZone("alias", 0))
	const refusal = "they were daily(UTC) and are daily(east+09:00)"
	inWorld(t, "start, plan and restore", func(w *world) {
		w.deploy(utc)
		w.send("in", "a=x")
		w.deploy(utc) // the task finds the open day in its restored store
		w.stop()
		w.expectIncompatible(east, refusal)

		old, other, same := w.admin("app", utc), w.admin("new", east), w.admin("new", alias)
		defer old.Close()
		defer other.Close()
		defer same.Close()
		saved, err := savepoint.Create(w.T.Context(), old, w.T.TempDir(), savepoint.CreateOptions{})
		w.OK(err)
		_, err = savepoint.Prepare(w.T.Context(), other, saved, savepoint.RestoreOptions{})
		w.expectText(err, refusal, true)
		_, err = savepoint.Prepare(w.T.Context(), same, saved, savepoint.RestoreOptions{})
		w.OK(err)

		w.deploy(alias)
		w.send("in", "a=x")
		w.expect(counts{"a": 2})
	})
}
