package cluster

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// The offset before an open transaction has clocks of before, and the store has its latest rows.
func TestPartsAreNotThoseBeforeAnOpenTransaction(t *testing.T) {
	const asked = 5
	c, fake := openFake(t)
	var offsets kadm.Offsets
	for topic, names := range map[string][]uint32{"words": {1, asked}, "totals": {2}} {
		for partition := range int32(2) {
			m := meta.Meta{PartitionTime: -1}
			for _, name := range names {
				m.Parts = append(m.Parts, meta.Part{Name: name, Log: uint16(partition), Since: -1, Left: -1})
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
	read := func(partition int32) ([]meta.Part, error) {
		return o.Parts(t.Context(), new(graph.Sub), partition, func(name uint32) bool { return name == asked })
	}
	end := commitInTransaction(t, c, "words", fake.TopicInfo("words").TopicID)
	if got, err := read(0); !errors.Is(err, kerr.UnstableOffsetCommit) || !IsTemporary(err) {
		t.Errorf("got %v, %v while a transaction holds the offset", got, err)
	}
	if err := end(); err != nil {
		t.Fatal(err)
	}
	if got, err := read(0); err != nil || len(got) != 0 { // the transaction has committed no metadata
		t.Errorf("got %v, %v after the transaction", got, err)
	}
	if got, err := read(1); err != nil || len(got) != 1 || got[0].Name != asked || got[0].Log != 1 {
		t.Errorf("got %v, %v from the other partition", got, err)
	}
}
