//go:build scenarios

package deploys

import (
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/tools/plan"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

func tickets(b *topology.Builder) topology.Table[string, string] {
	return b.Table("tickets", topic("in"), few)
}

func byStatus(id, status string) (string, string) { return status, id }

func (w *world) plan(declare job) []plan.Notice {
	w.T.Helper()
	return w.wholePlan(declare).Notices
}

func (w *world) wholePlan(declare job) *plan.Plan {
	w.T.Helper()
	top, err := builder(declare).Build()
	w.OK(err)
	p, err := plan.Make(w.T.Context(), admin.Config{Config: cluster.Config{Application: "app", Graph: graph.GraphOf(top),
		Brokers: w.Fake.ListenAddrs(), Kafka: []kgo.Opt{kgo.Dialer(w.Net.DialContext)}}}, false)
	w.OK(err)
	return p
}

const missingRows = "rows of store by-status"

func TestAggregateAddedToATableWithRowsHasALastingNotice(t *testing.T) {
	stored := func(b *topology.Builder) { tickets(b).Store() }
	copied := func(b *topology.Builder) { b.Stream(topic("in")).To(topic("other")) }
	count := func(b *topology.Builder) { tickets(b).GroupBy(byStatus).Count("by-status", few) }
	shared := func(names ...string) job {
		return func(b *topology.Builder) {
			g := tickets(b).GroupBy(byStatus, topology.Shared("statuses"))
			for _, name := range names {
				g.Count(name, few)
			}
		}
	}
	score := func(id string) string { return id }
	for name, c := range map[string]struct {
		before, after job
		isWrong       bool
	}{
		"Count":          {stored, count, true},
		"unstored table": {copied, count, true},
		"shared topic":   {shared("first"), shared("first", "by-status"), true},
		"Min":            {stored, func(b *topology.Builder) { tickets(b).GroupBy(byStatus).Min("by-status", few, score) }, true},
		"TableTop": {stored, func(b *topology.Builder) {
			topology.TableTop(tickets(b).GroupBy(byStatus), "by-status", few, 3, score)
		}, true},
		"Version": {count, func(b *topology.Builder) {
			tickets(b).GroupBy(byStatus).Count("by-status", few, store.Version(2))
		}, true},
		"unchanged":      {count, count, false},
		"Shared added":   {count, shared("by-status"), false},
		"Shared removed": {shared("by-status"), count, false},
		"new input": {func(b *topology.Builder) { b.Table("others", topic("other"), few).Store() }, func(b *topology.Builder) {
			b.Table("others", topic("other"), few).Store()
			count(b)
		}, false},
		"new table of a stream": {copied, func(b *topology.Builder) {
			b.Stream(topic("in")).ToTable("tickets", few).GroupBy(byStatus).Count("by-status", few)
		}, false},
	} {
		inWorld(t, name, func(w *world) {
			w.deploy(c.before)
			w.send("in", "a=open", "d=open")
			w.expectText(w.plan(c.after), missingRows, c.isWrong)
			for range 2 {
				w.deploy(c.after)
				w.send("in", "a=closed")
				w.expectText(w.notices(), missingRows, c.isWrong)
			}
		})
	}
}

func TestNoticeOfMissingRowsEndsWhenTheyHaveExpired(t *testing.T) {
	ttl := store.TTL(5 * time.Second)
	count := func(b *topology.Builder) {
		b.Table("tickets", topic("in"), ttl).GroupBy(byStatus).Count("by-status", ttl).To(out)
	}
	inWorld(t, "TTL", func(w *world) {
		w.deploy(func(b *topology.Builder) { b.Table("tickets", topic("in"), ttl).Store() })
		w.send("in", "a=open")
		w.deploy(count)
		w.expectText(w.notices(), missingRows, true)
		w.Wait(10 * time.Second)
		w.send("in", "b=open")
		w.expectText(w.plan(count), missingRows, false)
		w.expect(counts{"open": 1})
	})
}

func TestCountBelowZeroHasANotice(t *testing.T) {
	inWorld(t, "added count", func(w *world) {
		w.deploy(func(b *topology.Builder) { tickets(b).Store() })
		w.send("in", "a=open")
		w.deploy(func(b *topology.Builder) { tickets(b).GroupBy(byStatus).Count("by-status", few) })
		w.send("in", "d=open", "d=closed")
		w.expectText(w.notices(), "below zero", false)
		w.send("in", "a=closed")
		w.expectText(w.notices(), "below zero", true)
	})
}

func TestLastRowLeavesAMean(t *testing.T) {
	type mean struct{ Sum, N, Mean float64 }
	by := func(sign float64) func(_, v string, m mean) mean {
		return func(_, v string, m mean) mean {
			x, _ := strconv.ParseFloat(v, 64)
			sum, n := m.Sum+sign*x, m.N+sign
			return mean{sum, n, sum / n}
		}
	}
	for name, c := range map[string]struct {
		rows []string // the first letter of a value is its group
		want counts
	}{
		"moved":       {[]string{"a=x100", "a=y100", "b=x2"}, counts{"x": 2, "y": 100}},
		"rounded":     {[]string{"a=x0.1", "b=x0.2", "a=y1", "b=y3"}, counts{"y": 2}},
		"bad update":  {[]string{"a=x100", "a=xNaN", "b=x2"}, counts{"x": 2}},
		"never added": {[]string{"a=x100", "b=xNaN", "b=y2"}, counts{"x": 100, "y": 2}},
	} {
		inWorld(t, name, func(w *world) {
			config := w.Config("app")
			config.OnProcessError = topology.Skip
			w.Start(builder(func(b *topology.Builder) {
				tickets(b).GroupBy(func(_, v string) (string, string) { return v[:1], v[1:] }).
					Aggregate("means", serde.JSON[mean](), few, by(1), by(-1)).
					MapValues(func(m mean) int64 { return int64(m.Mean) }).To(out)
			}), config).Ready()
			w.send("in", c.rows...)
			w.expect(c.want)
		})
	}
}

func TestNoMissingRowsOnceTheOffsetsOfASharedTopicHaveExpired(t *testing.T) {
	shared := func(name string) job {
		return func(b *topology.Builder) { tickets(b).GroupBy(byStatus, topology.Shared(name)).Count("by-status", few) }
	}
	for name, after := range map[string]job{
		"renamed": shared("states"),
		"removed": func(b *topology.Builder) { tickets(b).GroupBy(byStatus).Count("by-status", few) },
	} {
		inWorld(t, name, func(w *world) {
			w.deploy(shared("statuses"))
			w.send("in", "a=open", "d=open")
			w.deploy(after)
			w.deleteOffsets("app-statuses-repartition", 0, 1)
			w.deploy(after)
			w.expectText(w.notices(), missingRows, false)
		})
	}
}
