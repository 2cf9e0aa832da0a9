//go:build scenarios

package text_test

import (
	"bytes"
	"encoding/json/v2"
	"os"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/debezium"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/testing/everystate"
	"github.com/kolkstreams/kolk/topology"
)

func TestEveryTopicAndStoreOfARelease(t *testing.T) {
	top, err := everystate.Topology("app", func(_, _ string) {}).Build()
	if err != nil {
		t.Fatal(err)
	}
	var recording everystate.Recording
	file, _ := os.ReadFile("../../testing/everystate/testdata/96d1b14/kafka.json")
	if err := json.Unmarshal(file, &recording); err != nil {
		t.Fatal(err)
	}
	c := text.New(t.Context(), graph.GraphOf(top), "app")
	kinds := map[string]bool{}
	for _, s := range c.Stores() {
		if s.Decl.Layout.HasContributions { // that release has no such store
			continue
		}
		for _, p := range recording.Topics[s.Changelog].Partitions {
			for _, r := range p.Records {
				row, err := s.Row(r.Key, r.Value, r.Time)
				if err != nil || row.End.Before(row.Start) {
					t.Fatalf("%s: %s, %v", s.Decl.Name, row, err)
				}
				key, value, at, err := s.Record(row)
				if s.Decl.Layout.IsInternal && err != nil {
					continue
				}
				if kinds[s.Decl.Kind] = true; !bytes.Equal(key, r.Key) || !bytes.Equal(value, r.Value) || at != r.Time ||
					bytes.Contains(row.Key, []byte("$base64")) {
					t.Fatalf("%s: %s is %q %q, %v; want %q %q", s.Decl.Name, row, key, value, err, r.Key, r.Value)
				}
			}
		}
	}
	if len(kinds) != 4 {
		t.Errorf("rows were written for %v", kinds)
	}
	for name, recorded := range recording.Topics {
		topic, ok := c.Topic(name)
		if ok == strings.HasSuffix(name, "-changelog") {
			t.Errorf("topic %s is known: %v", name, ok)
		}
		for _, p := range recorded.Partitions {
			for _, r := range p.Records {
				shown, err := topic.Value.JSON(r.Value)
				if got, _ := topic.Value.Parse(shown); err != nil || !bytes.Equal(got, r.Value) {
					t.Fatalf("%s: %q is shown as %s, %v", name, r.Value, shown, err)
				}
			}
		}
	}
}

func TestDebeziumTopicWithAPartitioner(t *testing.T) {
	type order struct{ ID, Price int64 }
	b := topology.NewUnordered()
	b.Stream(debezium.JSON[int64, order]("orders").PartitionedByKey(func(id int64, _ int) int { return int(id) }))
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	topic, _ := text.New(t.Context(), graph.GraphOf(top), "app").Topic("orders")
	const change = `{"op":"c","before":null,"after":{"ID":2,"Price":3},"time":"1970-01-01T00:00:01Z"}`
	for k, v := range map[string]string{`2`: change,
		`{"id":2}`: `{"op":"c","before":null,"after":{"id":2,"price":3},"source":{"ts_ms":1000},"ts_ms":1000}`} {
		key, _ := topic.Key.Parse([]byte(k))
		value, err := topic.Value.Parse([]byte(v))
		if got, _ := topic.Value.JSON(value); string(got) != change {
			t.Errorf("%s is read as %s, %v", v, got, err)
		}
		if p, err := topic.Partition(key, value, 3); p != 2 {
			t.Errorf("key %s is in partition %d, %v", k, p, err)
		}
		if _, err := topic.Partition(key, nil, 2); err == nil {
			t.Error("partition 2 of 2 is accepted")
		}
	}
}
