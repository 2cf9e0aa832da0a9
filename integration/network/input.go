package network

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"
)

const (
	keyCount, regionCount = 100_000, 100
	valueSize             = 100 // in the case count

	batchRecords = 1000 // 1 ms apart, so a batch fills one window
	cycleBatches = 200
	cycleRecords = cycleBatches * batchRecords

	// expectedRate sizes the input, in records a second. A faster product doubles it.
	expectedRate = 1_000_000
)

// order is an input record. Its key is an index of input.keys.
type order struct{ key, region, amount int32 }

// input is a backlog. Each partition repeats a cycle of random orders with ever later times. So the
// batches are encoded only once, and the record at any offset is known without reading it.
type input struct {
	topic          string    // the name of the case
	begins         time.Time // the event time at offset 0
	keys           []string
	cycles         [partitions][]order
	loaded, wanted int // batches in each partition
}

func regionName(region int32) string { return fmt.Sprintf("region-%02d", region) }

func newInput(name string) *input {
	// Brokers refuse records of the future, and delete windowed changelogs that are a day old.
	in := &input{topic: name, begins: time.Now().Add(-20 * time.Hour).Truncate(time.Second)}
	var keysOf [partitions][]int32
	partitioner := kgo.StickyKeyPartitioner(nil).ForTopic(name)
	for key := range int32(keyCount) {
		in.keys = append(in.keys, fmt.Sprintf("key-%08d", key))
		p := partitioner.Partition(&kgo.Record{Key: []byte(in.keys[key])}, partitions)
		keysOf[p] = append(keysOf[p], key)
	}
	random := rand.New(rand.NewPCG(1, 1))
	for p, keys := range keysOf {
		in.cycles[p] = make([]order, cycleRecords)
		for i := range in.cycles[p] {
			in.cycles[p][i] = order{keys[random.IntN(len(keys))], random.Int32N(regionCount), random.Int32N(10_000)}
		}
	}
	return in
}

// loadInput returns the input of a case, after writing what the brokers lack of it.
func (s *session) loadInput(ctx context.Context, name string) (*input, error) {
	in := s.inputs[name]
	if in == nil {
		err := s.cluster.CreateTopics(ctx, partitions, name)
		if err != nil {
			return nil, err
		}
		in = newInput(name)
		seconds := int(s.Length.Seconds()) + 4 // with the warm-up, and the waits for commits
		in.wanted = seconds * expectedRate / partitions / batchRecords
		s.inputs[name] = in
	}
	if in.loaded == in.wanted {
		return in, nil
	}
	topics, err := kadm.NewClient(s.client).ListTopics(ctx, name)
	if err != nil || topics.Error() != nil {
		return nil, errors.Join(err, topics.Error())
	}
	var writers errgroup.Group
	for p, detail := range topics[name].Partitions {
		writers.Go(func() error { return in.write(ctx, s.client.Broker(int(detail.Leader)), topics[name].ID, p) })
	}
	err = writers.Wait()
	if err != nil {
		return nil, fmt.Errorf("write the input: %w", err)
	}
	in.loaded = in.wanted
	syscall.Sync() // or writing the input to the disk would slow the first run
	return in, nil
}

// write appends the missing batches of a partition.
func (in *input) write(ctx context.Context, leader *kgo.Broker, id kadm.TopicID, partition int32) error {
	var encoded [cycleBatches][]byte
	for i := range encoded {
		encoded[i] = in.encode(in.cycles[partition][i*batchRecords:][:batchRecords])
	}
	var batch []byte
	for n := in.loaded; n < in.wanted; {
		batch = encodeBatch(batch, encoded[n%cycleBatches], in.begins.UnixMilli()+int64(n)*batchRecords)
		request := kmsg.NewPtrProduceRequest()
		request.Acks = -1
		request.Topics = []kmsg.ProduceRequestTopic{{Topic: in.topic, TopicID: id,
			Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: batch}}}}
		response, err := request.RequestWith(ctx, leader)
		if err != nil {
			return err
		}
		err = kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
		if n == 0 && errors.Is(err, kerr.NotLeaderForPartition) {
			continue // a broker announces a new partition just before it leads it
		}
		if err != nil {
			return err
		}
		n++
	}
	return nil
}

// encode returns the records of a batch.
func (in *input) encode(orders []order) (records []byte) {
	var value, scratch []byte
	for i, o := range orders {
		value = append(binary.BigEndian.AppendUint64(value[:0], uint64(o.amount)), regionName(o.region)...)
		if in.topic == Count {
			value = append(value, make([]byte, valueSize-len(value))...)
		}
		r := kmsg.Record{TimestampDelta64: int64(i), OffsetDelta: int32(i), Key: []byte(in.keys[o.key]), Value: value}
		scratch = r.AppendTo(scratch[:0])
		r.Length = int32(len(scratch) - 1) // without the byte of the length 0
		records = r.AppendTo(records)
	}
	return records
}

// encodeBatch overwrites buffer with a batch whose first record has the time firstMs.
func encodeBatch(buffer, records []byte, firstMs int64) []byte {
	const lengthAt, checksumAt = 8, 17 // both have 4 bytes, and cover all that follows them
	header := kmsg.RecordBatch{PartitionLeaderEpoch: -1, Magic: 2, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1,
		FirstTimestamp: firstMs, MaxTimestamp: firstMs + batchRecords - 1,
		NumRecords: batchRecords, LastOffsetDelta: batchRecords - 1, Records: records}
	b := header.AppendTo(buffer[:0])
	binary.BigEndian.PutUint32(b[lengthAt:], uint32(len(b[lengthAt+4:])))
	binary.BigEndian.PutUint32(b[checksumAt:], crc32.Checksum(b[checksumAt+4:], crc32.MakeTable(crc32.Castagnoli)))
	return b
}
