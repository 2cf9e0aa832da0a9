package operator

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/operator/buffer"
	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/store"
)

// DelayOptions describes how long the records of a WaitFor or InOrder wait, and where they are
// kept.
type DelayOptions struct {
	Store      string
	Wait       int64 // in ms
	Nulls      bool  // records with a null value wait too
	Key, Value Codec
}

// delayer holds records back until stream time has passed them by Wait. They are kept in a store,
// ordered by time, in the format of Kafka Streams:
//
//	key    0 (1) | time (8) | key | number (4)
//	value  a row of a suppression that has only a new value
//
// The time in the key is that of sinceOf, and that in the value is the record's own.
// Numbers distinguish records with the same key and time, and keep them in the order of arrival.
// They continue after a restart. But the committed number may be too small: another version of the
// application may have given numbers to records of other inputs.
type delayer struct {
	DelayOptions
	task   *engine.Context
	node   *graph.Node
	work   *clocks.Item
	rows   store.KeyValue[string, []byte]
	isNull func() bool
	// in has the record that has arrived, and out one that has waited. pass and send send them.
	in, out    *Port
	pass, send func(*engine.Rec)

	time             *clocks.Clock
	number           *int64 // number of the last record that was held back
	oldest           int64  // no waiting record is older; 0 after the start, when it is unknown
	before           int64  // no record that waited at the start is later; 0 while it is unknown
	newest           int64  // of the records that were held back since the start; -1 if there is none
	keyBuf, valueBuf []byte
}

// Delay returns the function that holds records back before it calls next. A record older than
// stream time less Wait goes on at once. So does a record without a key, and without Nulls one
// without a value. Such a record does not change stream time either. As in Kafka Streams, a record
// releases others only after it has begun to wait itself.
func Delay(t *engine.Context, n *graph.Node, d DelayOptions, newPort func() *Port, next any) (any, error) {
	rows, err := Store[store.KeyValue[string, []byte]](t, d.Store)
	if err != nil {
		return nil, err
	}
	// Names of stores have no slash, so these names cannot collide with that of another store.
	w := &delayer{
		DelayOptions: d, task: t, node: n, rows: rows, in: newPort(), out: newPort(), time: t.Clocks().Time(d.Store, "/time"),
		number: t.Carried().OperatorClock(d.Store + "/number"), newest: -1,
	}
	w.isNull, w.pass, w.send = isNil(w.in.Value), w.in.To(next), w.out.To(next)
	item := clocks.Item{
		Node: n, Time: w.time, Hold: w.first, Due: func() int64 { return span.Add(w.first(), w.Wait) },
		Run:  func(r *engine.Rec) { w.release(r, w.time.Now()-w.Wait) },
		Last: w.lastDue,
	}
	if n.Sorts() {
		item.Newest = func() int64 { return max(w.newestAtStart(), w.newest) }
	}
	w.work = t.Clocks().AddItem(item)
	t.Stores().Edits().OnErased(func() { w.oldest = 0 })
	return w.in.Receive(w.receive), nil
}

// first returns since when the oldest record waits.
func (w *delayer) first() int64 {
	if w.oldest == 0 { // 0: not determined since the start
		w.oldest = never
		for key, value := range w.rows.Range("\x00", "\x01") {
			w.oldest = w.mustParse(key, value).Since
			break
		}
	}
	return w.oldest
}

// newestAtStart returns the latest sinceOf among the records that waited at the start, or -1.
func (w *delayer) newestAtStart() int64 {
	if w.before == 0 {
		w.before = -1
		for key, value := range w.rows.RangeBackward("\x00", "\x01") {
			w.before = w.mustParse(key, value).Since
			break
		}
	}
	return w.before
}

func (w *delayer) mustParse(key string, value []byte) buffer.Value {
	row, err := w.parse(key, value)
	if err != nil {
		fatalUnreadable(w.task, w.Store, key, err)
	}
	return row
}

