package scale

import (
	"encoding/binary"
	"encoding/hex"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/integration/bench"
)

// Scenarios of package contract.
const (
	tally     = "tally"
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
	counts map[uint64]uint64
	bytes  *rand.ChaCha8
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
		bytes: rand.NewChaCha8([32]byte{}), rnd: rand.New(rand.NewPCG(1, 1))}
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

// value returns a number, followed by random bytes.
func (l *load) value(n uint64) []byte {
	size := valueSize
	if l.scenario == dedup || l.scenario == regroup {
		size = smallValue
	}
	v := number(make([]byte, 0, size), n)[:size]
	l.bytes.Read(v[8:])
	return v
}

// row returns the changelog record of row i, with the key that decides on its partition. The value
// begins with i, so a result shows that the right row was read.
func (l *load) row(i uint64, changelogs []string) (r *kgo.Record, key []byte) {
	at, key := l.start+int64(i)*seedSpan/int64(l.rows), l.key(i)
	r = &kgo.Record{Topic: changelogs[int(i)%len(changelogs)], Key: key, Timestamp: time.UnixMilli(at)}
	switch {
	case l.scenario == dedup:
		r.Value = []byte{0}
	case l.isPacked && i%256 != 0:
		r.Value = append(number(make([]byte, 0, valueSize), i), l.last[8:]...)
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
	l.sent++
	i := l.rnd.Uint64N(uint64(l.rows))
	if l.isSkewed {
		i = l.zipf.Uint64()
	}
	r = &kgo.Record{Topic: inputs[0], Key: l.key(i), Value: l.value(l.sent),
		Timestamp: time.UnixMilli(l.start + seedSpan + int64(l.sent/100))}
	switch l.scenario {
	case tally:
		return r, result(r.Key, number(nil, i+l.count(i)))
	case tallyHour:
		return r, result(number(r.Key, uint64(l.start)), number(nil, i+l.count(i)))
	case joinHour: // even rows are on the left, and their partners come from the right
		if i%2 == 0 {
			r.Topic = inputs[1]
			return r, result(r.Key, number(number(nil, i), l.sent))
		}
		return r, result(r.Key, number(number(nil, l.sent), i))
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
