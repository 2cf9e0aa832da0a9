package changelog

import (
	"fmt"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/testing/defaults"
)

func TestDefaultsOfEveryReleaseHold(t *testing.T) {
	var list defaults.List
	reader, err := NewReader(Config{})
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	list.AddFields("Config", reader.config)

	for _, kind := range []Kind{KeyValue, Windowed, JoinBuffer, Versioned, RepartitionTopic} {
		config, err := Spec{Name: "topic", Kind: kind, Partitions: 1, Retention: time.Hour}.Config()
		if err != nil {
			t.Fatal(err)
		}
		for key, value := range config {
			list.Add(fmt.Sprintf("%s of a %v with a Retention of an hour", key, kind), value)
		}
	}
	list.Add("segment.bytes of a compacted topic", smallSegment)
	list.Check(t)
}
