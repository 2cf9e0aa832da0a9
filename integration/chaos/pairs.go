package chaos

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
	"github.com/twmb/franz-go/pkg/kgo"
)

// pairs joins two streams with an outer join. Each pair must come once, and so must each record
// without a partner.
//
//	left, right -> join -> pairs
//
// Event time begins a day ago, because brokers do not accept times in the future. It advances by a
// millisecond with each record, apart from some jitter. So it stands still while the brokers do.
// The grace is short enough that unmatched records come out all the time, and long enough that no
// record is late.
type pairs struct {
	app     string
	random  *rand.Rand
	began   time.Time
	sent    int64 // number of records; the value of a record is its number
	touches int

	left, right map[string][]moment // the batch, by key
}

// moment is a record: its number and its event time, in ms.
type moment struct {
	n  string
	at int64
}

const (
	pairsKeys   = 500
	pairsBefore = 300 // milliseconds of event time
	pairsAfter  = 600
	pairsJitter = 500
	pairsGrace  = 8000 // more than twice what the jitter and the lead of the feeder need
	// closers are the keys of the records that close the windows of all others. There are enough of
	// them for each partition to get some.
	closers = 64
)

var pairsWithin = window.Within(0).Before(pairsBefore * time.Millisecond).After(pairsAfter * time.Millisecond).
	Grace(pairsGrace * time.Millisecond)

func newPairs(application string, seed uint64) (Job, error) {
	return &pairs{app: application, random: rand.New(rand.NewPCG(seed, 4)),
		began: time.Now().Add(-24 * time.Hour).Truncate(time.Second),
		left:  make(map[string][]moment), right: make(map[string][]moment)}, nil
}

func (p *pairs) topic(name string) string { return p.app + "-" + name }

func (p *pairs) Inputs() []string { return []string{p.topic("left"), p.topic("right")} }

func (p *pairs) Outputs() map[string]Output {
	return map[string]Output{p.topic("pairs"): {Rule: Events}}
}

func (p *pairs) Internal() []string { return nil }

func (p *pairs) Tasks(partitions int32) int { return int(partitions) }

func (p *pairs) Topology(m Meter) (*topology.Topology, error) {
	text := serde.String()
	b := topology.NewUnordered()
	right := b.Stream(topology.NewTopic(p.topic("right"), text, text))
	b.Stream(topology.NewTopic(p.topic("left"), text, text)).
		OuterJoin("pairs", right, pairsWithin, func(l, r *string) string { return pair(orNone(l), orNone(r)) }).
		To(output(p.topic("pairs"), text, text, m, 0))
	return b.Build()
}

func orNone(s *string) string {
	if s == nil {
		return "none"
	}
	return *s
}

func pair(left, right string) string { return left + "+" + right }

func (p *pairs) First() []*kgo.Record { return nil }

func (p *pairs) Next() *kgo.Record {
	return p.record(p.random.IntN(2) == 0, p.random.IntN(pairsKeys), p.sent+p.random.Int64N(2*pairsJitter)-pairsJitter)
}

// record returns a record with a key, and an event time in ms after the first record.
func (p *pairs) record(left bool, key int, at int64) *kgo.Record {
	p.sent++
	name := "right"
	if left {
		name = "left"
	}
	return &kgo.Record{Topic: p.topic(name), Key: []byte("k" + strconv.Itoa(key)),
		Value: strconv.AppendInt(nil, p.sent, 10), Timestamp: p.began.Add(time.Duration(at) * time.Millisecond)}
}

// Touch returns a record of each key for one of the two sides. The second call returns records for
// the other side. So a process that reads the second ones must remember the first ones. All have
// the same event time, which is not later than that of earlier records.
func (p *pairs) Touch() (all []*kgo.Record) {
	now := p.sent
	if p.touches > 0 {
		now -= pairsKeys
	}
	for key := range pairsKeys {
		all = append(all, p.record((key+p.touches)%2 == 0, key, now))
	}
	p.touches++
	return all
}

// Last returns two more records per partition, with much later event times. They close all windows
// except those of the last records themselves. They must come when all other records are on the
// broker. Otherwise an instance could rightly treat records of the other side as late.
func (p *pairs) Last() (all []*kgo.Record) {
	now := p.sent
	for n := range 2 {
		for key := range closers {
			all = append(all, p.record(true, pairsKeys+key, now+int64(n+1)*int64(time.Hour/time.Millisecond)))
		}
	}
	return all
}

func (p *pairs) Sent() int64 { return p.sent }

func (p *pairs) Add(r *kgo.Record) error {
	if len(r.Value) == 0 {
		return errors.New("a record has no number")
	}
	side := p.right
	if r.Topic == p.topic("left") {
		side = p.left
	}
	side[string(r.Key)] = append(side[string(r.Key)], moment{string(r.Value), r.Timestamp.UnixMilli()})
	return nil
}

func (p *pairs) Want() map[Row]Value {
	want := make(map[Row]Value)
	add := func(key, left, right string) {
		row := p.row(key, pair(left, right))
		want[row] = Value{N: want[row].N + 1}
	}
	last := int64(0)
	for _, side := range []map[string][]moment{p.left, p.right} {
		for _, all := range side {
			for _, m := range all {
				last = max(last, m.at)
			}
		}
	}
	closed := func(m moment, d int64) bool { return m.at+d+pairsGrace < last }
	for key, lefts := range p.left {
		for _, l := range lefts {
			found := false
			for _, r := range p.right[key] {
				if l.at-pairsBefore <= r.at && r.at <= l.at+pairsAfter {
					found = true
					add(key, l.n, r.n)
				}
			}
			if !found && closed(l, pairsAfter) {
				add(key, l.n, "none")
			}
		}
	}
	for key, rights := range p.right {
		for _, r := range rights {
			found := false
			for _, l := range p.left[key] {
				found = found || (l.at-pairsBefore <= r.at && r.at <= l.at+pairsAfter)
			}
			if !found && closed(r, pairsBefore) {
				add(key, "none", r.n)
			}
		}
	}
	return want
}

func (p *pairs) row(key, pair string) Row { return Row{p.topic("pairs"), key + " " + pair} }

func (p *pairs) Row(_ string, key, value []byte) (Row, Value, error) {
	if value == nil {
		return Row{}, Value{}, fmt.Errorf("a pair of key %s was deleted", key)
	}
	return p.row(string(key), string(value)), Value{N: 1}, nil
}

func (p *pairs) Slots() int { return 1 }

func (p *pairs) Slot(Row) int { return 0 }
