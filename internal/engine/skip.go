package engine

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// RecordName returns the name by which errors and Env.SkipRecords know a record.
func RecordName(topic string, partition int32, offset int64) string {
	return fmt.Sprintf("%s/%d@%d", topic, partition, offset)
}

// SkipName returns the entry of Env.SkipRecords for the record. It ends in a hash of the topic's
// id, so that it skips nothing in a topic that was created again.
func (e *RecordError) SkipName() string {
	return RecordName(e.Topic, e.Partition, e.Offset) + topicMark(e.TopicID)
}

func topicMark(id [16]byte) string {
	if id == [16]byte{} {
		return ""
	}
	return fmt.Sprintf(":%04x", meta.LogHash(id))
}

func (t *Task) topicID(topic string) (id [16]byte) {
	if t.env.TopicID != nil {
		id = t.env.TopicID(topic)
	}
	return id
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

// isForFormerTopic reports whether an entry of Env.SkipRecords has the hash of another topic id.
func isForFormerTopic(name string, id [16]byte) bool {
	return marked.MatchString(name) && !strings.HasSuffix(name, topicMark(id))
}

// isNamedIn reports whether the entries of Env.SkipRecords name the record.
func (e *RecordError) isNamedIn(names []string) bool {
	return slices.ContainsFunc(names, func(name string) bool {
		topic, partition, offset, _ := ParseRecordName(name)
		return topic == e.Topic && partition == e.Partition && offset == e.Offset && !isForFormerTopic(name, e.TopicID)
	})
}

// skipping returns a reader that drops the records of an input that Env.SkipRecords names.
func (t *Context) skipping(input int, r Reader) Reader {
	var offsets []int64
	for _, name := range t.env.SkipRecords {
		switch topic, partition, offset, _ := ParseRecordName(name); {
		case topic != t.inputs[input] || partition != t.Partition:
		case isForFormerTopic(name, t.task().topicID(topic)):
			t.env.Log.Warn("a skip is for a former topic of this name; remove it", "Config.SkipRecords", name)
		default:
			offsets = append(offsets, offset)
		}
	}
	if offsets == nil {
		return r
	}
	return &skipper{r, t, t.Counter(t.Sub.Inputs[input].Node, "skipped"), offsets}
}

// skipper drops records before any user code sees them: a serde may hang or crash too.
type skipper struct {
	Reader
	task    *Context
	skipped *Counter
	offsets []int64
}

func (s *skipper) Peek(r *Record) (at int64, err error) {
	if slices.Contains(s.offsets, r.Offset) {
		return -1, nil
	}
	return s.Reader.Peek(r)
}

func (s *skipper) Decode(r *Record) (at int64, ok bool) {
	if !slices.Contains(s.offsets, r.Offset) {
		return s.Reader.Decode(r)
	}
	t := s.task
	if !t.isRestoring {
		t.env.Log.Warn("records skipped", "task", t.ID, "records", 1,
			"Config.SkipRecords", RecordName(t.Topic(&t.rec), t.Partition, r.Offset))
	}
	t.Drop(s.skipped, &t.rec)
	return 0, false
}
