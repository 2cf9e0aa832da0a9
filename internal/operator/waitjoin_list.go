package operator

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/operator/buffer"
	"github.com/kolkstreams/kolk/internal/state/element"
	"github.com/kolkstreams/kolk/internal/state/rows"
	"github.com/kolkstreams/kolk/internal/state/span"
)

// waitList has the records that wait for a row, in the layout of package element:
//
//	element      key | number (8)     the record, as a row of a suppression with only a new value
//	header       key                  the next number (8), so that most updates need no range
//	deadlines    since | element      a zero byte
//	releases     0 | key              the number (8) at which a step has ended a release
//
// Numbers are in the order of arrival. A record waits since its own time, or since the stream time
// at which it came if that is later. So records run out of time in the order of arrival, unless a
// watermark holds stream time back.
type waitList struct {
	waitingRows
	WaitJoin
	work *clocks.Item
	time *clocks.Clock
	// resend passes a record on: without a row if its time is over.
	resend func(r *engine.Rec, key, value []byte, isOver bool) (resent, error)

	fresh       freshRecords
	table       *rows.Table // of rows
	deadlines   *rows.Queue
	mayHaveMark bool // there may be a row in releases
	isDirect    bool // the task has called run, outside of a record
}

// resent says what has become of a waiting record.
type resent int

const (
	wasSent      resent = iota
	rowIsMissing        // so all records of the key go on waiting
	rowIsTooOld         // its TTL is over at the record's time; other records may find it
)

// The queues of the store.
const deadlines, releases = 0, 1

var errNoWaitRow = errors.New("the row is not that of a join whose records wait")

func newWaitList(
	t *engine.Context, n *graph.Node, store string, o WaitJoin,
	resend func(*engine.Rec, []byte, []byte, bool) (resent, error),
) (w *waitList, err error) {
	w = &waitList{WaitJoin: o, resend: resend, time: t.Clocks().Time(store, "/time"), mayHaveMark: true,
		fresh: freshRecords{byKey: make(map[string][]freshRecord), oldest: never}}
	if w.waitingRows, err = openWaitingRows(t, n, store); err != nil {
		return nil, err
	}
	w.table = t.Stores().Named(store).(*rows.Table)
	w.deadlines = rows.NewQueue(w.table, element.Index(nil, deadlines, 0))
	w.work = t.Clocks().AddItem(clocks.Item{Node: n, Time: w.time, Due: w.due, Run: w.run, Hold: w.first,
		Waiting: w.waiting, Last: w.lastDue})
	o.BeforeCommit(w.storeFresh)
	t.Stores().Edits().OnErased(w.deadlines.Reset)
	return w, nil
}

// oldest returns the earliest time since which a record may wait; never if none waits.
func (w *waitList) oldest() int64 { return min(w.deadlines.Bound, w.fresh.oldest) }

func (w *waitList) mayHaveRecords() bool { return w.oldest() != never }

func (w *waitList) mayBeDue() bool { return w.oldest() < w.time.Now()-w.Wait }

// observe moves stream time to a record or an update, and does what is due then.
func (w *waitList) observe(r *engine.Rec) {
	w.work.Finish()
	if w.time.Observe(r.Time); w.mayBeDue() {
		w.expire(r)
	}
}

// pause reports whether the step ends. If the rest of a record may change rows, it cannot end
// within one.
func (w *waitList) pause() bool { return (w.isDirect || !w.RowsComeEarly) && w.work.Yield() }

// first is oldest, after a look into the store.
func (w *waitList) first() int64 {
	stored, _ := w.deadlines.First()
	return min(stored, w.fresh.oldest)
}

func (w *waitList) due() int64 { return span.Add(span.Add(w.first(), w.Wait), 1) }

// waiting names the stored records by key and time. Since when they wait depends on timing.
func (w *waitList) waiting(yield func([]byte) bool) {
	for name, value := range w.rows.Range("\x00", string(element.End())) {
		key, _ := w.cut([]byte(name))
		if !yield(binary.BigEndian.AppendUint64(key, uint64(w.parse(name, value).Time))) {
			return
		}
	}
}

func (w *waitList) cut(name []byte) (key, rest []byte) {
	key, rest, ok := element.Cut(name)
	if !ok {
		w.must(name, errNoWaitRow)
	}
	return key, rest
}

func (w *waitList) run(r *engine.Rec) {
	defer func(was bool) { w.isDirect = was }(w.isDirect)
	if w.isDirect = true; w.mayBeDue() {
		w.expire(r)
	}
	if !w.mayHaveMark || w.work.HasYielded() {
		return
	}
	w.mayHaveMark = false
	for name, from := range w.rows.Prefix(element.Index(nil, releases, 0)[:1]) {
		key, _ := w.cut([]byte(name))
		w.rows.Delete(name)
		w.releaseFrom(r, key, w.number(key, from))
	}
}

