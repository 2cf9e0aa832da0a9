package sqlsink_test

import (
	"database/sql"
	"log/slog"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/sqlsink"
	"github.com/kolkstreams/kolk/topology"
)

// The tests with a database are in integration/sqlsink.

func TestNewRefusesNamesThatCouldChangeAStatement(t *testing.T) {
	_, err := sqlsink.New(nil, topology.NewTopic("it's", serde.String(), serde.String()),
		sqlsink.Config[string, string]{Name: "it's", OffsetsTable: "a; b", Delete: "DELETE", Timeout: 15})
	for _, want := range []string{"database", "topic", "Name", "Statement", "DeleteArgs", "OffsetsTable", "Timeout"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s is not named: %v", want, err)
		}
	}
}

func TestSecondSinkOfANameAndTopicGetsANotice(t *testing.T) {
	topic := func(name string) topology.Topic[string, string] {
		return topology.NewTopic(name, serde.String(), serde.String())
	}
	b := topology.NewUnordered()
	b.Stream(topic("in")).To(topic("out"))
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	app, err := kolk.New(top, kolk.Config{Application: "shop", Brokers: []string{"never.invalid:9092"},
		Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	for i, name := range []string{"in", "out", "out"} {
		sink, err := sqlsink.New(new(sql.DB), topic(name), sqlsink.Config[string, string]{Name: "sales",
			Statement: "INSERT", Args: func(processor.Record[string, string]) []any { return nil }})
		if err != nil {
			t.Fatal(err)
		}
		sink.Attach(app)
		notices := app.Health().Notices
		if has := len(notices) == 1 && notices[0].Subject == "sink sales: attached twice"; has != (i == 2) {
			t.Errorf("after sink %d, the notices are %q", i, notices)
		}
	}
}
