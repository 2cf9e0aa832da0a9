package bench

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Distributions of keys.
const (
	Uniform = "uniform"
	Zipf    = "zipf" // with exponent 1.1
	Each    = "each" // every key once
)

// Input describes what is processed. Equal inputs give equal bytes.
type Input struct {
	// The number of records, for both sides of a join together. Records of a table, and repeated
	// ids, are not included.
	Records    int           `json:"records"`
	Keys       int           `json:"keys"` // number of different keys
	Dist       string        `json:"dist"` // Uniform, Zipf or Each
	Seed       uint64        `json:"seed"`
	Partitions int           `json:"partitions"` // of every topic
	Base       time.Time     `json:"base"`       // event time of the first record
	Step       time.Duration `json:"step"`       // event time from one record to the next
}

// validate reports all faults.
func (in Input) validate() error {
	var faults []error
	if in.Records < 0 || in.Keys < 2 || in.Partitions < 1 {
		faults = append(faults, fmt.Errorf("%d records, %d keys, %d partitions: want at least 0, 2 and 1", in.Records,
			in.Keys, in.Partitions))
	}
	if in.Step <= 0 {
		faults = append(faults, fmt.Errorf("%v of event time from one record to the next: want more than nothing", in.Step))
	}
	switch in.Dist {
	case Uniform, Zipf:
	case Each:
		if in.Records > in.Keys {
			faults = append(faults, fmt.Errorf("every key once needs as many keys as records: %d records, %d keys", in.Records,
				in.Keys))
		}
	default:
		faults = append(faults, fmt.Errorf("unknown distribution %q: want %s, %s or %s", in.Dist, Uniform, Zipf, Each))
	}
	return errors.Join(faults...)
}

// dataset is an input on the broker, with its expected results.
type dataset struct {
	topics     []string
	partitions int
	records    int64   // records to process, with those of a table
	filling    []int64 // by partition: number of records that fill the state; nil except in Steady
	want       expectation
}

// expectation is the batch result of an input.
type expectation struct {
	last    map[string]uint64 // counts: output key to last value
	records int64             // output records if each update is sent once
	sum     uint64            // joins, ids: sum of the hashes of all output records, whatever their order
	rows    []uint64          // TimedJoin: the number of the row, by that of the record
}

// generate writes the records of a scenario to topics whose names begin with prefix. It also
// computes the expected results.
func generate(scenario, prefix string, in Input) (*generator, *dataset, error) {
	if scenario == Dedup {
		in.Partitions, in.Step = 1, max(in.Step/10, 1)
	}
	g := newGenerator(in)
	g.isTimed = isTimed(scenario)
	left, right := prefix+"-left", prefix+"-right"
	d := &dataset{topics: []string{left}, partitions: in.Partitions, records: int64(in.Records)}
	switch scenario {
	case Count, CountCached, Restore, Start, Steady, TimedProcess:
		d.want.last = map[string]uint64{}
		if scenario == Steady {
			g.filling = in.Keys
			d.records += int64(in.Keys)
		}
		g.stream(left, int(d.records), 0, false, func(key int, _ uint64, _ time.Time) { d.want.last[g.keys[key]]++ })
		d.want.records = d.records
		if g.filling > 0 {
			d.filling = make([]int64, in.Partitions)
			for _, p := range g.out[:g.filling] {
				d.filling[g.partitions[p.key]]++
			}
		}
	case Hop:
		d.want.last = map[string]uint64{}
		g.stream(left, in.Records, 0, false, func(key int, _ uint64, _ time.Time) { d.want.last[g.keys[key]+"+"]++ })
		d.want.records = d.records
	case TimedSum:
		d.want.last = map[string]uint64{}
		g.summed(left, d.want.last)
		d.want.records = d.records
	case TimedJoin:
		d.topics = append(d.topics, right)
		d.want.rows, d.want.records = g.joinedInTime(left, right), d.records
		d.records = int64(len(g.out))
	case Window:
		d.want.last = map[string]uint64{}
		d.want.records = g.windowed(left, d.want.last)
	case Join:
		d.topics = append(d.topics, right)
		for key := range in.Keys {
			g.add(right, key, uint64(key), in.Base.Add(-time.Hour))
		}
		g.stream(left, in.Records, 0, false, func(key int, n uint64, _ time.Time) {
			d.want.sum += HashOutput([]byte(g.keys[key]), numbers(n, uint64(key)))
		})
		d.want.records = d.records
		d.records += int64(in.Keys)
	case StreamJoin:
		d.topics = append(d.topics, right)
		d.want.records, d.want.sum = g.joined(left, right)
	case Dedup:
		d.want.records, d.want.sum = g.identified(left)
		d.records = int64(len(g.out))
	case Avro:
		d.want.last = map[string]uint64{}
		g.isAvro = true
		g.stream(left, in.Records, 0, false, func(key int, n uint64, _ time.Time) { d.want.last[g.keys[key]] += cents(n) })
		d.want.records = d.records
	default:
		return nil, nil, fmt.Errorf("unknown scenario %q", scenario)
	}
	return g, d, nil
}

// produce writes what was generated.
func (g *generator) produce(ctx context.Context, cl *kgo.Client) error {
	var failed error
	for _, p := range g.out {
		r := &kgo.Record{Topic: p.topic, Value: g.value(p.n), Timestamp: time.UnixMilli(p.at)}
		if g.isTimed {
			binary.BigEndian.PutUint64(r.Value[8:], uint64(p.at))
		}
		if g.ids {
			r.Key = id(p.key)
		} else {
			r.Key, r.Partition = []byte(g.keys[p.key]), g.partitions[p.key]
		}
		cl.Produce(ctx, r, func(_ *kgo.Record, err error) {
			if err != nil && failed == nil {
				failed = err // promises run one after another, and Flush is after the last
			}
		})
	}
	if err := cl.Flush(ctx); err != nil {
		return err
	}
	return failed
}

// value returns the value of the n-th record: its number, and further bytes up to the length that
// all values have.
func (g *generator) value(n uint64) []byte {
	value := make([]byte, 0, valueSize)
	from := int(n*31) % (len(g.filler) - valueSize)
	if !g.isAvro {
		value = binary.BigEndian.AppendUint64(value, n)
		return append(value, g.filler[from:from+valueSize-len(value)]...)
	}
	// The id of the schema contract.AvroOrder comes first, and then the fields. Avro encodes
	// integers like package binary.
	value = append(value, 0, 0, 0, 0, 1)
	value = binary.AppendVarint(value, int64(n))
	value = binary.AppendVarint(value, int64(cents(n)))
	rest := valueSize - len(value) - 2 // the length takes two bytes
	value = binary.AppendVarint(value, int64(rest))
	return append(value, g.filler[from:from+rest]...)
}

// cents is what the order of a number costs.
func cents(n uint64) uint64 { return n % 5000 }

// numbers returns the value of a joined record.
func numbers(left, right uint64) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, left), right)
}

// HashOutput is one summand of an order-independent checksum.
func HashOutput(key, value []byte) uint64 {
	h := fnv.New64a()
	h.Write(key)
	h.Write(value)
	return h.Sum64()
}
