package apptest

import (
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// compactions knows the changelog partitions whose first offset kfake has moved in a compaction.
type compactions struct {
	once  sync.Once
	moved sync.Map // of compacted, by logPartition
}

type logPartition struct {
	id        [16]byte
	partition int32
}

// compacted has the first offset of a partition as Kafka would tell it, and as kfake has it.
type compacted struct{ told, actual int64 }

// Compact compacts the topics and applies their retention. Unlike Kafka, kfake then lets a
// compacted log begin at its first remaining record, which looks as if records had been deleted. So
// from now on the broker tells the former beginning of each changelog that is only compacted.
func (w *World) Compact() {
	w.T.Helper()
	topics, err := w.Admin.ListTopics(w.T.Context())
	w.OK(err)
	before := make(map[logPartition]int64)
	for name, t := range topics {
		policy := w.Fake.TopicInfo(name).Configs["cleanup.policy"]
		if strings.HasSuffix(name, "-changelog") && policy != nil && *policy == "compact" {
			for p := range t.Partitions {
				before[logPartition{t.ID, p}] = w.firstOffset(name, p).told
			}
		}
	}
	w.Fake.Compact()
	for at, told := range before {
		actual := w.Fake.PartitionInfo(w.Fake.TopicIDInfo(at.id).Topic, at.partition).LogStartOffset
		w.compactions.moved.Store(at, compacted{told, actual})
	}
	w.compactions.once.Do(func() {
		w.Fake.ControlKey(kmsg.ListOffsets.Int16(), w.listFirstOffsets)
		w.Fake.ControlKey(kmsg.Fetch.Int16(), w.skipCompacted)
	})
}

// firstOffset returns -1 for a partition that does not exist.
func (w *World) firstOffset(topic string, partition int32) compacted {
	p := w.Fake.PartitionInfo(topic, partition)
	if p == nil {
		return compacted{-1, -1}
	}
	x, _ := w.compactions.moved.Load(logPartition{w.Fake.TopicInfo(topic).TopicID, partition})
	if c, ok := x.(compacted); ok && c.actual == p.LogStartOffset {
		return c
	}
	return compacted{p.LogStartOffset, p.LogStartOffset}
}

// listFirstOffsets answers the requests that ask only for first offsets.
func (w *World) listFirstOffsets(r kmsg.Request) (kmsg.Response, error, bool) {
	const earliest = -2
	w.Fake.KeepControl()
	resp := r.ResponseKind().(*kmsg.ListOffsetsResponse)
	for _, t := range r.(*kmsg.ListOffsetsRequest).Topics {
		topic := kmsg.ListOffsetsResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			listed := kmsg.NewListOffsetsResponseTopicPartition()
			listed.Partition, listed.Offset = p.Partition, w.firstOffset(t.Topic, p.Partition).told
			if p.Timestamp != earliest || listed.Offset < 0 {
				return nil, nil, false
			}
			topic.Partitions = append(topic.Partitions, listed)
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp, nil, true
}

// skipCompacted moves fetches to the first record that is left, and leaves the answer to kfake.
func (w *World) skipCompacted(r kmsg.Request) (kmsg.Response, error, bool) {
	w.Fake.KeepControl()
	for _, t := range r.(*kmsg.FetchRequest).Topics {
		if info := w.Fake.TopicIDInfo(t.TopicID); info != nil {
			t.Topic = info.Topic
		}
		for i, p := range t.Partitions {
			if first := w.firstOffset(t.Topic, p.Partition); p.FetchOffset >= first.told {
				t.Partitions[i].FetchOffset = max(p.FetchOffset, first.actual)
			}
		}
	}
	return nil, nil, false
}
