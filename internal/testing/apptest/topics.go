package apptest

import (
	"encoding/binary"
	"errors"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Send produces key=value records; times go up by a second.
func (w *World) Send(topic string, pairs ...string) {
	w.T.Helper()
	for _, p := range pairs {
		k, v, _ := strings.Cut(p, "=")
		w.sends[topic]++
		r := &kgo.Record{Topic: topic, Key: []byte(k), Value: []byte(v),
			Timestamp: time.UnixMilli(1_700_000_000_000 + 1000*w.sends[topic])}
		if err := w.Client.ProduceSync(w.T.Context(), r).FirstErr(); err != nil {
			w.T.Fatal(err)
		}
	}
}

// SendAtOnce produces records in one request, as far as each partition's fit into one batch. An
// ordinary producer may send all records of one partition first. To an instance, the other
// partitions are then at their ends, and get old records afterwards.
func (w *World) SendAtOnce(records ...*kgo.Record) {
	w.T.Helper()
	var sent kgo.FirstErrPromise
	hasNewTopic := false
	for _, r := range records {
		hasNewTopic, w.known[r.Topic] = hasNewTopic || !w.known[r.Topic], true
		w.atOnce.Produce(w.T.Context(), r, sent.Promise())
	}
	if hasNewTopic {
		w.Wait(50 * time.Millisecond)
	}
	w.OK(w.atOnce.Flush(w.T.Context()))
	w.OK(sent.Err())
}

// SendN produces n records, each to the partition that it names.
func (w *World) SendN(n int, record func(i int) *kgo.Record) {
	w.T.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(w.Fake.ListenAddrs()...), kgo.Dialer(w.Net.DialContext),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0), kgo.ProducerBatchMaxBytes(64<<10),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	w.OK(err)
	defer cl.Close()
	records := make([]*kgo.Record, n)
	for i := range records {
		records[i] = record(i)
	}
	w.OK(cl.ProduceSync(w.T.Context(), records...).FirstErr())
}

// Create makes a topic with configurations, given as key and value in turn.
func (w *World) Create(topic string, partitions int32, config ...string) {
	w.T.Helper()
	configs := make(map[string]*string)
	for i := 0; i < len(config); i += 2 {
		configs[config[i]] = &config[i+1]
	}
	if _, err := w.Admin.CreateTopic(w.T.Context(), partitions, 1, configs, topic); err != nil {
		w.T.Fatal(err)
	}
}

// Read returns everything committed in a topic, in order of partition and offset.
func (w *World) Read(topic string) (out []*kgo.Record) {
	w.T.Helper()
	ends, err := w.Admin.ListCommittedOffsets(w.T.Context(), topic)
	if err != nil {
		w.T.Fatal(err)
	}
	starts, err := w.Admin.ListStartOffsets(w.T.Context(), topic)
	if err != nil {
		w.T.Fatal(err)
	}
	at := make(map[int32]kgo.Offset)
	left := make(map[int32]int64)
	ends.Each(func(o kadm.ListedOffset) {
		if s, _ := starts.Lookup(topic, o.Partition); s.Offset < o.Offset {
			at[o.Partition], left[o.Partition] = kgo.NewOffset().At(s.Offset), o.Offset
		}
	})
	if len(at) == 0 {
		return nil
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(w.Fake.ListenAddrs()...), kgo.Dialer(w.Net.DialContext),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: at}),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(), kgo.FetchMaxWait(100*time.Millisecond))
	if err != nil {
		w.T.Fatal(err)
	}
	defer cl.Close()
	for len(left) > 0 {
		cl.PollFetches(w.T.Context()).EachRecord(func(r *kgo.Record) {
			if !r.Attrs.IsControl() {
				out = append(out, r)
			}
			if r.Offset+1 >= left[r.Partition] {
				delete(left, r.Partition)
			}
		})
	}
	return out
}

// Counts returns the last committed count of each key in a topic of counts.
func (w *World) Counts(topic string) map[string]int64 {
	w.T.Helper()
	out := make(map[string]int64)
	for _, r := range w.Read(topic) {
		if r.Value == nil {
			delete(out, string(r.Key))
			continue
		}
		out[string(r.Key)] = int64(binary.BigEndian.Uint64(r.Value))
	}
	return out
}

// Settled waits until the application has committed all of its inputs, in virtual time.
func (w *World) Settled(app string, topics ...string) {
	w.T.Helper()
	for range 3000 {
		lag := int64(0)
		committed, err := w.Admin.FetchOffsets(w.T.Context(), app)
		if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
			w.T.Fatal(err)
		}
		ends, err := w.Admin.ListCommittedOffsets(w.T.Context(), topics...)
		if err != nil {
			w.T.Fatal(err)
		}
		ends.Each(func(o kadm.ListedOffset) {
			c, ok := committed.Lookup(o.Topic, o.Partition)
			if !ok {
				lag += o.Offset
				return
			}
			lag += max(0, o.Offset-c.At)
		})
		if lag == 0 {
			return
		}
		w.Wait(100 * time.Millisecond)
	}
	w.T.Fatalf("application %s does not get to the end of %v", app, topics)
}
