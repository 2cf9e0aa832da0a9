//go:build scenarios

package usercode

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/instance/host"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/commandtest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

type (
	task = *processor.Context[string, doc]
	// calling is a processor that calls a function for each record.
	calling struct{ f func(task) }
	empty   struct{}
)

func (p *calling) Process(ctx task, _ processor.Record[string, doc]) error { p.f(ctx); return nil }
func (*empty) Process(task, processor.Record[string, doc]) error           { return nil }

func does(f func(task)) func() *calling { return func() *calling { return &calling{f} } }
func byValue(_ string, v doc) string    { return v["v"] }

var (
	idle = does(func(task) {})
	own  = store.NewKeyValue("own", serde.String(), serde.JSON[doc](), few)
)

func TestStateThatIsSplitOrSharedIsReported(t *testing.T) {
	rekeyed := func(b builder) stream { return b.Stream(left).SelectKey(byValue) }
	rows := func(b builder) topology.ProcessOption { return b.Table("r", right, few).Store() }
	one := idle()
	same := func() *calling { return one }
	for name, c := range map[string]struct {
		want    string
		declare func(builder)
	}{
		"new keys":      {"call Repartition", func(b builder) { rekeyed(b).Process("p", idle, own) }},
		"repartitioned": {"", func(b builder) { rekeyed(b).Repartition("r").Process("p", idle, own) }},
		"no store":      {"", func(b builder) { rekeyed(b).Process("p", same) }},
		"global table":  {"", func(b builder) { rekeyed(b).Process("p", idle, b.GlobalTable("g", right, few).Store()) }},
		"PerTask":       {"", func(b builder) { rekeyed(b).Process("p", idle, rows(b), topology.PerTask()) }},
		"table":         {"4 and 3 partitions", func(b builder) { s := b.Stream(right); s.Process("p", idle, b.Table("l", left, few).Store()) }},
		"merge":         {"4 and 3 partitions", func(b builder) { b.Stream(left).Merge(b.Stream(right)).Process("p", idle, own) }},
		"co-partitioned": {"", func(b builder) {
			b.Stream(left).Repartition("again", topology.Partitions(3)).Process("p", idle, rows(b))
		}},
		"one processor": {"shared-processor", func(b builder) { b.Stream(left).Process("p", same, own) }},
		"empty struct":  {"", func(b builder) { b.Stream(left).Process("p", func() *empty { return new(empty) }, own) }},
	} {
		t.Run(name, func(t *testing.T) {
			drive(t, "a", c.declare, topologytest.Partitions(4), topologytest.Topic("right", 3)).wantsNotice(c.want)
		})
	}
}

func TestInputsWithDifferentPartitionersAreReported(t *testing.T) {
	merged := func(other topology.Topic[string, doc]) *driver {
		return drive(t, "", func(b builder) {
			b.Stream(left.PartitionedAs(topology.Sarama)).Merge(b.Stream(other)).Process("p", idle, own)
		}, topologytest.Partitions(2))
	}
	merged(right).wantsNotice("different partitioners")
	merged(right.PartitionedAs(topology.Sarama)).wantsNotice("")
}

func TestDuplicateWithAnotherKeyIsReported(t *testing.T) {
	d := drive(t, "aab", func(b builder) { b.Stream(left).Deduplicate("seen", time.Hour, byValue) })
	d.wantsNotice("")
	d.run.Input(left).Send("other", doc{"v": "b"})
	d.wantsNotice("call SelectKey with the id")
}

func TestWriteToTheStoreOfATableIsReported(t *testing.T) {
	type rows = store.KeyValue[string, doc]
	purge := func(s rows) { s.Delete("k") }
	for name, c := range map[string]struct {
		want   string
		isSent bool
		use    func(rows)
	}{
		"Delete":       {"table-write", true, purge},
		"Put":          {"table-write", true, func(s rows) { s.Put("k", doc{}) }},
		"Update":       {"table-write", true, func(s rows) { s.Update("k", func(doc, bool) (doc, bool) { return nil, false }) }},
		"Get":          {"", true, func(s rows) { s.Get("k") }},
		"only lookups": {"", false, purge},
	} {
		t.Run(name, func(t *testing.T) {
			drive(t, "1a2", func(b builder) {
				r := b.Table("r", right, few)
				if c.isSent {
					r.To(out)
				}
				h := r.Store()
				b.Stream(left).JoinTable(r, func(v, _ doc) doc { return v }).
					Process("p", does(func(ctx task) { c.use(ctx.Store(h)) }), h)
			}).wantsNotice(c.want)
		})
	}
}

