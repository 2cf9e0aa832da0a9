//go:build scenarios

package cluster

import (
	"errors"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
	"github.com/kolkstreams/kolk/internal/state"
)

// The offset before an open transaction has clocks of before, and the store has its latest rows.
func TestPartsAreNotThoseBeforeAnOpenTransaction(t *testing.T) {
	store := &state.Decl{Name: "counts"}
	asked := meta.NameHash(store.Full())
	keys := graph.Topic{Name: "keys", Repartition: true}
	clock := meta.InheritedClock("/ticks", keys)
	c, fake := openFake(t)
	var offsets kadm.Offsets
	for topic, names := range map[string][]uint32{"words": {1, asked}, "totals": {2}} {
		for partition := range int32(2) {
			m := meta.Meta{PartitionTime: -1, Clocks: map[meta.Clock]int64{clock: 5}}
			for _, name := range names {
				m.Parts = append(m.Parts, meta.Part{Name: name, Retention: int64(partition), Since: -1, Left: -1})
			}
			offsets.Add(kadm.Offset{Topic: topic, Partition: partition, At: 0, LeaderEpoch: -1, Metadata: m.Encode()})
		}
	}
	if _, err := c.Admin.CommitOffsets(t.Context(), "app", offsets); err != nil {
		t.Fatal(err)
	}
	o, err := c.Offsets(t.Context(), false)
	if err != nil {
		t.Fatal(err)
	}
	read := func(partition int32) (meta.Meta, error) {
		sub := &graph.Sub{Inputs: []*graph.Input{{Topic: keys}}, Stores: []*state.Decl{store}}
		writer := &graph.Sub{ID: 1, Inputs: []*graph.Input{{Topic: graph.Topic{Name: "words"}}},
			Outputs: []*graph.Output{{Topic: keys, Fills: []string{"other"}, Clocks: []string{"/ticks"}}}}
		starts := upgrade.NewStarts(&graph.Graph{Subs: []*graph.Sub{sub, writer}}, "app", c.Topics.Count, o)
		return starts.Clocks(t.Context(), sub, partition)
	}
	end := commitInTransaction(t, c, "words", fake.TopicInfo("words").TopicID)
	if got, err := read(0); !errors.Is(err, kerr.UnstableOffsetCommit) || !IsTemporary(err) {
		t.Errorf("got %v, %v while a transaction holds the offset", got, err)
	}
	if err := end(); err != nil {
		t.Fatal(err)
	}
	if got, err := read(0); err != nil || len(got.Parts)+len(got.Clocks) != 0 { // it has committed no metadata
		t.Errorf("got %v, %v after the transaction", got, err)
	}
	got, err := read(1)
	hasPart := len(got.Parts) == 1 && got.Parts[0].Name == asked && got.Parts[0].Retention == 1
	if err != nil || !hasPart || got.Clocks[clock] != 5 {
		t.Errorf("got %v, %v from the other partition", got, err)
	}
}

// The client forgets ids whenever another request refreshes its metadata. A broker that does not
// know them yet has the same effect.
func TestOffsetsOfATopicWithAnUnknownIDAreNotLeftOut(t *testing.T) {
	c, fake := openFake(t)
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: "words", At: 7, LeaderEpoch: -1})
	if _, err := c.Admin.CommitOffsets(t.Context(), "app", offsets); err != nil {
		t.Fatal(err)
	}
	fake.ControlKey(int16(kmsg.Metadata), func(r kmsg.Request) (kmsg.Response, error, bool) { // answers once
		isByID := func(x kmsg.MetadataRequestTopic) bool { return x.Topic == nil }
		return r.ResponseKind(), nil, slices.ContainsFunc(r.(*kmsg.MetadataRequest).Topics, isByID)
	})
	cl, err := kgo.NewClient(c.Options("new")...)
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	fresh := &Cluster{Admin: kadm.NewClient(cl)}
	if got, err := fresh.FetchCommitted(t.Context(), "app", false); !IsTemporary(err) || IsGone(err) {
		t.Errorf("got %v, %v; want an error that passes", got, err)
	}
	got, err := fresh.FetchCommitted(t.Context(), "app", false)
	if o := got.At("words", 0); err != nil || o.Next != 7 {
		t.Errorf("got the offset %d (%v), want 7", o.Next, err)
	}
}
