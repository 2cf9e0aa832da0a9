package meta

import (
	"encoding/json/v2"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
)

// checkpointFormat is the version of the format of CheckpointData. Checkpoints in other formats are
// not read.
const checkpointFormat = 2

// CheckpointData is the data that a backend stores with a checkpoint. It says how far the rows go,
// and what they belong to.
type CheckpointData struct {
	Format  int    `json:"format"`  // set by Encode
	Cluster string `json:"cluster"` // id of the Kafka cluster
	// At is when the stores were last at the ends of their changelogs, in ms of the wall clock.
	At     int64                      `json:"at"`
	Stores map[string]CheckpointStore `json:"stores"` // by full store name
	Inputs map[string]string          `json:"inputs"` // topic id of each input, by topic
	// StoreFormats has the texts of the short hashes in the offset metadata, by store name.
	StoreFormats map[string]string `json:"print"`
	// Recomputed is the RecomputedAt of the offsets with which the stores were opened.
	Recomputed int64 `json:"recomputed,omitzero"`
}

// CheckpointStore says how far the rows of a store go, and where they are in the backend.
type CheckpointStore struct {
	TopicID string `json:"topic_id"` // of the changelog
	// Next is the first changelog offset that is not applied. It is -1 if the rows are being
	// deleted, because the topology no longer has the store.
	Next int64 `json:"next"`
	Location
	TTL  int64 `json:"ttl,omitzero"`  // ms; the index by time depends on it
	Cell int64 `json:"cell,omitzero"` // as in state.Decl
	// Shape is the SourceShape of the store; empty if it has none, or if it is not known.
	Shape string `json:"shape,omitzero"`
	// RemovedAt is set if the topology no longer has the store. It is the time when the rows were
	// last at the end of the changelog, in ms.
	RemovedAt int64 `json:"gone,omitzero"`
}

// Location says where the rows of a store are in the backend of its task.
type Location struct {
	// Slot is neither the index of the store nor a slot of the backend: the rows are in the backend's
	// slots 2*Slot and 2*Slot+1.
	Slot    uint16 `json:"slot"`
	Segment int64  `json:"segment,omitzero"` // length of the store's segments, ms; 0 if it has none
}

// Encode returns s as bytes for a backend.
func (s CheckpointData) Encode() ([]byte, error) {
	s.Format = checkpointFormat
	return json.Marshal(s, json.Deterministic(true))
}

// DecodeCheckpoint reads what Encode has written. If data is nil, it returns the zero
// CheckpointData.
func DecodeCheckpoint(data []byte) (s CheckpointData, err error) {
	if data == nil {
		return s, nil
	}
	err = json.Unmarshal(data, &s)
	if s.Format > checkpointFormat { // it comes first, so it is known even if a later member has another type
		return CheckpointData{}, fmt.Errorf("checkpoint data of format %d: %w", s.Format, ErrNewer)
	}
	if err != nil {
		return s, fmt.Errorf("checkpoint data: %w", err)
	}
	if s.Format != checkpointFormat {
		return CheckpointData{}, errors.New("checkpoint data: written by an older kolk, without the slots of the stores")
	}
	return s, nil
}

// Locations returns where the rows of each store are. A store stays where the checkpoint has it,
// even if the order of the declarations has changed. A new store gets an unused slot.
func (s CheckpointData) Locations(stores []*state.Decl) []Location {
	used := make(map[uint16]bool)
	for _, p := range s.Stores {
		used[p.Slot] = true
	}
	next := uint16(0)
	out := make([]Location, len(stores))
	for i, d := range stores {
		if p, ok := s.Stores[d.Full()]; ok && !d.InMemory {
			out[i] = p.Location
			continue
		}
		for used[next] {
			next++
		}
		used[next] = true
		out[i].Slot = next
		if d.Segmented {
			out[i].Segment = state.SegmentLength(d.Retention + d.Beyond)
		}
	}
	return out
}

// Removed returns the stores that the checkpoint has on disk but the topology no longer has, by
// name.
func (s CheckpointData) Removed(stores []*state.Decl) map[string]CheckpointStore {
	out := maps.Clone(s.Stores)
	maps.DeleteFunc(out, func(name string, _ CheckpointStore) bool {
		return slices.ContainsFunc(stores, func(d *state.Decl) bool { return d.Full() == name && !d.InMemory })
	})
	for name, p := range out {
		if p.RemovedAt == 0 {
			p.RemovedAt = s.At
			out[name] = p
		}
	}
	return out
}

// maxSegments is how many segments the retention of a store may have. A new store has two. If its
// retention is made longer, it gets more segments of the same length.
const maxSegments = 16

// Mismatch says why the rows do not fit the declaration of the store; empty if they fit.
func (p CheckpointStore) Mismatch(d *state.Decl) string {
	if p.TTL != d.TTL {
		return fmt.Sprintf("store %q: its TTL was %v and is %v", d.Name, millis(p.TTL), millis(d.TTL))
	}
	if p.Shape != "" && p.Shape != graph.SourceShape(d) {
		return fmt.Sprintf("store %q: its JSON type has changed", d.Name)
	}
	if p.Cell != d.Cell {
		return fmt.Sprintf("store %q: its horizon was %v and is %v", d.Name, millis(p.Cell-1), millis(d.Cell-1))
	}
	if d.Segmented {
		retention := d.Retention + d.Beyond
		if p.Segment <= 0 || retention/p.Segment > maxSegments || p.Segment > state.SegmentLength(2*retention) {
			return fmt.Sprintf("store %q: its segments of %v do not suit a retention of %v", d.Name, millis(p.Segment),
				millis(retention))
		}
	}
	return ""
}

func millis(ms int64) time.Duration { return time.Duration(ms) * time.Millisecond }
