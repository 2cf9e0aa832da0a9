package scale

import (
	"encoding/binary"
	"encoding/hex"
	"math/bits"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/integration/bench"
)

// Scenarios of package contract.
const (
	tally     = "tally-ends"
	tallyHour = "tally-hour"
	joinHour  = "ssjoin-hour"
	dedup     = "dedup"
	regroup   = "regroup"
)

const (
	keySize    = 16
	idSize     = 64
	valueSize  = 400
	smallValue = 100 // where no store keeps the value

	hour     = 3_600_000 // ms
	seedSpan = hour / 6  // event time that the seeded rows take; the input follows

	sampleStep = 101 // one key in so many is probed; odd, to reach both sides of the join
)

// load generates the state and the input of a scenario, and knows each result. It remembers only the
// keys that the input has had.
type load struct {
	scenario string
	rows     int
	start    int64 // event time of the first row, and the start of its window or cell
	isSkewed bool
	isPacked bool // neighbours in the changelog have like values, so that it can be compressed

	sent   uint64
	counts map[uint64]uint64   // of the input by row; in a tally, the sum of its tails
	stored map[uint64][]uint64 // numbers of the join's input records, for a sample of rows
	noise  uint64
	rnd    *rand.Rand
	zipf   *rand.Zipf
	last   []byte // value of the last row
}

func newLoad(scenario string, rows int, now time.Time) *load {
	width := int64(hour)
	if scenario == dedup {
		width++
	}
	l := &load{scenario: scenario, rows: rows, start: (now.UnixMilli()/width - 1) * width, counts: map[uint64]uint64{},
		stored: map[uint64][]uint64{}, rnd: rand.New(rand.NewPCG(1, 1))}
	l.zipf = rand.NewZipf(l.rnd, 1.1, 1, uint64(rows-1))
	return l
}

// topics returns the names of the inputs and of the seeded stores, and the policy of the changelogs.
func (l *load) topics() (inputs, stores []string, policy string) {
	switch l.scenario {
	case tally:
		return []string{"in"}, []string{"rows"}, "compact"
	case tallyHour:
		return []string{"in"}, []string{"rows"}, "compact,delete"
	case dedup:
		return []string{"in"}, []string{"ids"}, "compact,delete"
	case joinHour:
		return []string{"left", "right"}, []string{"join-this-join-store", "join-other-join-store"}, "delete"
	}
	return []string{"in"}, nil, ""
}

// key returns a text for a number. Different numbers have different keys, in no order.
func (l *load) key(i uint64) []byte {
	size := keySize
	if l.scenario == dedup {
		size = idSize
	}
	key := make([]byte, 0, size+12)
	for len(key) < size {
		i = (i ^ i>>31 + 1) * 0x9e3779b97f4a7c15
		key = hex.AppendEncode(key, number(make([]byte, 0, 8), i))
	}
	return key
}

func number(to []byte, n uint64) []byte { return binary.BigEndian.AppendUint64(to, n) }

// tail returns the last 8 bytes of the value with number n.
func tail(n uint64) uint64 { return (n + 1) * 0x9e3779b97f4a7c15 }

// ends returns what the contenders make of the value with number n.
func ends(n uint64) uint64 { return n + tail(n) }

// value returns a number, random bytes, and the tail of the number.
func (l *load) value(n uint64) []byte {
	size := valueSize
	if l.scenario == dedup || l.scenario == regroup {
		size = smallValue
	}
	v := number(make([]byte, 0, size), n)[:size]
	x := l.noise
	for at := 8; at < size-8; at += 8 { // cheaper than package rand, and enough to defeat compression
		x += 0x9e3779b97f4a7c15
		hi, lo := bits.Mul64(x, bits.ReverseBytes64(x))
		binary.LittleEndian.PutUint64(v[at:], hi^lo)
	}
	l.noise = x
	return number(v[:size-8], tail(n))
}

