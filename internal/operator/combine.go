package operator

import (
	"encoding/binary"
	"errors"
	"math"
	"reflect"
	"slices"

	"github.com/kolkstreams/kolk/internal/codec/deep"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/serde"
)

// A Combiner sends all that it holds when it has mostCombined keys, or mostHeld bytes. It sends a
// partial that grows beyond mostPartial bytes, which must still fit into a record.
const (
	mostCombined = 10_000
	mostHeld     = 4 << 20
	mostPartial  = 128 << 10
)

// Combiner brings together the records of a key before they go through a repartition topic. So the
// task behind the topic does not get all the records of a hot key. The records of a key wait as one
// partial aggregate, which is sent at the commit.
//
// The results are those of single records. For this, records are combined only as long as the
// aggregate adds them to the same entry: see Life. Example with windows of a minute: the records of
// 0:10, 0:20 and 0:30 wait as one. Now comes a record of 1:05. It closes the window, so the one
// that waits is sent before it.
type Combiner[K comparable, V any] struct {
	Receive engine.Receive[K, V]
	// Flush sends the records that wait. Call it before each commit.
	Flush func()
}

// combinable says what waits for the records of a key, as a P.
type combinable[K comparable, V, P any] struct {
	// single sends a record that is not combined.
	single engine.Receive[K, V]
	// add adds a record to a partial that has so many.
	add  func(r *engine.Rec, k K, v V, to *P, records int64) outcome
	send func(r *engine.Rec, k K, p *P, records int64)
	// isAlone reports whether a value must not be combined. It may be nil.
	isAlone func(V) bool
	// grows is set if partials differ in size.
	grows bool
}

// outcome is what has become of a record that was to be combined. After any outcome but added, the
// partial is sent.
type outcome uint8

const (
	added     outcome = iota
	addedLast         // the partial has the record, and can take no more
	failed            // the node's policy has handled the record; the partial is as it was
	alone             // the record must be sent by itself; the partial is as it was
)

// combining is the part of a Combiner that needs no types.
type combining struct {
	task  *engine.Context
	life  Life
	index map[string]int // of rows, by encoded key
	rows  []combined
	now   int64 // largest event time so far
	due   int64 // event time at which all rows must have been sent
	held  int64 // no row that waits has a later time
	size  int64 // of all rows
	// last is the place of the last event time.
	last struct {
		at, due int64
		windows
	}

	sendPartial  func(r *engine.Rec, row int)
	weighPartial func(row int) int64 // nil if partials do not grow
	clearKeys    func()
}

// windows are the start of a record's first window, and the number of its windows.
type windows struct {
	first int64
	count int
}

// combined describes the records of a key that wait.
type combined struct {
	name string // the encoded key
	windows
	records int64
	time    int64 // largest event time of the records
	size    int64 // of the partial, when it was last weighed
	since   int64 // bytes of the input records since then
}

// enter sends what must come before a record, and sets last.
func (c *combining) enter(r *engine.Rec) {
	c.now = max(c.now, r.Time, c.task.Clocks().StreamTime(nil), c.task.Clocks().LatePlace())
	if c.now >= c.due || len(c.rows) >= mostCombined || c.size >= mostHeld {
		c.flush()
	}
	if p := &c.last; p.at != r.Time {
		p.at = r.Time
		p.first, p.count, p.due = c.life.place(r.Time)
	}
	if c.held > r.Time && (c.last.due <= c.now || c.life.TTL > 0) {
		c.flush() // the times of the rows decide whether this record is late, or its entry has expired
	}
}

// addRow adds an empty row for an encoded key, and returns its index.
func (c *combining) addRow(name []byte) int {
	c.rows = append(c.rows, combined{name: string(name)})
	i := len(c.rows) - 1
	c.index[c.rows[i].name], c.size = i, c.size+int64(len(name))
	return i
}

// count notes that a record was added to a row.
func (c *combining) count(r *engine.Rec, i int) {
	row := &c.rows[i]
	row.records++
	row.time, c.held = max(row.time, r.Time), max(c.held, r.Time)
	if c.weighPartial == nil {
		return
	}
	// Weighing walks the whole partial, so it waits until that may have doubled.
	n, before := row.records, row.size
	if row.since += int64(len(r.RawValue)); n == 1 || n >= 8 && n&(n-1) == 0 || row.since > max(before, mostPartial/2) {
		row.size, row.since = c.weighPartial(i), 0
		if c.size += row.size - before; n > 1 && row.size > max(before, mostPartial) {
			c.send(i)
		}
	}
}