func TestWriteToWindowsSessionsOrVersionsOfATableIsReported(t *testing.T) {
	type uses = map[string]func(task)
	last := func(_, v doc) doc { return v }
	for kind, declare := range map[string]func(builder) (topology.ProcessOption, uses){
		"windows": func(b builder) (topology.ProcessOption, uses) {
			rows := b.Stream(right).GroupByKey().Windowed(hopping).Reduce("r", last)
			rows.Stream()
			h := rows.Store()
			return h, uses{
				"Get":    func(ctx task) { ctx.Store(h).Get("k", ctx.StreamTime()) },
				"Put":    func(ctx task) { ctx.Store(h).Put("k", ctx.StreamTime(), doc{}) },
				"Delete": func(ctx task) { ctx.Store(h).Delete("k", ctx.StreamTime()) },
			}
		},
		"sessions": func(b builder) (topology.ProcessOption, uses) {
			rows := b.Stream(right).GroupByKey().Sessions(window.Sessions(time.Hour)).Reduce("r", last)
			rows.Stream()
			h := rows.SessionStore()
			key := func(ctx task) window.Key[string] { return window.Of("k", ctx.StreamTime(), ctx.StreamTime()) }
			return h, uses{
				"Get":    func(ctx task) { ctx.Store(h).Get(key(ctx)) },
				"Put":    func(ctx task) { ctx.Store(h).Put(key(ctx), doc{}) },
				"Delete": func(ctx task) { ctx.Store(h).Delete(key(ctx)) },
			}
		},
		"versions": func(b builder) (topology.ProcessOption, uses) {
			rows := b.VersionedTable("r", right, few, time.Hour)
			rows.To(out)
			h := rows.Store()
			return h, uses{
				"Get":    func(ctx task) { ctx.Store(h).Get("k") },
				"Put":    func(ctx task) { ctx.Store(h).Put("k", doc{}, ctx.StreamTime()) },
				"Delete": func(ctx task) { ctx.Store(h).Delete("k", ctx.StreamTime()) },
			}
		},
	} {
		for method, want := range map[string]string{"Get": "", "Put": "table-write", "Delete": "table-write"} {
			t.Run(kind+"/"+method, func(t *testing.T) {
				drive(t, "1a2", func(b builder) {
					h, use := declare(b)
					b.Stream(left).Process("p", does(use[method]), h)
				}).wantsNotice(want)
			})
		}
	}
}

func mistakes() builder {
	b := topology.NewUnordered()
	r, s := b.Table("r", right, few), b.Stream(left)
	r.To(out)
	h := r.Store()
	one := &calling{func(ctx task) { ctx.Store(h).Delete("k") }}
	s.MapValues(mark)
	s.SelectKey(byValue).Process("p", func() *calling { return one }, h)
	return b
}

func TestApplicationHasTheNoticesOfProcessors(t *testing.T) {
	apptest.Run(t, map[string]int32{"left": 2, "right": 1, "out": 1}, func(w *apptest.World) {
		app := w.Start(mistakes(), w.Config("app")).Ready().App
		w.Send("left", "k={}")
		w.Settled("app", "left")
		got := make(map[string]int64)
		for _, n := range host.Of(app).Snapshot().Infos {
			got[string(n.Kind)]++
		}
		w.Same("notices", got, map[string]int64{"mistake": 1, "split-state": 1, "shared-processor": 1, "table-write": 1})
	})
}

func TestDevShowsTheNotices(t *testing.T) {
	file := filepath.Join(t.TempDir(), "input")
	if err := os.WriteFile(file, []byte(`{"topic": "left", "key": "k", "value": {}}`), 0o600); err != nil {
		t.Fatal(err)
	}
	e := &verbs.Env{Service: verbs.Service{Config: kolk.Config{Logger: slog.New(slog.DiscardHandler)},
		Topology: func(*registry.Registry) (*topology.Topology, error) { return mistakes().Build() }}}
	commandtest.Words(t, commandtest.Run(t, e, 0, "dev", file)).
		Says("Notice: keys of operator p", "Notice: writes to store r")
}
