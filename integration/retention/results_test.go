package retention_test

import (
	"context"
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
)

// copyOldRecords writes results of years ago to a topic with the default retention of a week.
func (b *bed) copyOldRecords() {
	t, in, out := b.t, b.app+"-in", b.app+"-out"
	b.must(b.cluster.CreateTopics(t.Context(), partitions, in))
	_, err := b.adm.CreateTopic(t.Context(), partitions, 1, map[string]*string{"retention.ms": new("604800000")}, out)
	b.must(err)
	var records []*kgo.Record
	for i := range int32(300) {
		records = append(records, &kgo.Record{Topic: in, Partition: i % partitions, Key: []byte{byte(i)}, Value: []byte("v")})
	}
	b.must(b.cl.ProduceSync(t.Context(), records...).FirstErr())

	builder := topology.NewUnordered()
	builder.Stream(topology.NewTopic(in, serde.String(), serde.String()).
		TimedBy(func(_, _ string) time.Time { return began })).
		To(topology.NewTopic(out, serde.String(), serde.String()))
	top, err := builder.Build()
	b.must(err)
	app, err := kolk.New(top, kolk.Config{Application: b.app, Brokers: b.cluster.Seeds(), StateDir: t.TempDir(),
		Logger: slog.New(slog.DiscardHandler)})
	b.must(err)
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- app.Run(ctx) }()
	b.settled(in)
	stop()
	b.must(<-ended)
	b.unprotected()
	if got := len(b.read(out)); got != len(records) {
		t.Errorf("the broker has kept %d of %d results", got, len(records))
	}
}
