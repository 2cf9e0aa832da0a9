package sqlsink_test

import (
	"context"
	"database/sql"
	"log"
	"log/slog"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/sqlsink"
	"github.com/kolkstreams/kolk/topology"
)

// A record becomes an upsert, and a tombstone becomes a delete. In a service, call Attach in place
// of Run.
func ExampleSink_Run() {
	kafka := kfake.MustCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "totals"), // stands in for your cluster
		kfake.BrokerConfigs(map[string]string{"group.initial.rebalance.delay.ms": "0"}))
	defer kafka.Close()
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	db := sql.OpenDB(&printingDB{stopAt: "2", stop: stop}) // stands in for sql.Open, and prints the writes
	defer db.Close()

	producer, err := kgo.NewClient(kgo.SeedBrokers(kafka.ListenAddrs()...), kgo.DefaultProduceTopic("totals"))
	if err != nil {
		log.Fatal(err)
	}
	defer producer.Close()
	err = producer.ProduceSync(ctx, kgo.KeyStringRecord("anna", "350"), &kgo.Record{Key: []byte("ben")}).FirstErr()
	if err != nil {
		log.Fatal(err)
	}

	totals := topology.JSONTopic[int64]("totals")
	sink, err := sqlsink.UpsertWith(db, totals, sqlsink.UpsertConfig{Table: "totals", Key: []string{"id"}})
	if err != nil {
		log.Fatal(err)
	}
	err = sink.Run(ctx, kolk.Config{Application: "shop", Brokers: kafka.ListenAddrs(),
		Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		log.Fatal(err)
	}
	// Output:
	// INSERT INTO "totals" AS t ("id", "value") VALUES ($1, $2)
	// ON CONFLICT ("id") DO UPDATE SET "value" = excluded."value" [anna 350]
	// DELETE FROM "totals" WHERE "id" = $1 [ben]
}
