package sqlsink

import (
	"database/sql"
	"testing"

	"github.com/kolkstreams/kolk/internal/testing/defaults"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
)

func TestDefaultsOfTheLatestReleaseHold(t *testing.T) {
	db, topic := new(sql.DB), topology.NewTopic("in", serde.String(), serde.String())
	plain, err := New(db, topic, Config[string, string]{Name: "required", Statement: "required",
		Args: func(processor.Record[string, string]) []any { return nil }})
	if err != nil {
		t.Fatal(err)
	}
	upsert, err := UpsertWith(db, topic, UpsertConfig{Table: "orders", Key: []string{"id"}})
	if err != nil {
		t.Fatal(err)
	}
	var list defaults.List
	for config, sink := range map[string]*Sink{"Config": plain, "UpsertConfig": upsert} {
		list.Add(config+".OffsetsTable", sink.table)
		list.Add(config+".Timeout", sink.timeout)
	}
	list.Add("UpsertConfig.Name for the table orders", upsert.name)
	list.Check(t, "sqlsink")
}
