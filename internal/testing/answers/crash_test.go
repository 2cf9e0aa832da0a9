//go:build scenarios

package answers

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/instance/host"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
)

func atLeastOnce(c *kolk.Config) { c.Guarantee = kolk.AtLeastOnce }

func swapped(k, v string) (string, string) { return v, k }

func hasInfo(r *apptest.Instance, subject string) bool {
	return slices.ContainsFunc(host.Of(r.App).Snapshot().Infos, func(n notice.Notice) bool { return n.Subject == subject })
}

func (w *world) sendAged(topic, key, value string, age time.Duration) {
	r := &kgo.Record{Topic: topic, Key: []byte(key), Value: []byte(value), Timestamp: time.Now().Add(-age)}
	w.OK(w.Client.ProduceSync(w.T.Context(), r).FirstErr())
}

// The next owner reads the customer's move before the order, so it never sees the order in Delft.
func TestRowLeavesTheGroupThatADeadTaskSentItTo(t *testing.T) {
	const subject = "groups of store top"
	ranking := func(b *topology.Builder) table {
		customers := b.Table("customers", topology.NewTopic("customers", serde.String(), serde.String()), many)
		byCity := b.Table("orders", in, many).Join(customers, func(_, city string) string { return city }).GroupBy(swapped)
		topology.TableTop(byCity, "top", many, 3, number).Lists().
			MapValues(func(top []string) int64 { return int64(len(top)) }).
			To(topology.NewTopic("out", serde.String(), serde.Int64()))
		return nil
	}
	for _, guarantee := range []kolk.Guarantee{kolk.AtLeastOnce, kolk.ExactlyOnce} {
		inWorld(t, map[string]int32{"in": 1, "customers": 1, "out": 1}, ranking, func(w *world) {
			w.tune = func(c *kolk.Config) { c.Guarantee = guarantee }
			r := w.start("app")
			w.sendAged("customers", "ann", "Delft", 0)
			w.Wait(40 * time.Second)
			w.sendAged("in", "ann", "order", 0)
			w.Wait(50 * time.Millisecond)
			r.Cable.Unplug()
			w.sendAged("customers", "ann", "Assen", time.Second)
			r.Stop()
			r = w.start("app")
			w.Wait(70 * time.Second)
			if got := hasInfo(r, subject); got != (guarantee == kolk.AtLeastOnce) {
				t.Errorf("%v: notice: %t; results: %v", guarantee, got, w.Counts("out"))
			}
			if guarantee == kolk.AtLeastOnce {
				w.run(0, "plan").Says(subject, "ExactlyOnce")
				return
			}
			w.run(0, "plan").Lacks(subject)
			w.Same("output", w.Counts("out"), map[string]int64{"Assen": 1})
		})
	}
}

func TestReplayThatMakesACountNegativeGivesAWarning(t *testing.T) {
	count := func(b *topology.Builder) table {
		b.Table("tickets", in, many).GroupBy(swapped).Count("by-status", many)
		return nil
	}
	inWorld(t, map[string]int32{"in": 1}, count, func(w *world) {
		w.tune = atLeastOnce
		r := w.start("app")
		w.sendAged("in", "a", "open", 0)
		w.Wait(40 * time.Second)
		w.sendAged("in", "a", "closed", 0)
		w.Wait(300 * time.Millisecond)
		r.Cable.Unplug()
		r.Stop()
		r = w.start("app")
		w.Wait(5 * time.Second)
		if got := r.App.Health().Notices; len(got) != 1 || got[0].Subject != "counts of store by-status" {
			t.Errorf("want a warning for the count, got %v", got)
		}
		if hasInfo(r, "groups of store by-status") {
			t.Error("the groups of a plain table are said to depend on timing")
		}
	})
}
