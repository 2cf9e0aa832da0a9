//go:build cdc

package cdc

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json/v2"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/integration/postgres"
	"github.com/kolkstreams/kolk/integration/registry"
)

var update = flag.Bool("update", false, "keep the records as the testdata of package debezium")

// modes has each time.precision.mode, with the other modes that are tried together with it.
var modes = map[string]string{
	"adaptive":                   "",
	"adaptive_time_microseconds": "decimal.handling.mode=string",
	"connect":                    "decimal.handling.mode=double",
	"isostring":                  "interval.handling.mode=string hstore.handling.mode=map",
	"microseconds":               "value.converter.decimal.format=NUMERIC",
	"nanoseconds":                "binary.handling.mode=hex",
	"structured":                 "",
}

// Debezium writes tables with every type, in each format and mode. The tests of package debezium
// then read these records in place of their testdata.
func TestEveryTypeInEveryMode(t *testing.T) {
	s, db := startServers(t), postgres.Start(t)
	var connectors []connector
	counts := map[string]int{}
	for mode, others := range modes {
		for _, format := range formats {
			name := format + "_" + mode
			connectors = append(connectors, connector{name: name, format: format, settings: "time.precision.mode=" + mode + " " + others})
			counts[name+".public.kinds"], counts[name+".public.lines"], counts[name+".public.toast"] = 6, 11, 3
		}
	}
	topics := slices.Sorted(maps.Keys(counts))
	check(t, s.kafka.CreateTopics(t.Context(), 1, topics...))
	db.SQL(`\i testdata/tables.sql`)
	connect := s.connect(t, db, connectors)
	db.SQL(`\i testdata/changes.sql`)
	s.record(t, connect, "records", topics, func(topic string, records [][2]string) bool { return len(records) >= counts[topic] })
}

// record reads the topics until they are complete. It then runs the tests of package debezium with
// these records in place of the file of testdata that has the name.
func (s servers) record(t *testing.T, connect process, name string, topics []string, isComplete func(string, [][2]string) bool) {
	var all struct {
		Schemas []sr.SubjectSchema
		Topics  map[string][][2]string // keys and values, with a rune for each byte
	}
	all.Topics = map[string][][2]string{}
	client := s.kafka.Client(t, kgo.ConsumeTopics(topics...))
	await(t, "all records", func() error {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		fetched, err := kafka.ReadAtLeast(ctx, client, 1)
		for _, r := range fetched {
			all.Topics[r.Topic] = append(all.Topics[r.Topic], [2]string{latin1(r.Key), latin1(r.Value)})
		}
		for _, topic := range topics {
			if records := all.Topics[topic]; !isComplete(topic, records) {
				return errors.Join(fmt.Errorf("%s has only %d records", topic, len(records)), err)
			}
		}
		return nil
	}, connect)
	reg, err := sr.NewClient(sr.URLs(s.registry.URL), registry.LongTimeout())
	check(t, err)
	subjects, err := reg.Subjects(t.Context())
	check(t, err)
	for _, subject := range slices.Sorted(slices.Values(subjects)) {
		versions, err := reg.Schemas(t.Context(), subject)
		check(t, err)
		all.Schemas = append(all.Schemas, versions...)
	}

	path := filepath.Join(t.TempDir(), name+".json.gz")
	if *update {
		path, err = filepath.Abs("../../debezium/testdata/" + name + ".json.gz")
		check(t, err)
	}
	var packed bytes.Buffer
	w, err := gzip.NewWriterLevel(&packed, gzip.BestCompression)
	check(t, err)
	check(t, json.MarshalWrite(w, all, json.Deterministic(true)))
	check(t, w.Close())
	check(t, os.WriteFile(path, packed.Bytes(), 0o644))
	if out, err := exec.Command("go", "test", "-C", "../../debezium", "-vet=off", "-"+name, path).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	t.Logf("read the records of %d topics", len(topics))
}

// latin1 keeps JSON readable, unlike base64.
func latin1(b []byte) string {
	runes := make([]rune, len(b))
	for i, c := range b {
		runes[i] = rune(c)
	}
	return string(runes)
}
