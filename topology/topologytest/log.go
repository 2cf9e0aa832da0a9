package topologytest

import (
	"bytes"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
)

// entry is a record in a topic or changelog.
type entry struct {
	engine.Record
	partition int32
	input     int  // number of the test's record that it follows from, or -1
	sent      bool // sent by the test
	aborted   bool
}

// log is a topic. It has the records by partition, and all of them in the order in which they were
// written.
type log struct {
	shapes map[int32][]upgrade.Shape // of a changelog: the JSON types of its writers, by partition

	parts [][]*entry
	all   []*entry
}

func newLog(partitions int32) *log { return &log{parts: make([][]*entry, partitions)} }

// append adds a copy of a record to a partition. If partition is negative, the log chooses one.
func (l *log) append(partition int32, key, value []byte, at int64, headers []engine.Header, input int) *entry {
	e := newEntry(partition, key, value, at, headers, input)
	l.add(e)
	return e
}

func newEntry(partition int32, key, value []byte, at int64, headers []engine.Header, input int) *entry {
	e := &entry{partition: partition, input: input}
	e.Key, e.Value, e.Time = bytes.Clone(key), bytes.Clone(value), at
	for _, h := range headers {
		// As in a real topic, a name does not keep the mark of engine.OwnHeader.
		e.Headers = append(e.Headers, engine.Header{Key: strings.Clone(h.Key), Value: bytes.Clone(h.Value)})
	}
	return e
}

func (l *log) add(e *entry) {
	if e.partition < 0 {
		e.partition = int32(len(l.all) % len(l.parts))
	}
	e.Offset = int64(len(l.parts[e.partition]))
	l.parts[e.partition] = append(l.parts[e.partition], e)
	l.all = append(l.all, e)
}

// from returns the records of a partition with offsets from next up to, but not including, end. It
// leaves out aborted records.
func (l *log) from(partition int32, next, end int64) (out []engine.Record) {
	for _, e := range l.parts[partition][next:end] {
		if !e.aborted {
			out = append(out, e.Record)
		}
	}
	return out
}

// end returns the offset after the last record of a partition.
func (l *log) end(partition int32) int64 { return int64(len(l.parts[partition])) }

// compacted returns the records that are left when a broker has compacted as much as it may: the
// last one of each key, without deletes.
func compacted(recs []engine.Record) []engine.Record {
	last := make(map[string]int)
	for i, r := range recs {
		last[string(r.Key)] = i
	}
	kept := slices.Clone(recs)
	n := 0
	for i, r := range recs {
		if last[string(r.Key)] == i && r.Value != nil {
			kept[n] = r
			n++
		}
	}
	return kept[:n]
}
