//go:build scenarios

package apptest

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/cluster/admin/admintest"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/topology"
)

func (w *World) readOnly(b *topology.Builder) *admin.Client {
	cfg := cluster.Config{Application: "app", Brokers: w.Fake.ListenAddrs(),
		Kafka: []kgo.Opt{kgo.Dialer(w.Net.DialContext), admintest.ReadsOnly(w.T)}}
	if b != nil {
		top, err := b.Build()
		w.OK(err)
		cfg.Graph = graph.GraphOf(top)
	}
	c, err := admin.Open(w.T.Context(), admin.Config{Config: cfg})
	w.OK(err)
	w.T.Cleanup(c.Close)
	return c
}

func TestReadOnlyClientSeesAnApplicationAndChangesNothing(t *testing.T) {
	t.Parallel()
	const log = "app-counts-changelog"
	Run(t, map[string]int32{"words": 2, "totals": 1, "app-mine-changelog": 1}, func(w *World) {
		ctx := w.T.Context()
		same := func(want string, got ...any) {
			if w.T.Helper(); fmt.Sprintln(got...) != want+"\n" {
				w.T.Errorf("got %v, want %s", got, want)
			}
		}
		stop := admintest.ForbidWrites(w.T, w.Fake)
		c := w.readOnly(countingValues())
		_, err := c.Offsets(ctx, true)
		w.OK(err)
		_, err = c.Ranges(ctx, cluster.Stable, log)
		same("true 2 <nil> true", c.Topics.IsMissing(log), c.Topics.Count(log), c.TopicFaults, cluster.IsGone(err))
		stop()

		r := w.Start(countingValues(), w.Config("app")).Ready()
		w.Send("words", "1=a", "2=b")
		w.Wait(time.Second)
		c = w.readOnly(nil)
		g, err := c.Group(ctx)
		w.OK(err)
		same("Stable [0_0 0_1 1_0 1_1] <nil>", g.State, g.Members[0].Tasks, c.TopicFaults)
		offsets, err := c.Committed(ctx, true)
		w.OK(err)
		same("4 true", len(offsets), offsets[0].Meta.Part(meta.NameHash("counts")) != nil)
		inv, err := c.Inventory(ctx)
		w.OK(err)
		same("3 "+log+" app-dropped-topic [] [app]", len(inv.Topics), inv.Topics[0].Name, inv.Topics[2].Name, inv.Unsure, inv.Groups)
		w.OK(r.Stop())

		_, err = w.Admin.UpdatePartitions(ctx, 4, "words")
		w.OK(err)
		c = w.readOnly(countingValues())
		same("4 2 false", c.Topics.Count("words"), c.Topics.Count(log), c.TopicFaults != nil)

		owner, err := kgo.NewClient(kgo.SeedBrokers(w.Fake.ListenAddrs()...), kgo.Dialer(w.Net.DialContext),
			kgo.TransactionalID("app-0123456789abcdef-0"))
		w.OK(err)
		defer owner.Close()
		w.OK(errors.Join(owner.BeginTransaction(),
			owner.ProduceSync(ctx, &kgo.Record{Topic: log, Key: []byte("c")}).FirstErr()))
		time.AfterFunc(5*time.Second, func() { _ = owner.EndTransaction(ctx, kgo.TryCommit) })
		for i, end := range []cluster.Bound{cluster.Stable, cluster.Written} {
			ranges, err := c.Ranges(ctx, end, log)
			w.OK(err)
			n := 0
			for _, r := range ranges {
				w.OK(c.Read(ctx, r, func(changelog.Record) error { n++; return nil }))
			}
			same(fmt.Sprint(2+i), n)
		}
	})
}