// expire sends or drops the records whose time is over.
func (w *waitList) expire(r *engine.Rec) {
	if w.task.Current().SetNode(w.node); w.fresh.oldest < w.time.Now()-w.Wait {
		w.storeFresh()
	}
	for {
		since, index := w.deadlines.First()
		if since >= w.time.Now()-w.Wait || w.pause() {
			return
		}
		key, rest := w.cut(bytes.Clone(index))
		number := w.number(key, rest)
		name := waitName(key, number)
		// Under at-least-once, a crash may have left only some rows of a commit.
		if value, ok := w.rows.Get(name); ok && w.parse(name, value).Since == since {
			w.sendStored(r, key, name, value, true)
		} else {
			w.deleteDeadline(since, name)
		}
		if number+1 >= w.next(key) {
			w.renumber(key, number)
		}
	}
}

func (w *waitList) deleteDeadline(since int64, name string) {
	w.deadlines.Set(append(element.Index(nil, deadlines, since), name...), nil, w.table.Env().Now())
}

// release sends the records of a key whose row has come.
func (w *waitList) release(r *engine.Rec, key []byte) {
	if w.deadlines.Bound == never || w.next(key) == 0 || w.releaseFrom(r, key, 0) {
		w.releaseFresh(r, key)
	}
}

// releaseFrom sends stored records, and reports whether it has come to the last one. It passes over
// those for which the row is too old.
func (w *waitList) releaseFrom(r *engine.Rec, key []byte, from uint64) bool {
	mayHaveLeft := from > 0
	for name, value := range w.rows.Range(waitName(key, from), waitName(key, math.MaxUint64)) {
		if w.pausesAt(r, key, name[len(name)-8:]) {
			return false
		}
		switch w.sendStored(r, key, name, value, false) {
		case rowIsMissing:
			return false
		case rowIsTooOld:
			mayHaveLeft = true
		}
	}
	if mayHaveLeft {
		w.renumber(key, math.MaxUint64)
	} else {
		w.rows.Delete(string(element.Header(nil, key)))
	}
	return true
}

// pausesAt reports whether the step ends in the middle of a release, and notes where that goes on.
func (w *waitList) pausesAt(r *engine.Rec, key []byte, number string) bool {
	if !w.work.HasYielded() && !w.pause() {
		return false
	}
	w.storeFresh()
	w.put(element.Prefix(element.Index(nil, releases, 0), key), []byte(number), r.Time)
	w.mayHaveMark = true
	return true
}

// send passes a record on, unless it has time left and still finds no row.
func (w *waitList) send(r *engine.Rec, key []byte, row *buffer.Value, isOver bool) resent {
	saved := r.Keep(row.Time, row.Headers)
	is, err := w.resend(r, key, row.New, isOver)
	*r = saved
	w.task.Current().SetNode(w.node)
	w.must(key, err)
	return is
}

func (w *waitList) sendStored(r *engine.Rec, key []byte, name string, value []byte, isOver bool) resent {
	row := w.parse(name, value)
	is := w.send(r, key, &row, isOver)
	if is == wasSent {
		w.rows.Delete(name)
		w.deleteDeadline(row.Since, name)
	}
	return is
}

// next returns the number for the next record of a key; 0 if none waits.
func (w *waitList) next(key []byte) uint64 {
	if b, ok := w.rows.Get(string(element.Header(nil, key))); ok {
		return w.number(key, b)
	}
	return 0
}

// renumber sets the header of a key whose last record has left.
func (w *waitList) renumber(key []byte, last uint64) {
	header := string(element.Header(nil, key))
	for name := range w.rows.RangeBackward(waitName(key, 0), waitName(key, last)) {
		w.rows.Put(header, binary.BigEndian.AppendUint64(nil, w.number(key, []byte(name[len(name)-8:]))+1))
		return
	}
	w.rows.Delete(header)
}

func waitName(key []byte, number uint64) string {
	return string(binary.BigEndian.AppendUint64(element.Prefix(make([]byte, 0, len(key)+10), key), number))
}

func (w *waitList) number(key, b []byte) uint64 {
	if len(b) != 8 {
		w.must(key, errNoWaitRow)
	}
	return binary.BigEndian.Uint64(b)
}

func (w *waitList) parse(name string, value []byte) buffer.Value {
	row, err := buffer.ParseValue(value)
	w.must([]byte(name), err)
	return row
}
