package operator

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/span"
	"github.com/kolkstreams/kolk/serde"
)

// mostCombined is how many keys a Combiner remembers before it sends all records that it holds.
const mostCombined = 10_000

// Combiner brings together the records of a key before they go through a repartition topic. So the
// task behind the topic does not get all the records of a hot key.
//
// The first record of a key since the last commit is sent at once. The following ones are combined
// and sent as one record at the commit. So a rare key costs only a lookup.
//
// The results are those of single records. For this, records are combined only as long as the
// aggregate adds them to the same entry: see Life. Example with windows of a minute: of the records
// of 0:10, 0:20 and 0:30, the first was sent, and the others wait as one. Now comes a record of
// 1:05. It closes the window, so the one that waits is sent before it.
type Combiner[K comparable, V any] struct {
	task  *engine.Task
	next  engine.Receive[K, V]
	life  Life
	value serde.Serde[V]
	// sum adds a value to the sum of others. It is nil for a count: then one of the values is sent,
	// with the number of records in a header.
	sum     func(r *engine.Rec, sum, v V) (V, bool)
	isNull  func(V) bool
	encodes bool // values are encoded at once, to see whether that is possible
	copies  bool // sum may change a value in place, so values are kept encoded

	keys combinedKeys[K]
	rows []combined[K, V]
	now  int64 // largest event time so far
	due  int64 // event time at which all rows must have been sent
	held int64 // no row that waits has a later time
}

// combinedKeys finds the rows of a Combiner by their encoded keys.
type combinedKeys[K comparable] struct {
	serde serde.Serde[K]
	index map[string]int // of Combiner.rows
	name  []byte         // buffer for an encoded key
	// decodes is set if keys have pointers. What they point to may change before the commit, so the
	// key is decoded again.
	decodes bool
}

// combined has the records of a key that wait.
type combined[K comparable, V any] struct {
	key     K
	name    string // the encoded key
	first   int64  // start of the first of the records' windows
	windows int    // number of these windows
	records int64
	time    int64 // largest event time of the records
	value   V
	encoded []byte
}

