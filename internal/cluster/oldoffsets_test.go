//go:build scenarios

package cluster

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

func TestPositionIsUnknownIfTheLastWriterMayHaveStoredNone(t *testing.T) {
	c := new(Cluster)
	c.Application = "app"
	log := changelog.Range{Topic: "app-sums-changelog", ID: [16]byte{1}}
	parts := []meta.Part{{Name: meta.NameHash("sums")}}
	of := func(topic string, m meta.Meta) Offset {
		return Offset{Topic: topic, Committed: meta.Committed{Meta: m}}
	}
	at := func(id [16]byte, next int64) meta.Meta {
		return meta.Meta{Parts: parts, Inputs: []uint32{meta.NameHash("a"), meta.NameHash("b")},
			Positions: []meta.Position{{Log: meta.PositionKey(log.Topic, id), Next: next}}}
	}
	const unknown = -1
	for name, x := range map[string]struct {
		other Offset
		want  int64
	}{
		"earlier commit":          {of("b", at(log.ID, 2)), 5},
		"later commit":            {of("c", at(log.ID, 9)), 9},
		"no position":             {of("c", meta.Meta{Parts: parts}), unknown},
		"recreated changelog":     {of("b", at([16]byte{2}, 9)), unknown},
		"match":                   {of("c", meta.Meta{Parts: parts, Source: meta.Source{TopicID: meta.Some(1)}}), 5},
		"Kafka Streams":           {of("b", meta.Meta{Foreign: true}), unknown},
		"Kafka Streams elsewhere": {of("c", meta.Meta{Foreign: true}), 5},
		"held":                    {Offset{Err: kerr.UnstableOffsetCommit}, unknown},
		"held elsewhere":          {Offset{Partition: 1, Err: kerr.UnstableOffsetCommit}, 5},
	} {
		got, ok := c.PositionOf([]Offset{of("a", at(log.ID, 5)), x.other}, log)
		if !ok {
			got = unknown
		}
		if got != x.want {
			t.Errorf("%s: position %d, want %d", name, got, x.want)
		}
	}
}
