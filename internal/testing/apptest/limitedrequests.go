package apptest

import (
	"hash/crc32"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// LimitFetches makes the broker refuse a fetch that allows a response of more than maxBytes.
func (w *World) LimitFetches(maxBytes int32) {
	w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Fetch}, Err: kerr.InvalidRequest, Count: -1,
		When: func(req kmsg.Request) bool { return req.(*kmsg.FetchRequest).MaxBytes > maxBytes }})
}

// Lacking is an option of Run. The broker has the requests of Kafka 3.7, except the given ones.
func Lacking(keys ...kmsg.Key) kfake.Opt {
	newest := make(map[kmsg.Key]int16)
	for _, key := range keys {
		newest[key] = -1
	}
	return Capped(kversion.V3_7_0(), newest)
}

// Capped is an option of Run. The broker has the requests of a release of Kafka, some of them only
// up to an older version. -1 leaves a request out.
func Capped(release *kversion.Versions, newest map[kmsg.Key]int16) kfake.Opt {
	for key, version := range newest {
		release.SetMaxKeyVersion(key.Int16(), version)
	}
	return kfake.MaxVersions(release)
}

// LimitProduce makes the broker refuse a Produce of more than maxBytes.
func (w *World) LimitProduce(maxBytes int) {
	w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Err: kerr.MessageTooLarge, Count: -1,
		When: func(req kmsg.Request) bool { return len(req.AppendTo(nil)) > maxBytes }})
}

// LimitOffsetMetadata makes the broker refuse a commit in which an offset has more metadata.
func (w *World) LimitOffsetMetadata(maxBytes int) {
	w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.OffsetCommit, kmsg.TxnOffsetCommit}, Count: -1,
		Err: kerr.OffsetMetadataTooLarge, When: func(req kmsg.Request) bool { return longestMetadata(req) > maxBytes }})
}

// longestMetadata returns the length of the longest metadata of an offset in a commit.
func longestMetadata(commit kmsg.Request) (bytes int) {
	note := func(metadata *string) {
		if metadata != nil {
			bytes = max(bytes, len(*metadata))
		}
	}
	switch req := commit.(type) {
	case *kmsg.OffsetCommitRequest:
		for _, t := range req.Topics {
			for _, p := range t.Partitions {
				note(p.Metadata)
			}
		}
	case *kmsg.TxnOffsetCommitRequest:
		for _, t := range req.Topics {
			for _, p := range t.Partitions {
				note(p.Metadata)
			}
		}
	}
	return bytes
}

// Bits of the attributes of a batch.
const (
	codecBits     = 0x07
	appendTimeBit = 0x08
)

// RefuseCompression makes the broker refuse a Produce with a compressed batch.
func (w *World) RefuseCompression() {
	w.refuseBatches(kerr.UnsupportedForMessageFormat, func(b *kmsg.RecordBatch) bool {
		return b.Attributes&codecBits != 0
	})
}

// LimitTimestamps makes the broker refuse a Produce with a batch that is further from its clock.
func (w *World) LimitTimestamps(behind, ahead time.Duration) {
	w.refuseBatches(kerr.InvalidTimestamp, func(b *kmsg.RecordBatch) bool {
		return time.Since(time.UnixMilli(b.FirstTimestamp)) > behind || time.Until(time.UnixMilli(b.MaxTimestamp)) > ahead
	})
}

func (w *World) refuseBatches(err *kerr.Error, isRefused func(*kmsg.RecordBatch) bool) {
	w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Err: err, Count: -1, When: func(req kmsg.Request) bool {
		return slices.ContainsFunc(req.(*kmsg.ProduceRequest).Topics, func(t kmsg.ProduceRequestTopic) bool {
			return slices.ContainsFunc(t.Partitions, func(p kmsg.ProduceRequestTopicPartition) bool {
				var batch kmsg.RecordBatch
				return batch.ReadFrom(p.Records) == nil && isRefused(&batch)
			})
		})
	}})
}

// DefaultToAppendTime gives LogAppendTime to the topics that are created without a type of
// timestamps. It needs a Produce before version 13, which names its topics.
func (w *World) DefaultToAppendTime() {
	const key, appendTime = "message.timestamp.type", "LogAppendTime"
	w.DefaultTopicSetting(key, appendTime)
	isStamped := make(map[string]bool)
	w.rewrite(kmsg.CreateTopics, func(req kmsg.Request) {
		for _, t := range req.(*kmsg.CreateTopicsRequest).Topics {
			isStamped[t.Topic] = slices.ContainsFunc(t.Configs, func(c kmsg.CreateTopicsRequestTopicConfig) bool {
				return c.Name == key && *c.Value == appendTime
			})
		}
	})
	w.rewrite(kmsg.Produce, func(req kmsg.Request) {
		for _, t := range req.(*kmsg.ProduceRequest).Topics {
			for i, p := range t.Partitions {
				if isStamped[t.Topic] {
					t.Partitions[i].Records = withAppendTime(p.Records)
				}
			}
		}
	})
}

// withAppendTime stamps a batch. kfake ignores the setting of the topic, and would not renew the
// checksum after a stamp of its own.
func withAppendTime(raw []byte) []byte {
	const checksumFrom = 21
	var batch kmsg.RecordBatch
	if batch.ReadFrom(raw) != nil {
		return raw
	}
	batch.Attributes |= appendTimeBit
	batch.FirstTimestamp, batch.MaxTimestamp = time.Now().UnixMilli(), time.Now().UnixMilli()
	batch.CRC = int32(crc32.Checksum(batch.AppendTo(nil)[checksumFrom:], crc32.MakeTable(crc32.Castagnoli)))
	return batch.AppendTo(nil)
}

// rewrite lets change edit each request of a kind before the broker handles it.
func (w *World) rewrite(key kmsg.Key, change func(kmsg.Request)) {
	w.Fake.ControlKey(key.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		change(req)
		return nil, nil, false
	})
}
