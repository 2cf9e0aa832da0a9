package store

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/collection"
	"github.com/kolkstreams/kolk/serde"
)

// TimersHandle declares a store of timers. Many goroutines may use it. The zero value names no
// store, and Build rejects it.
type TimersHandle[K comparable] struct{ base }

// NewTimers declares a store of timers by key. Pass it to Stream.Process like any store, and open
// it in Init with Context.Timers of package processor. It needs no bound, because a timer is
// deleted when it fires. Name and keys are as for NewKeyValue.
//
// A timer takes two rows of the store, and postponing it writes one. Only the timers that are due
// next need memory.
//
// With topology.NewUnordered, a record of a backlog downstream of a repartition topic can cancel a
// timer that was due before it. Timers of the wall clock depend on the moment of processing, so
// they give other results when you reprocess the input.
func NewTimers[K comparable](name string, key serde.Serde[K], opts ...Option) TimersHandle[K] {
	d, names := &state.Decl{Name: name, Kind: collection.TimersKind}, codecOf(serde.String())
	declare(d, codecOf(key), codecOf[time.Time](dueSerde{}), &Bound{finite: true, keys: 1}, opts, openTimers[K],
		readElements[K, string, time.Time](names))
	declareElements(d, names)
	d.Expected = 0
	return TimersHandle[K]{base{hook: state.HookOf(d)}}
}

func (h TimersHandle[K]) reads() ElementReader[K, string, time.Time] { return nil }

func (h TimersHandle[K]) readNone(v state.View) any {
	return readElements[K, string, time.Time](nil)(unnamed(v))
}

// Timers is a store of timers as a processor sees it. A key may have many timers, which their names
// tell apart. The empty name is as good as any other. The rules of KeyValue for failures hold here
// too.
type Timers[K comparable] struct {
	rows  *collection.Timers
	names names[K]
}

func openTimers[K comparable](d *state.Decl, env state.Env, key, _ *codec) state.Live {
	t := &Timers[K]{rows: collection.NewTimers(d, env)}
	t.names.keys = keys[K]{serde: key.serde.(serde.Serde[K]), m: &t.rows.Memory}
	t.rows.Fronts = state.Fronts{Processor: t, Operator: t.names.keys.decode}
	return t.rows
}

// Set sets a timer to a time, in whole milliseconds. It replaces the timer of the same key and
// name. If the time has passed, the timer fires after the present call of the processor.
//
// The record fails if the time is before 1970, or if the function of a timer sets this timer to a
// time that is not later.
func (t *Timers[K]) Set(key K, name string, at time.Time) {
	t.rows.Put(t.names.of(key, []byte(name)), at.UnixMilli())
}

// Get returns when a timer is due, and whether there is one. A timer is gone when its function is
// called.
func (t *Timers[K]) Get(key K, name string) (time.Time, bool) {
	row := t.names.of(key, []byte(name))
	t.rows.NoteTimer(row, state.Reads)
	at, _, ok := t.rows.When(row)
	if !ok {
		return time.Time{}, false
	}
	return time.UnixMilli(at).UTC(), true
}

// Cancel deletes a timer, and reports whether there was one.
func (t *Timers[K]) Cancel(key K, name string) bool {
	return t.rows.Delete(t.names.of(key, []byte(name)))
}

// dueSerde reads the value of a timer for queries and verbs.
type dueSerde struct{}

// lastTime is the last millisecond that JSON can show.
const lastTime = 253_402_300_799_999

// String returns the name of the layout.
func (dueSerde) String() string { return "due" }

// Encode implements serde.Serde.
func (dueSerde) Encode(dst []byte, at time.Time) ([]byte, error) {
	ms := uint64(at.UnixMilli())
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, ms), ms), nil
}

// Decode implements serde.Serde.
func (dueSerde) Decode(src []byte) (time.Time, error) {
	if len(src) != 16 {
		return time.Time{}, fmt.Errorf("a timer has 16 bytes, not %d", len(src))
	}
	return time.UnixMilli(min(int64(binary.BigEndian.Uint64(src)), lastTime)).UTC(), nil
}