// Life says how the aggregate behind a repartition topic assigns records to its entries. The zero
// Life is that of an aggregate without windows and TTL.
type Life struct {
	Windows span.Windows // without windows the zero Windows
	TTL     int64        // of the entries, ms; 0 if they have none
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

// NewCombiner returns a Combiner for a task. key and value are the serdes of the repartition topic.
// sum is the function of a Reduce, or nil for a count.
func NewCombiner[K comparable, V any](t *engine.Task, n *engine.Node, key serde.Serde[K], value serde.Serde[V],
	sum func(sum, v V) V, life Life, next engine.Receive[K, V]) *Combiner[K, V] {
	keys := combinedKeys[K]{serde: key, index: make(map[string]int), decodes: !immutable(reflect.TypeFor[K]())}
	c := &Combiner[K, V]{task: t, next: next, life: life, value: value, isNull: IsNull[V](), keys: keys,
		now: -1, due: math.MaxInt64, held: -1}
	if sum != nil {
		c.sum, c.copies = call2(t, n, sum), !immutable(reflect.TypeFor[V]())
	}
	c.encodes = c.copies || t.ErrorPolicy(n, "produce").Kind != engine.Stop
	return c
}

// Receive takes a record.
func (c *Combiner[K, V]) Receive(r *engine.Rec, k K, v V) {
	c.now = max(c.now, r.Time, c.task.StreamTime())
	if c.now >= c.due || len(c.rows) >= mostCombined {
		c.Flush()
	}
	first, windows, due := c.life.place(r.Time)
	if c.held > r.Time && (due <= c.now || c.life.TTL > 0) {
		c.Flush() // the times of the rows decide whether this record is late, or its entry has expired
	}
	if r.NullKey || !c.encode(k) {
		c.next(r, k, v) // the aggregate drops and counts a null key, and the sink fails at the others
		return
	}
	isNull := c.isNull != nil && c.isNull(v) // windows add null values, other aggregates drop them
	i, known := c.keys.index[string(c.keys.name)]
	if known {
		row := &c.rows[i]
		if !isNull && row.first == first && row.windows == windows && due > c.now && c.add(r, row, v) {
			return
		}
		c.send(row) // records of a key stay in order
	}
	c.next(r, k, v)
	if due <= c.now || isNull {
		return // the aggregate may find the record late, or drop it
	}
	if !known {
		i = len(c.rows)
		name := string(c.keys.name)
		c.keys.index[name], c.rows = i, append(c.rows, combined[K, V]{key: k, name: name})
	}
	c.rows[i].first, c.rows[i].windows = first, windows
	c.due = min(c.due, due)
}

// encode sets name to the bytes of a key. It returns false if the key cannot be encoded.
func (c *Combiner[K, V]) encode(k K) (ok bool) {
	defer func() {
		if recover() != nil {
			ok = false
		}
	}()
	b, err := c.keys.serde.Encode(c.keys.name[:0], k)
	if err != nil || b == nil {
		return false
	}
	c.keys.name = b
	return true
}

// add adds a record to those that wait. It returns false if that is not possible; the row is then
// unchanged.
func (c *Combiner[K, V]) add(r *engine.Rec, row *combined[K, V], v V) bool {
	if row.records > 0 && c.sum != nil {
		var done bool
		if v, done = c.sum(r, c.valueOf(row), v); !done {
			return true // the node's policy has handled the record
		}
		if c.isNull != nil && c.isNull(v) {
			return false
		}
	}
	if !c.keep(row, v) {
		return false
	}
	row.records++
	row.time = max(row.time, r.Time)
	c.held = max(c.held, r.Time)
	return true
}

// keep sets the value of a row. It returns false if the value cannot be encoded.
func (c *Combiner[K, V]) keep(row *combined[K, V], v V) (ok bool) {
	if c.encodes {
		defer func() {
			if recover() != nil {
				ok = false
			}
		}()
		b, err := c.value.Encode(nil, v)
		if err != nil || b == nil {
			return false
		}
		row.encoded = b
	}
	if !c.copies {
		row.value = v
	}
	return true
}

func (c *Combiner[K, V]) valueOf(row *combined[K, V]) V {
	if !c.copies {
		return row.value
	}
	v, err := c.value.Decode(row.encoded)
	if err != nil {
		c.task.Throw(fmt.Errorf("decode a combined value: %w", err))
	}
	return v
}

func (c *Combiner[K, V]) keyOf(row *combined[K, V]) K {
	if !c.keys.decodes {
		return row.key
	}
	k, err := c.keys.serde.Decode([]byte(row.name))
	if err != nil {
		c.task.Throw(fmt.Errorf("decode the key of combined records: %w", err))
	}
	return k
}

// Flush sends the records that wait. Call it before each commit.
func (c *Combiner[K, V]) Flush() {
	for i := range c.rows {
		c.send(&c.rows[i])
	}
	clear(c.keys.index)
	clear(c.rows)
	c.rows, c.due, c.held = c.rows[:0], math.MaxInt64, -1
}

func (c *Combiner[K, V]) send(row *combined[K, V]) {
	if row.records == 0 {
		return
	}
	var headers []engine.Header
	if c.sum == nil && row.records > 1 {
		headers = []engine.Header{{Key: engine.CombinedHeader, Value: binary.AppendUvarint(nil, uint64(row.records))}}
	}
	r := c.task.Rec()
	was := r.Keep(row.time, headers)
	c.next(r, c.keyOf(row), c.valueOf(row))
	*r = was
	row.records, row.time = 0, 0
}

// Separate returns the function that receives the records of a repartition topic. It sets records
// to the number of records that the present one stands for, for the Count that follows. records is
// nil if something else follows, to which such a record would count as one.
func Separate(t *engine.Task, n *engine.Node, records *int64, next func(*engine.Rec)) func(*engine.Rec) {
	return func(r *engine.Rec) {
		// The record may have other headers too: hooks of the Kafka client add them, as for a trace.
		i := slices.IndexFunc(r.Headers, engine.IsCombined)
		if i < 0 {
			next(r)
			return
		}
		number, size := binary.Uvarint(r.Headers[i].Value)
		if records == nil || size <= 0 || number > math.MaxInt64 {
			t.Fail("process", n, r, errCombined)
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
