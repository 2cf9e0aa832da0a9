package current

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// RecordName returns the name by which errors and engine.Env.SkipRecords know a record.
func RecordName(topic string, partition int32, offset int64) string {
	return fmt.Sprintf("%s/%d@%d", topic, partition, offset)
}

// SkipName returns the entry of SkipRecords for a failed record. It ends in a hash of the topic's
// id, so that it skips nothing in a topic that was created again.
func SkipName(e *RecordError) string {
	return RecordName(e.Topic, e.Partition, e.Offset) + topicMark(e.TopicID)
}

func topicMark(id [16]byte) string {
	if id == [16]byte{} {
		return ""
	}
	return fmt.Sprintf(":%04x", meta.LogHash(id))
}

var marked = regexp.MustCompile(`:[0-9a-f]{4}$`)

// ParseRecordName reads what RecordName or SkipName returns.
func ParseRecordName(name string) (topic string, partition int32, offset int64, ok bool) {
	topic, rest, _ := strings.Cut(marked.ReplaceAllString(name, ""), "/")
	first, second, _ := strings.Cut(rest, "@")
	p, errPartition := strconv.ParseUint(first, 10, 31)
	o, errOffset := strconv.ParseUint(second, 10, 63)
	return topic, int32(p), int64(o), errPartition == nil && errOffset == nil
}

// Skipped returns the offsets of a partition that the entries of SkipRecords name. id is that of
// the topic. stale has the entries that were made for a former topic of the same name.
func Skipped(names []string, topic string, partition int32, id [16]byte) (offsets []int64, stale []string) {
	for _, name := range names {
		named, number, offset, _ := ParseRecordName(name)
		if named != topic || number != partition {
			continue
		}
		hasOtherID := marked.MatchString(name) && !strings.HasSuffix(name, topicMark(id))
		if hasOtherID {
			stale = append(stale, name)
		} else {
			offsets = append(offsets, offset)
		}
	}
	return offsets, stale
}
