package current

import (
	"fmt"
	"hash/fnv"
)

// CopyHeader is a header of a record that was replayed to a user's topic. Its value is a Copy.
const CopyHeader = "kolk.replay.of"

// Copy says where the original of a replayed record is, and where the copy goes in the log.
type Copy struct {
	Topic     string
	TopicID   [16]byte // a mirror of the topic has other offsets
	Partition int32
	Offset    int64 // -1 if nobody may skip the copy, because compaction removes the original
	Reading   int64 // the meta.Reading in which the original has failed
	// At is the time of the replay, in ms. It ascends within an application.
	At int64
	// Place is a time after the rows that the replay has seen; 0 if the record joins none. At the
	// time of its partition, the copy would miss its row again in each later pass.
	Place int64
}

const copyFormat = "%s %x %d %d %d %d %d"

// Bytes returns the value of the header.
func (c Copy) Bytes() []byte {
	return fmt.Appendf(nil, copyFormat, c.Topic, c.TopicID, c.Partition, c.Offset, c.Reading, c.At, c.Place)
}

// ParseCopy reads the value of a CopyHeader. It ignores what a later release may append.
func ParseCopy(value []byte) (c Copy, ok bool) {
	var id []byte
	_, err := fmt.Sscanf(string(value), copyFormat, &c.Topic, &id, &c.Partition, &c.Offset, &c.Reading, &c.At, &c.Place)
	return c, err == nil && copy(c.TopicID[:], id) == len(c.TopicID)
}

// Replacement says that later passes leave a record of a user's topic out, and take its copy.
type Replacement struct {
	Copy
	CopyOffset int64
}

// Deferral stands for a record that was replayed to a repartition topic, upstream of a join. The
// copy goes with that topic, so later passes give the original the copy's place. They know it by
// its content, because offsets differ from pass to pass.
type Deferral struct {
	Topic string `json:"topic"`      // without the name of the application
	Key   uint64 `json:"key,string"` // see Hash
	// Value is 0 after a miss. A new build may compute another value, and all records with this key
	// and time have missed the row.
	Value uint64 `json:"value,string"`
	Time  int64  `json:"time"`  // event time
	Place int64  `json:"place"` // see Copy
}

// Hash returns that of a key or a value in a Deferral.
func Hash(b []byte) uint64 {
	h := fnv.New64a()
	h.Write(b)
	return h.Sum64()
}

type topicPartition struct {
	topic     string
	partition int32
}

// Replays are those that tasks go by. A nil Replays has none, and lets tasks take all records.
type Replays struct {
	topicID   func(topic string) [16]byte
	newest    int64
	byOffset  map[topicPartition]map[int64]Replacement
	deferrals map[int64][]Deferral // by Time
	from      func(topic string, partition int32) int64
}

// NewReplays returns an empty set for the topics that have these ids now.
func NewReplays(topicID func(topic string) [16]byte) *Replays {
	return &Replays{topicID: topicID, byOffset: make(map[topicPartition]map[int64]Replacement),
		deferrals: make(map[int64][]Deferral)}
}

// NoteTime says that the set has all that matters of the replays up to a Copy.At.
func (x *Replays) NoteTime(at int64) { x.newest = max(x.newest, at) }

// Replace adds a replacement, unless its record has an earlier one or its topic is gone.
func (x *Replays) Replace(r Replacement) {
	in := topicPartition{r.Topic, r.Partition}
	if was, ok := x.byOffset[in][r.Offset]; ok && was.At <= r.At || !x.IsOfPresentTopic(r.Copy) {
		return
	}
	if x.byOffset[in] == nil {
		x.byOffset[in] = make(map[int64]Replacement)
	}
	x.byOffset[in][r.Offset] = r
}

// Defer adds a deferral.
func (x *Replays) Defer(d Deferral) { x.deferrals[d.Time] = append(x.deferrals[d.Time], d) }

// StartingAt returns the set for a recomputation, whose tasks open before they know their first
// offsets.
func (x *Replays) StartingAt(from func(topic string, partition int32) int64) *Replays {
	out := *x
	out.from = from
	return &out
}

// IsOfPresentTopic reports whether the offset of a copy's original still means that record.
func (x *Replays) IsOfPresentTopic(c Copy) bool { return x != nil && x.topicID(c.Topic) == c.TopicID }

// Newest returns the time of NoteTime, or 0.
func (x *Replays) Newest() int64 {
	if x == nil {
		return 0
	}
	return x.newest
}

// In returns the replacements in a partition by the offsets of their originals. Do not change it.
func (x *Replays) In(topic string, partition int32) map[int64]Replacement {
	if x == nil {
		return nil
	}
	return x.byOffset[topicPartition{topic, partition}]
}

// Range returns the offset of StartingAt, and the one after the last copy of In. Each may be 0.
func (x *Replays) Range(topic string, partition int32) (from, end int64) {
	if x != nil && x.from != nil {
		from = x.from(topic, partition)
	}
	for _, r := range x.In(topic, partition) {
		end = max(end, r.CopyOffset+1)
	}
	return from, end
}

// HasDeferrals reports whether PlaceOf can return a place.
func (x *Replays) HasDeferrals() bool { return x != nil && len(x.deferrals) > 0 }

// PlaceOf returns the place to which a record for a repartition topic of app is deferred, or 0.
func (x *Replays) PlaceOf(app, topic string, key, value []byte, at int64) (place int64) {
	for _, d := range x.deferrals[at] {
		if topic == app+d.Topic && d.Key == Hash(key) && (d.Value == 0 || d.Value == Hash(value)) {
			place = max(place, d.Place) // the first replay may have missed the row too
		}
	}
	return place
}
