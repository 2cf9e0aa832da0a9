package text

import (
	"bytes"
	"encoding/json/v2"
	"os"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/everystate"
)

func TestEveryTopicAndStoreOfARelease(t *testing.T) {
	top, err := everystate.Topology("app", func(_, _ string) {}).Build()
	if err != nil {
		t.Fatal(err)
	}
	var recording everystate.Recording
	file, _ := os.ReadFile("../everystate/testdata/96d1b14/kafka.json")
	if err := json.Unmarshal(file, &recording); err != nil {
		t.Fatal(err)
	}
	c := New(t.Context(), engine.GraphOf(top), "app")
	kinds := map[string]bool{}
	for _, s := range c.Stores() {
		for _, p := range recording.Topics[s.Changelog].Partitions {
			for _, r := range p.Records {
				row, err := s.Row(r.Key, r.Value, r.Time)
				if err != nil || row.End.Before(row.Start) {
					t.Fatalf("%s: %s, %v", s.Decl.Name, row, err)
				}
				key, value, at, err := s.Record(row)
				if s.IsInternal && err != nil {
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