func (c *combining) send(i int) {
	row := &c.rows[i]
	if row.records == 0 {
		return
	}
	r := c.task.Current().Rec()
	was := r.Keep(row.time, nil)
	c.sendPartial(r, i)
	*r, c.size = was, c.size-row.size
	*row = combined{name: row.name, windows: row.windows}
}

func (c *combining) flush() {
	for i := range c.rows {
		c.send(i)
	}
	c.clearKeys()
	clear(c.index)
	clear(c.rows)
	c.rows, c.due, c.held, c.size = c.rows[:0], math.MaxInt64, -1, 0
}

// keyed is the part of a row that has types.
type keyed[K comparable, P any] struct {
	key     K
	partial P
}

// combine returns a Combiner for a task. key is the serde of the repartition topic.
func combine[K comparable, V, P any](
	t *engine.Context, key serde.Serde[K], life Life, p combinable[K, V, P],
) *Combiner[K, V] {
	c := &combining{task: t, life: life, index: make(map[string]int), now: -1, due: math.MaxInt64, held: -1}
	var (
		rows   []keyed[K, P]
		name   []byte
		byKey  map[K]int // spares the encoding of keys that have come twice
		recent int       // the row of the last record
	)
	if IsExact[K]() {
		byKey = make(map[K]int)
	}
	decodesKeys := !deep.IsShareable(reflect.TypeFor[K]()) // what a key points to may change before the commit
	c.last.at, c.clearKeys = math.MinInt64, func() { clear(byKey); clear(rows); rows = rows[:0] }
	c.sendPartial = func(r *engine.Rec, i int) {
		k, err := rows[i].key, error(nil)
		if decodesKeys {
			k, err = key.Decode([]byte(c.rows[i].name))
			throwIf(t, "decode the key of combined records", err)
		}
		p.send(r, k, &rows[i].partial, c.rows[i].records)
		rows[i].partial = *new(P)
	}
	if p.grows {
		c.weighPartial = func(i int) int64 { return deep.Size(&rows[i].partial) }
	}
	return &Combiner[K, V]{Flush: c.flush, Receive: func(r *engine.Rec, k K, v V) {
		c.enter(r)
		i, known := 0, false
		if byKey != nil && !r.NullKey {
			if i, known = recent, recent < len(rows) && rows[recent].key == k; !known {
				i, known = byKey[k]
			}
		}
		if !known {
			if r.NullKey || !tryEncode(key, &name, k) {
				p.single(r, k, v) // a null key is dropped and counted, and the sink fails at the others
				return
			}
			if i, known = c.index[string(name)]; known && byKey != nil {
				byKey[k] = i
			}
		}
		isAlone := c.last.due <= c.now || p.isAlone != nil && p.isAlone(v) // it may be late, or be dropped
		isFirst := !known || c.rows[i].windows != c.last.windows
		if known && (isAlone || isFirst) {
			c.send(i) // records of a key stay in order
		}
		if isAlone {
			p.single(r, k, v)
			return
		}
		if !known {
			i, rows = c.addRow(name), append(rows, keyed[K, P]{key: k})
		}
		c.rows[i].windows, recent = c.last.windows, i
		if isFirst {
			if c.due = min(c.due, c.last.due); !life.HoldsFirst || life.TTL > 0 {
				p.single(r, k, v)
				return
			}
		}
		result := p.add(r, k, v, &rows[i].partial, c.rows[i].records)
		if result == added || result == addedLast {
			c.count(r, i)
		}
		if result != added {
			c.send(i)
		}
		if result == alone {
			p.single(r, k, v)
		}
	}}
}

// tryEncode sets to to the bytes of a value, in its memory. It returns false if there are none.
func tryEncode[T any](s serde.Serde[T], to *[]byte, v T) (ok bool) {
	defer func() {
		if recover() != nil {
			ok = false
		}
	}()
	b, err := s.Encode((*to)[:0], v)
	if err != nil || b == nil {
		return false
	}
	*to = b
	return true
}

// Life says how the aggregate behind a repartition topic assigns records to its entries. The zero
// Life is that of an aggregate without windows and TTL.
type Life struct {
	Windows span.Windows // without windows the zero Windows
	TTL     int64        // of the entries, ms; 0 if they have none
	// HoldsFirst lets the first record of a key wait too. Otherwise it is sent at once. With a TTL it
	// always is, because it keeps the entry alive for those that wait.
	HoldsFirst bool
}

