package topology_test

import (
	"context"
	"maps"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

// joinNotes is a serde of keys that notes with which topic each repartition topic is joined.
type joinNotes struct {
	serde.Serde[string]
	with map[string]string
}

func (s *joinNotes) Bind(_ context.Context, at serde.Target) (serde.Serde[string], error) {
	if name, ok := strings.CutSuffix(at.Topic, "-repartition"); ok && at.Key {
		s.with[strings.TrimPrefix(name, "app-")] = at.JoinedWith
	}
	return s.Serde, nil
}

// The keys of a repartition topic must meet those of other applications' topics, also if there are
// further repartition topics and joins by foreign key between them.
func TestKeysOfARepartitionTopicMeetThoseOfAnotherTopic(t *testing.T) {
	notes := &joinNotes{serde.String(), make(map[string]string)}
	topic := func(name string) topology.Topic[string, string] {
		return topology.NewTopic(name, notes, serde.String())
	}
	b := topology.NewUnordered()
	customers, regions := b.Table("customers", topic("customers"), few), b.Table("regions", topic("regions"), few)
	byValue := b.Stream(topic("orders")).SelectKey(func(_, v string) string { return v }).WithKey(notes)

	near := byValue.Repartition("near")
	near.JoinTable(customers, shownBoth).To(topic("out"))
	byValue.Repartition("far").Join("pairs", near, window.Within(ms(1)), shownBoth).To(topic("out"))
	byValue.Repartition("alone").GroupByKey().Reduce("sums", few, concat)
	byValue.Repartition("referring").ToTable("referring", few).JoinForeign("fk", customers, named, shownBoth).
		Join(regions, shownBoth).To(topic("out"))
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	topologytest.New(t, top)
	want := map[string]string{"near": "customers", "far": "customers", "alone": "", "referring": "regions"}
	if !maps.Equal(notes.with, want) {
		t.Errorf("joined with %v, want %v", notes.with, want)
	}
}

// schemaKeys is like a registry's serde: a repartition topic gets other bytes than a user's topic,
// unless it is bound as joined with one.
type schemaKeys struct{ serde.Serde[string] }

func (*schemaKeys) String() string { return "avro" }

func (s *schemaKeys) Bind(_ context.Context, at serde.Target) (serde.Serde[string], error) {
	if strings.HasSuffix(at.Topic, "-repartition") && at.JoinedWith == "" {
		return serde.JSON[string](), nil
	}
	return s.Serde, nil
}

func TestAProcessorOwnsKeysWithTheSchemaOfAJoinedTopic(t *testing.T) {
	keys := &schemaKeys{serde.String()}
	customers := topology.NewTopic[string, string]("customers", keys, serde.String())
	top := build(t, func(b *topology.Builder) {
		s := b.Stream(words).SelectKey(func(_, v string) string { return v }).WithKey(keys).Repartition("again")
		s.JoinTable(b.Table("customers", customers, few), shownBoth).WithKey(serde.String()).To(joinedTopic)
		remake(s)
	})
	d := topologytest.New(t, top, topologytest.Partitions(7))
	for key := range strings.FieldsSeq("a b c d e f") {
		d.Input(customers).Send(key, "x")
		d.Input(words).Send("order", key)
	}
	for _, topic := range []string{"joined", "more"} {
		if got := len(d.Records(topic)); got != 6 {
			t.Errorf("%s has %d records, want 6", topic, got)
		}
	}
}