// row returns the changelog record of row i, with the key that decides on its partition. The value
// has the number i, so a result shows that the right row was read, up to its end.
func (l *load) row(i uint64, changelogs []string) (r *kgo.Record, key []byte) {
	at, key := l.start+int64(i)*seedSpan/int64(l.rows), l.key(i)
	r = &kgo.Record{Topic: changelogs[int(i)%len(changelogs)], Key: key, Timestamp: time.UnixMilli(at)}
	switch {
	case l.scenario == dedup:
		r.Value = []byte{0}
	case l.isPacked && i%256 != 0:
		r.Value = number(append(number(make([]byte, 0, valueSize), i), l.last[8:valueSize-8]...), tail(i))
	default:
		r.Value = l.value(i)
		l.last = r.Value
	}
	switch l.scenario { // a window store adds a time and a sequence number
	case tallyHour, dedup:
		r.Key = binary.BigEndian.AppendUint32(number(key, uint64(l.start)), 0)
	case joinHour:
		r.Key = binary.BigEndian.AppendUint32(number(key, uint64(at)), uint32(i))
	}
	return r, key
}

// next returns the next input record, and the result that it must have.
func (l *load) next(inputs []string) (r *kgo.Record, want results) {
	i := l.rnd.Uint64N(uint64(l.rows))
	if l.isSkewed {
		i = l.zipf.Uint64()
	}
	r = l.input(inputs[0], i)
	switch l.scenario {
	case tally:
		return r, result(r.Key, number(nil, l.update(i)))
	case tallyHour:
		return r, result(number(r.Key, uint64(l.start)), number(nil, l.update(i)))
	case joinHour: // even rows are on the left, and their partners come from the right
		if i%sampleStep == 0 {
			l.stored[i] = append(l.stored[i], l.sent)
		}
		if i%2 == 0 {
			r.Topic = inputs[1]
			return r, joined(r.Key, i, l.sent)
		}
		return r, joined(r.Key, l.sent, i)
	case dedup:
		if l.sent%2 == 1 {
			return r, results{}
		}
		r.Key = l.key(uint64(l.rows) + l.sent)
		return r, result(r.Key, r.Value)
	default:
		n := l.count(i)
		return r, result(slices.Concat(r.Key[1:], r.Key[:1]), number(nil, n*(n+1)/2))
	}
}

// input returns a record with the key of i and the next number.
func (l *load) input(topic string, i uint64) *kgo.Record {
	l.sent++
	return &kgo.Record{Topic: topic, Key: l.key(i), Value: l.value(l.sent),
		Timestamp: time.UnixMilli(l.start + seedSpan + int64(l.sent/100))}
}

// probes sends records whose results depend on a sample of the input so far. Those of next depend
// only on the seeded state in a join and a deduplication. No input may follow.
func (l *load) probes(inputs []string, send func(*kgo.Record, results)) {
	switch l.scenario {
	case joinHour:
		for i, partners := range l.stored {
			r, want := l.input(inputs[i%2], i), results{} // on the side of the seeded row
			for _, n := range partners {
				if i%2 == 0 {
					want.add(joined(r.Key, l.sent, n))
				} else {
					want.add(joined(r.Key, n, l.sent))
				}
			}
			send(r, want)
		}
	case dedup:
		for n, last := uint64(2), l.sent; n <= last; n += 2 * sampleStep {
			send(l.input(inputs[0], uint64(l.rows)+n), results{})
		}
		// A repeat has no result to wait for, so new ids follow it in its partition.
		for range 100 * partitions {
			send(l.next(inputs))
		}
	}
}

func joined(key []byte, left, right uint64) results {
	return result(key, number(number(nil, ends(left)), ends(right)))
}

// update returns the ends of row i, and replaces its value with that of the last input.
func (l *load) update(i uint64) uint64 {
	old := ends(i) + l.counts[i]
	l.counts[i] += tail(l.sent)
	return old
}

func (l *load) count(i uint64) uint64 {
	l.counts[i]++
	return l.counts[i]
}

// results are a number of output records, with a checksum that does not depend on their order.
type results struct{ n, sum uint64 }

func result(key, value []byte) results {
	// Without the mixing, a count that is one too high could make up for one that is too low.
	h := bench.HashOutput(key, value)
	return results{1, (h ^ h>>32) * (h | 1)}
}

func (r *results) add(more results) { r.n, r.sum = r.n+more.n, r.sum+more.sum }
