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