func (w *delayer) receive(r *engine.Rec) {
	null := w.isNull != nil && w.isNull()
	if r.NullKey || null && !w.Nulls {
		w.work.Finish()
		w.pass(r)
		return
	}
	since := w.sinceOf(r)
	if since <= w.time.Now()-w.Wait {
		w.work.Finish()
	}
	w.work.ObserveInSteps(r.Time)
	dueUpTo := w.time.Now() - w.Wait
	if since < dueUpTo {
		w.pass(r)
		return
	}
	w.task.Current().SetNode(w.node)
	key, value, err := w.encode(r, since, null)
	if err != nil {
		w.task.Drops().Fail("process", w.node, r, err)
		return
	}
	w.rows.PutAt(string(key), value, time.UnixMilli(since))
	w.oldest, w.newest = min(w.oldest, since), max(w.newest, since)
	w.release(r, dueUpTo)
}

// sinceOf returns the time from which a record waits: its event time. But an InOrder holds the
// result of an imported tombstone behind the records before it. At its Kafka timestamp, a release
// by the wall clock would take the clock there, and end the sorting.
func (w *delayer) sinceOf(r *engine.Rec) int64 {
	place, isImported := w.time.PlaceOfTombstone(r.Time)
	if !isImported || !w.node.Sorts() {
		return r.Time
	}
	return min(r.Time, max(place, w.newestAtStart(), w.newest, w.time.Now()-w.Wait))
}

func (w *delayer) encode(r *engine.Rec, since int64, null bool) (key, value []byte, err error) {
	number := max(*w.number, 0) + 1
	key = binary.BigEndian.AppendUint64(append(w.keyBuf[:0], 0), uint64(since))
	if key, err = w.Key.Encode(key, w.in.Key); err != nil {
		return nil, nil, fmt.Errorf("encode the key for store %q: %w", w.Store, err)
	}
	if since <= w.newestAtStart() {
		number = max(number, w.lastNumber(string(key))+1)
	}
	key = binary.BigEndian.AppendUint32(key, uint32(number)&math.MaxInt32)
	w.keyBuf = key
	row := bufferedValue(w.task, r)
	if !null {
		if row.New, err = w.Value.Encode(w.valueBuf[:0], w.in.Value); err != nil {
			return nil, nil, fmt.Errorf("encode the value for store %q: %w", w.Store, err)
		}
		w.valueBuf = row.New
	}
	*w.number = number
	return key, row.Append(nil), nil
}

// lastNumber returns the largest number of the records that wait with a time and a key; 0 if none
// waits. place is the beginning of their rows' keys.
func (w *delayer) lastNumber(place string) int64 {
	for key := range w.rows.RangeBackward(place, place+"\xff") {
		if number := key[len(place):]; len(number) == 4 { // else the record's key is longer
			return int64(binary.BigEndian.Uint32([]byte(number)))
		}
	}
	return 0
}

// release sends the records that have waited long enough, ordered by time.
func (w *delayer) release(r *engine.Rec, dueUpTo int64) {
	if w.oldest > dueUpTo {
		return
	}
	from := binary.BigEndian.AppendUint64([]byte{0}, uint64(max(w.oldest, 0)))
	w.oldest = math.MaxInt64
	for key, value := range w.rows.Range(string(from), "\x01") {
		row := w.mustParse(key, value)
		if row.Since > dueUpTo || w.work.Yield() {
			w.oldest = row.Since
			return
		}
		if row.New == nil {
			pointee(w.out.Value).SetZero()
		} else if err := w.Value.Decode(row.New, w.out.Value); err != nil {
			fatalUnreadable(w.task, w.Store, key, fmt.Errorf("decode the value: %w", err))
		}
		w.rows.Delete(key)
		saved := r.Keep(row.Time, row.Headers)
		w.send(r)
		*r = saved
	}
}

// parse decodes the key into out, and its time into row.Since.
func (w *delayer) parse(key string, value []byte) (row buffer.Value, err error) {
	const shortest = 1 + 8 + 4
	if len(key) < shortest || key[0] != 0 {
		return row, errors.New("the key is not that of a waiting record")
	}
	if row, err = buffer.ParseValue(value); err != nil {
		return row, err
	}
	if row.New == nil && !w.Nulls {
		return row, errors.New("the waiting record has no value")
	}
	row.Since = int64(binary.BigEndian.Uint64([]byte(key[1:9])))
	row.Time = max(row.Time, row.Since) // the value's own time counts only for a tombstone: see sinceOf
	if err = w.Key.Decode([]byte(key[9:len(key)-4]), w.out.Key); err != nil {
		return row, fmt.Errorf("decode the key: %w", err)
	}
	return row, nil
}
