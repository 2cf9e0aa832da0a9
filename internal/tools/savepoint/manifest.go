// Package savepoint copies the offsets, clocks and state of an application to a directory, and from
// there to empty topics. internal/savepoint-format.md describes the files. Package migrate changes
// the rows on their way back.
//
// Commits record no changelog positions, so only an application that stands still has a consistent
// state. Create copies the changelogs beforehand, and their tails during a pause. It then reads
// offsets and ends again, and fails if anything has moved.
//
// A restore does not fit into one transaction. So it joins the group alone, commits locks that
// every start refuses, writes the rows, and commits the true offsets.
//
// With --replace, one member of the group resets and restores. The restore's lock replaces the
// reset's, so no start comes in between, and a second attempt resets what it finds.
package savepoint

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
	"github.com/kolkstreams/kolk/internal/instance/correction"
	"github.com/kolkstreams/kolk/internal/state"
)

// Format is the number of the layout that Create writes.
const Format = 1

// Errors at which another attempt does not help.
var (
	ErrDamaged = errors.New("the savepoint is damaged")
	ErrRefused = errors.New("refused")
)

// Refuse returns an error that wraps ErrRefused.
func Refuse(format string, args ...any) error {
	return fmt.Errorf("%w: %w", ErrRefused, fmt.Errorf(format, args...))
}

// Savepoint is a directory with a valid manifest. The zero Savepoint has no offsets and no state.
type Savepoint struct {
	Manifest
	Dir string `json:"dir"`
	ID  string `json:"id"` // the SHA-256 of the manifest
}

// Manifest is all of a savepoint except its records.
type Manifest struct {
	Format      int       `json:"format"`
	Application string    `json:"application"`
	Cluster     string    `json:"cluster"`
	Created     time.Time `json:"created"`
	Paused      int64     `json:"paused_ms"`
	WasRunning  bool      `json:"was_running"`
	AtLeastOnce bool      `json:"at_least_once"`
	Topics      []*Topic  `json:"topics"`
	// Journal has the corrections before the savepoint. It is nil, and not empty, if they are not
	// known: up to 0.7.0, and without access to the control topic.
	Journal []correction.Entry `json:"journal,omitzero"`
	// Replaces is set if `backfill --all` has recomputed the state. It is a digest of the offsets at
	// which the application was paused.
	Replaces string `json:"replaces,omitzero"`

	names map[uint32]bool // namesIn the offsets that Survey has found
	// isJournaled has the ids of Journal.
	isJournaled map[string]bool
}

// Role is what a topic is to the application.
type Role string

// The roles. A topic that is read and written is an Input.
const (
	Input     Role = "input"
	Internal  Role = "internal" // a repartition topic or an anchor
	Changelog Role = "changelog"
	Global    Role = "global"
	Output    Role = "output"
)

// Topic is a topic as the savepoint has found it.
type Topic struct {
	Name  string `json:"name"`
	Role  Role   `json:"role"`
	ID    string `json:"id"`
	Store string `json:"store,omitempty"` // of a Changelog, as state.Decl.Full
	// Tables are the stores, by meta.NameHash, that have an Input as their changelog.
	Tables []uint32 `json:"tables,omitempty"`
	// Shapes are the JSON types that have written rows.
	Shapes []upgrade.Shape `json:"shapes,omitempty"`
	// KeySchemas and ValueSchemas are the versions of the topic's subjects, the oldest first.
	KeySchemas   []Schema    `json:"key_schemas,omitempty"`
	ValueSchemas []Schema    `json:"value_schemas,omitempty"`
	Partitions   []Partition `json:"partitions"`
}

// Schema says what an id has meant in the schema registry.
type Schema struct {
	ID   int    `json:"id"`
	Text string `json:"text"`
}

// Partition is a partition of a Topic. It has a file unless Records is 0.
type Partition struct {
	Start    int64  `json:"start"`
	End      int64  `json:"end"`
	Next     int64  `json:"next"` // the committed offset, or -1
	Metadata string `json:"metadata,omitempty"`
	Records  int64  `json:"records,omitzero"`
	Bytes    int64  `json:"bytes,omitzero"`
	SHA256   string `json:"sha256,omitempty"`
}

func (m *Manifest) find(is func(*Topic) bool) *Topic {
	if i := slices.IndexFunc(m.Topics, is); i >= 0 {
		return m.Topics[i]
	}
	return nil
}

// Topic returns the topic with a full name, or nil.
func (m *Manifest) Topic(name string) *Topic {
	return m.find(func(t *Topic) bool { return t.Name == name })
}

// Log returns the topic that has the rows of a store, or nil.
func (m *Manifest) Log(d *state.Decl) *Topic {
	if d.Source != "" {
		return m.Topic(d.Source)
	}
	name := d.Full()
	return m.find(func(t *Topic) bool { return t.Store == name || slices.Contains(t.Tables, meta.NameHash(name)) })
}

// Committed returns the offsets of a task, by input.
func (m *Manifest) Committed(s *graph.Sub, partition int32) (out []meta.Committed) {
	for _, in := range s.Inputs {
		c := m.Topic(in.Full(m.Application)).Committed(partition)
		c.Meta = c.Meta.ForInput(s, in)
		out = append(out, c)
	}
	return out
}

// Count returns the number of partitions. t may be nil, also in the methods below.
func (t *Topic) Count() int32 {
	if t == nil {
		return 0
	}
	return int32(len(t.Partitions))
}

// Committed returns the offset of a partition.
func (t *Topic) Committed(partition int32) meta.Committed {
	c := meta.NotCommitted()
	if partition < t.Count() {
		p := t.Partitions[partition]
		c.Next = p.Next
		if m, err := meta.DecodeMeta(p.Metadata); err == nil {
			c.Known, c.Meta = true, m
		}
	}
	return c
}

// offsets returns Committed for all partitions.
func (t *Topic) offsets() (all []meta.Committed) {
	for p := range t.Count() {
		all = append(all, t.Committed(p))
	}
	return all
}

// HasOffsets reports whether a task has committed an offset of the topic.
func (t *Topic) HasOffsets() bool {
	return t != nil && slices.ContainsFunc(t.Partitions, func(p Partition) bool { return p.Next >= 0 })
}

// Records returns how many records of the topic the savepoint has.
func (t *Topic) Records() (n int64) {
	for p := range t.Count() {
		n += t.Partitions[p].Records
	}
	return n
}
