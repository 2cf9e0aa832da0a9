package debezium_test

import (
	"compress/gzip"
	"encoding/json/v2"
	"flag"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kolkstreams/kolk/debezium"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/serde/registry/registrytest"
	"github.com/kolkstreams/kolk/topology"
)

// Debezium wrote the records, for the SQL in integration/cdc/testdata: make cdc ARGS=-update.
var (
	path        = flag.String("records", "testdata/records.json.gz", "what Debezium has written for PostgreSQL")
	mariaDBPath = flag.String("mariadb", "testdata/mariadb.json.gz", "and for MariaDB")
)

var (
	formats = []string{"schemas", "plain", "avro"}
	modes   = []string{"adaptive", "adaptive_time_microseconds", "connect", "isostring", "microseconds", "nanoseconds", "structured"}
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

var schemas = map[int]string{} // by id; recorded fills it

var (
	recorded        = sync.OnceValues(func() (map[string][]*kgo.Record, *registry.Registry) { return load(*path, schemas) })
	recordedMariaDB = sync.OnceValues(func() (map[string][]*kgo.Record, *registry.Registry) {
		return load(*mariaDBPath, map[int]string{})
	})
)

func load(path string, schemas map[int]string) (map[string][]*kgo.Record, *registry.Registry) {
	f := must(os.Open(path))
	defer f.Close()
	var all struct {
		Schemas []sr.SubjectSchema
		Topics  map[string][][2]string
	}
	must(0, json.UnmarshalRead(must(gzip.NewReader(f)), &all))
	reg, fake := registrytest.New()
	for _, s := range all.Schemas {
		fake.SeedSchema(s.Subject, s.Version, s.ID, s.Schema)
		schemas[s.ID] = s.Schema.Schema
	}
	fromLatin1 := func(s string) (b []byte) {
		for _, c := range s {
			b = append(b, byte(c))
		}
		return b
	}
	topics := map[string][]*kgo.Record{}
	for name, records := range all.Topics {
		for i, r := range records {
			topics[name] = append(topics[name], &kgo.Record{Topic: name, Offset: int64(i), Key: fromLatin1(r[0]), Value: fromLatin1(r[1])})
		}
	}
	return topics, reg
}

func topicOf[K comparable, Row any](connector, table string) (topology.Topic[K, debezium.Change[Row]], []*kgo.Record) {
	topics, reg := recorded()
	return topicIn[K, Row](topics, reg, connector+".public."+table)
}

func topicIn[K comparable, Row any](
	topics map[string][]*kgo.Record, reg *registry.Registry, name string,
) (topology.Topic[K, debezium.Change[Row]], []*kgo.Record) {
	if strings.HasPrefix(name, "avro") {
		return debezium.Avro[K, Row](name, reg), topics[name]
	}
	return debezium.JSON[K, Row](name), topics[name]
}

func wantError(t *testing.T, err error, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if err == nil || !strings.Contains(err.Error(), part) {
			t.Errorf("got the error %.700v, want %q in it", err, part)
		}
	}
}
