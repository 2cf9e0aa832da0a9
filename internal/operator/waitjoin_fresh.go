package operator

import (
	"encoding/binary"
	"maps"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/operator/buffer"
	"github.com/kolkstreams/kolk/internal/state/element"
)

// freshRecords have begun to wait since the last commit, and are not in the store yet. If tasks
// upstream take turns, most records come just before their rows, and so cause no write.
type freshRecords struct {
	byKey  map[string][]freshRecord // they follow the stored records of their key
	bytes  int
	oldest int64 // none waits since earlier; never if there are none
}

type freshRecord struct {
	row  buffer.Value
	size int
}

const (
	freshBytes  = 2 << 20 // more are stored at once
	freshBase   = 200     // about the bytes of a record without key, value and headers
	firstNumber = "\x00\x00\x00\x00\x00\x00\x00\x00"
)

// add lets a record wait. With hasRow, it only waits for what a step has left.
func (w *waitList) add(r *engine.Rec, key, value []byte, hasRow bool) {
	f, x := &w.fresh, freshRecord{bufferedValue(w.task, r), freshBase + len(key) + cap(value)}
	x.row.New, x.row.Headers, x.row.Since = value, cloneHeaders(r.Headers), max(r.Time, w.time.Now())
	for _, h := range r.Headers {
		x.size += len(h.Key) + len(h.Value)
	}
	f.byKey[string(key)] = append(f.byKey[string(key)], x)
	if f.bytes, f.oldest = f.bytes+x.size, min(f.oldest, x.row.Since); f.bytes > freshBytes {
		w.storeFresh()
	}
	if hasRow {
		w.release(r, key)
	}
}

// releaseFresh sends the fresh records of a key, after the stored ones.
func (w *waitList) releaseFresh(r *engine.Rec, key []byte) {
	f := &w.fresh
	var left []freshRecord
	for list := f.byKey[string(key)]; len(list) > 0; list = list[1:] {
		if w.work.HasYielded() || w.pause() {
			f.byKey[string(key)] = append(left, list...)
			w.pausesAt(r, key, firstNumber)
			return
		}
		switch w.send(r, key, &list[0].row, false) {
		case wasSent:
			f.bytes -= list[0].size
		case rowIsTooOld:
			left = append(left, list[0])
		case rowIsMissing:
			if f.byKey[string(key)] = list; left != nil {
				f.byKey[string(key)] = append(left, list...)
			}
			return
		}
	}
	if left != nil {
		f.byKey[string(key)] = left
		return
	}
	if delete(f.byKey, string(key)); len(f.byKey) == 0 {
		f.oldest = never
	}
}

// storeFresh moves all fresh records to the store.
func (w *waitList) storeFresh() {
	f := &w.fresh
	if len(f.byKey) == 0 {
		return
	}
	w.task.Current().SetNode(w.node)
	for _, text := range slices.Sorted(maps.Keys(f.byKey)) {
		key := []byte(text)
		number, at := w.next(key), int64(0)
		for _, x := range f.byKey[text] {
			name := waitName(key, number)
			w.deadlines.Set(append(element.Index(nil, deadlines, x.row.Since), name...), []byte{0}, x.row.Time)
			w.put([]byte(name), x.row.Append(nil), x.row.Time)
			number, at = number+1, x.row.Time
		}
		w.put(element.Header(nil, key), binary.BigEndian.AppendUint64(nil, number), at)
	}
	clear(f.byKey)
	f.bytes, f.oldest = 0, never
}
