// Package dlq lists the dead letters of an application, and sends each back once to the topic from
// which it was read, or dismisses it.
//
// A topic records what was replayed, in the replay's transaction. It has a key for each dead
// letter, and outlives a reset. The offsets of a group would expire, and could not leave one dead
// letter out.
package dlq

import (
	"crypto/sha256"
	"encoding/json/jsontext"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/text"
)

// The states of a dead letter. The help of the command dlq list explains them.
const (
	Waiting     = "waiting"
	Kept        = "kept"
	Risky       = "risky"
	Dropped     = "dropped"
	Unnamed     = "unnamed"
	BeforeReset = "before-reset"
	Replayed    = "replayed"
	Dismissed   = "dismissed"
	Twin        = "twin"
	NoSource    = "no-source"
	Foreign     = "foreign"
	Unknown     = "unknown" // only from Newest
)

// Replayable and Dismissible are the states in which a letter can be replayed and dismissed, and
// States are all of a listing.
var (
	Replayable  = []string{Waiting, Kept, Risky, Dropped, Unnamed, BeforeReset}
	Dismissible = slices.Concat(Replayable, []string{NoSource})
	States      = slices.Concat(Replayable, []string{Replayed, Dismissed, Twin, NoSource, Foreign})
)

// ReplayHeader has the ID of the letter in a replayed record.
const ReplayHeader = engine.ReplayHeader

const sourceHeaders = "__streams.errors."

// Letter is a record of a dead letter topic, or a dropped record that kolk has kept.
type Letter struct {
	ID          string         `json:"id"`   // topic/partition@offset
	Time        time.Time      `json:"time"` // event time
	Application string         `json:"application,omitempty"`
	Source      string         `json:"source,omitempty"` // where the task has read the record, like ID
	Sender      string         `json:"sender,omitempty"` // the operator in which the record has waited
	Node        string         `json:"node"`
	Reason      string         `json:"reason"`
	Error       string         `json:"error,omitempty"`
	Key         jsontext.Value `json:"key"`
	Value       jsontext.Value `json:"value"`
	ReplayOf    string         `json:"replay_of,omitempty"` // the letter whose replay has failed again
	State       string         `json:"state"`
	Warnings    []string       `json:"warnings"` // what a replay would do

	record        changelog.Record
	at            position
	topic         string // of Source
	partition     int32
	offset        int64
	enteredAs     string // the current.ReentryHeader of a replayed record that has failed again
	isHeld        bool   // see route
	needsByKey    bool   // its key has another partition now, if the topic has grown
	isCounted     bool   // a backfill has counted its record
	isUnchecked   bool   // a table that it joins was too long to read
	isFutile      bool   // its copy is sure to be dropped, wherever it goes in the log
	isBeforeReset bool   // or before a restore with --replace
	course        `json:"-"`
	keptFacts     `json:"-"`
}

// course is how a letter is sent.
type course struct {
	to      int32  // the partition
	scope   string // the only node that the letter is about; empty if it is about the whole record
	reentry string // the value of current.ReentryHeader, if it gets one
	// copyOf is nil if other passes cannot match the copy with its original.
	copyOf   *current.Copy
	deferral *current.Deferral // may be nil
	// These describe the source.
	isInternal, isCompacted bool
}

// position is where a letter lies. It has the topic's id, because a new topic reuses the offsets.
type position struct {
	log    string
	offset int64
}

func logOf(r changelog.Range) string { return fmt.Sprintf("%s.%x.%d", r.Topic, r.ID, r.Partition) }

func (p position) partition() (topic, number string) {
	rest, number, _ := strings.CutLast(p.log, ".")
	topic, _, _ = strings.CutLast(rest, ".")
	return topic, number
}

// id returns the Letter.ID at a position.
func (p position) id() string {
	topic, partition := p.partition()
	return fmt.Sprintf("%s/%s@%d", topic, partition, p.offset)
}

func parse(in changelog.Range, r changelog.Record) *Letter {
	h := make(map[string]string)
	for _, x := range r.Headers { // the last one counts: a letter that was replayed by hand keeps its old ones
		h[x.Key] = strings.ToValidUTF8(string(x.Value), "\uFFFD")
	}
	l := &Letter{ID: fmt.Sprintf("%s@%d", in, r.Offset),
		Application: h["kolk.application"], Node: h["kolk.node"], Reason: h["kolk.reason"],
		Error: h[sourceHeaders+"message"], ReplayOf: h[ReplayHeader], record: r, at: position{logOf(in), r.Offset}}
	l.parseKept(in.Topic, h)
	l.Time = text.Time(max(l.record.Timestamp, 0))
	l.enteredAs = h[current.ReentryHeader]
	partition, err := strconv.ParseUint(h[sourceHeaders+"partition"], 10, 31)
	offset, offsetErr := strconv.ParseUint(h[sourceHeaders+"offset"], 10, 63)
	if topic := h[sourceHeaders+"topic"]; topic != "" && err == nil && offsetErr == nil {
		l.topic, l.partition, l.Source = topic, int32(partition), fmt.Sprintf("%s/%d@%d", topic, partition, offset)
		l.offset = int64(offset)
	} else {
		l.Sender = h["kolk.sender"]
	}
	l.to = l.partition
	return l
}

func (l *Letter) warn(format string, args ...any) {
	l.Warnings = append(l.Warnings, fmt.Sprintf(format, args...))
}

// origin is equal for all letters of one input record.
func (l *Letter) origin() [16]byte {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %d %s%s", l.Source, len(l.record.Key), l.record.Key, l.record.Value))
	return [16]byte(sum[:])
}

// decoded returns the letter with Key and Value, and without the memory of its fetch.
func (l *Letter) decoded(catalog *text.Catalog) Letter {
	headers := headersOf(&l.record)
	topic, _ := catalog.Topic(l.topic)
	decode := func(c *text.Codec, b []byte) jsontext.Value {
		v, err := c.JSON(b, headers...)
		if err != nil { // often that is why it is a dead letter
			raw, _ := catalog.Topic("")
			v, _ = raw.Value.JSON(b)
		}
		return v.Clone()
	}
	out := *l
	out.Key, out.Value = decode(topic.Key, l.record.Key), decode(topic.Value, l.record.Value)
	out.record, out.Warnings = changelog.Record{}, append([]string{}, l.Warnings...)
	return out
}

// original returns the record as its task has read it.
func (l *Letter) original() *kgo.Record {
	r := &kgo.Record{Topic: l.topic, Partition: l.to, Key: slices.Clone(l.record.Key),
		Value: slices.Clone(l.record.Value), Timestamp: time.UnixMilli(l.record.Timestamp)}
	added := []string{"kolk.application", "kolk.node", "kolk.reason", ReplayHeader, current.ReentryHeader,
		current.CopyHeader}
	if l.isKept {
		added = append(added, drops.TimeHeader)
	}
	for _, h := range l.record.Headers {
		if !strings.HasPrefix(h.Key, sourceHeaders) && !slices.Contains(added, h.Key) {
			r.Headers = append(r.Headers, kgo.RecordHeader{Key: strings.Clone(h.Key), Value: slices.Clone(h.Value)})
		}
	}
	r.Headers = append(r.Headers, kgo.RecordHeader{Key: ReplayHeader, Value: []byte(l.ID)})
	if of := l.copyHeader(); of != nil {
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: current.CopyHeader, Value: of})
	}
	if l.reentry != "" {
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: current.ReentryHeader, Value: []byte(l.reentry)})
	}
	return r
}
