package current

import "fmt"

// CopyHeader is a header of a replayed dead letter. It says where the original is, and in which
// meta.Reading that has failed.
const CopyHeader = "kolk.replay.of"

// Copy is the value of a CopyHeader.
type Copy struct {
	Topic     string
	TopicID   [16]byte // a mirror of the topic has other offsets
	Partition int32
	Offset    int64
	Reading   int64
}

const copyFormat = "%s %x %d %d %d"

// Bytes returns the value of the header.
func (c Copy) Bytes() []byte {
	return fmt.Appendf(nil, copyFormat, c.Topic, c.TopicID, c.Partition, c.Offset, c.Reading)
}

// ParseCopy reads the value of a CopyHeader. It ignores what a later release may append.
func ParseCopy(value []byte) (c Copy, ok bool) {
	var id []byte
	_, err := fmt.Sscanf(string(value), copyFormat, &c.Topic, &id, &c.Partition, &c.Offset, &c.Reading)
	return c, err == nil && copy(c.TopicID[:], id) == len(c.TopicID)
}

// Replay says that a copy may take the place of its original.
type Replay struct {
	Copy
	At int64 // when it was sent, in ms
}

type topicPartition struct {
	topic     string
	partition int32
}

// Replays has the first replay of each record. The zero value has none.
type Replays struct {
	byOffset map[topicPartition]map[int64]Replay
}

// Add notes a replay.
func (x *Replays) Add(r Replay) {
	in := topicPartition{r.Topic, r.Partition}
	if x.byOffset == nil {
		x.byOffset = make(map[topicPartition]map[int64]Replay)
	}
	if x.byOffset[in] == nil {
		x.byOffset[in] = make(map[int64]Replay)
	}
	// If the topic was created again, the later one wins: the earlier is about another record.
	if was, ok := x.byOffset[in][r.Offset]; !ok || (r.At < was.At) == (r.TopicID == was.TopicID) {
		x.byOffset[in][r.Offset] = r
	}
}

// In returns the replays of a partition by the offsets of their originals. Do not change it.
func (x *Replays) In(topic string, partition int32) map[int64]Replay {
	return x.byOffset[topicPartition{topic, partition}]
}