// place returns the first window of a record and the number of its windows. due is the event time
// from which on the aggregate would treat the record differently: the window is closed, or the
// entry has expired.
func (l Life) place(at int64) (first int64, windows int, due int64) {
	switch {
	case l.Windows.IsRegrouped(): // the watermark keeps the window open until the commit
		first, _, windows = l.Windows.Starts(at)
		return first, windows, math.MaxInt64
	case l.Windows.Kind() != span.Undeclared:
		first, _, windows = l.Windows.Starts(at)
		return first, windows, span.Add(l.Windows.End(first), l.Windows.Grace())
	case l.TTL > 0:
		return 0, 0, span.Add(at, l.TTL)
	}
	return 0, 0, math.MaxInt64
}

// reduced is the partial of a Count or a Reduce.
type reduced[V any] struct {
	value   V
	encoded []byte
}

// NewCombiner returns the Combiner of a Count or a Reduce. key and value are the serdes of the
// repartition topic, and d is the store behind it. sum is the function of a Reduce. It is nil for a
// count: then one of the values is sent, with the number of records in a header.
func NewCombiner[K comparable, V any](t *engine.Context, n *graph.Node, key serde.Serde[K], value serde.Serde[V],
	d *state.Decl, sum func(sum, v V) V, life Life, next engine.Receive[K, V]) *Combiner[K, V] {
	// sum may change a value in place, which other operators have too. So such values wait encoded.
	copies := sum != nil && !deep.IsShareable(reflect.TypeFor[V]())
	// Under a policy, a value that cannot be encoded must fail alone.
	encodes := copies || t.Drops().Policy(n, "produce").Kind != graph.Stop
	valueOf := func(p *reduced[V]) V {
		if !copies {
			return p.value
		}
		v, err := value.Decode(p.encoded)
		throwIf(t, "decode a combined value", err)
		return v
	}
	call, isNull, trip := call2(t, n, sum), IsNull[V](), newRoundTrip(t, d, value)
	return combine(t, key, life, combinable[K, V, reduced[V]]{
		single: next, isAlone: isNull, // windows add null values, other aggregates drop them
		grows: sum != nil && !deep.HasFixedSize(reflect.TypeFor[V]()),
		add: func(r *engine.Rec, _ K, v V, to *reduced[V], records int64) outcome {
			var err error
			if records > 0 && sum != nil {
				if v, err = trip.take(v); err != nil { // sum gets v as it would come from the topic
					return alone
				}
				var done bool
				if v, done = call(r, valueOf(to), v); !done {
					return failed
				}
			}
			if sum != nil && !copies {
				v, err = trip.take(v)
			}
			var encoded []byte
			if err != nil || isNull != nil && isNull(v) || encodes && !tryEncode(value, &encoded, v) {
				return alone
			}
			if copies {
				to.encoded = encoded
			} else {
				to.value = v
			}
			return added
		},
		send: func(r *engine.Rec, k K, p *reduced[V], records int64) {
			if sum == nil && records > 1 {
				r.Headers = []engine.Header{{Key: drops.CombinedHeader, Value: binary.AppendUvarint(nil, uint64(records))}}
			}
			next(r, k, valueOf(p))
		},
	})
}

// Separate returns the function that receives the records of a repartition topic. It sets records
// to the number of records that the present one stands for, for the Count that follows. records is
// nil if something else follows, to which such a record would count as one.
func Separate(t *engine.Context, n *graph.Node, records *int64, next func(*engine.Rec)) func(*engine.Rec) {
	return func(r *engine.Rec) {
		// The record may have other headers too: hooks of the Kafka client add them, as for a trace.
		i := slices.IndexFunc(r.Headers, drops.IsCombined)
		if i < 0 {
			next(r)
			return
		}
		number, size := binary.Uvarint(r.Headers[i].Value)
		if records == nil || size <= 0 || number > math.MaxInt64 {
			t.Drops().Fail("process", n, r, errCombined)
			return
		}
		headers := r.Headers
		*records, r.Headers = int64(number), nil
		next(r)
		*records, r.Headers = 1, headers
	}
}

var errCombined = errors.New("the record stands for several that a Count with topology.HotKeys has combined, " +
	"but no Count follows here: declare the Count again, or another store.Version, with which the new state starts empty")
