//go:build cdc

package cdc

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/integration/mariadb"
)

const (
	flatten = "transforms=flat transforms.flat.type=io.debezium.transforms.ExtractNewRecordState "
	withOps = flatten + "transforms.flat.delete.tombstone.handling.mode=rewrite transforms.flat.add.fields=op,source.ts_ms"
)

// The records of MariaDB, as events and as flat rows, and with another converter for the keys.
func TestMariaDBAndFlatRows(t *testing.T) {
	s := startServers(t)
	db := mariadb.Start(t, "--log-bin=binlog", "--binlog-format=ROW", "--server-id=1")
	connectors := []connector{
		{name: "schemas_precise", format: "schemas", settings: "bigint.unsigned.handling.mode=precise"},
		{name: "schemas_types", format: "schemas", settings: "column.propagate.source.type=.+"},
		{name: "avro_types", format: "avro", settings: "column.propagate.source.type=.+"},
		{name: "avro_jsonkeys", format: "avro", keyFormat: "plain"},
		{name: "avro_textkeys", format: "avro", keyFormat: "text", settings: "binary.handling.mode=hex"},
		{name: "avro_avrokeys", format: "plain", keyFormat: "avro"},
		{name: "schemas_ops", format: "schemas", settings: withOps},
		{name: "avro_ops", format: "avro", settings: withOps},
	}
	for _, format := range formats {
		connectors = append(connectors, connector{name: format + "_events", format: format},
			connector{name: format + "_flat", format: format, settings: flatten})
	}
	var topics []string
	for i := range connectors {
		c := &connectors[i]
		c.settings += fmt.Sprintf(` connector.class=io.debezium.connector.mariadb.MariaDbConnector include.schema.changes=false
			database.user=%s database.password=%s database.port=%s database.include.list=%s database.server.id=%d
			schema.history.internal=io.debezium.storage.file.history.FileSchemaHistory schema.history.internal.file.filename=%s.history`,
			mariadb.User, db.Password, db.Port, mariadb.Database, 100+i, c.name)
		topics = append(topics, c.name+".shop.kinds", c.name+".shop.items")
	}
	check(t, s.kafka.CreateTopics(t.Context(), 1, topics...))
	db.SQL("source testdata/mariadb_tables.sql")
	connect := s.startConnect(t, connectors, func() int {
		return len(db.SQL("SELECT id FROM information_schema.processlist WHERE command = 'Binlog Dump'"))
	})
	db.SQL("source testdata/mariadb_changes.sql")
	s.record(t, connect, "mariadb", topics, func(topic string, records [][2]string) bool {
		if strings.HasSuffix(topic, ".kinds") {
			return len(records) == 2
		}
		return len(records) > 0 && strings.Contains(records[len(records)-1][1], lastItem)
	})
}

// lastItem is in the last row of mariadb_changes.sql, and in no schema.
const lastItem = "zzz"
