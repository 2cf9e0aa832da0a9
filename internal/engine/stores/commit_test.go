package stores

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/testing/tier"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/store/memstore"
)

// cell names a row of any store.
type cell struct {
	slot int
	key  string
}

// logged is a changelog record.
type logged struct {
	slot       int
	key, value []byte
	at         int64
}

// history runs four stores, of both kinds and on both backends, beside maps with the right rows.
type history struct {
	*world
	disk            *memstore.Disk
	rows, committed map[cell]string
	log, flushed    []logged
	frozen          *Checkpoint
}

// takeOver opens the stores as after a crash. Those on disk go on from their last checkpoint, whose
// data is the length of the log.
func (h *history) takeOver(t *testing.T) {
	w := configure(t, []*state.Decl{keyValue("a"), keyValue("b", store.InMemory()), windowed("c"),
		windowed("d", store.InMemory())})
	w.Disk = h.disk.Open()
	h.world, h.rows, h.flushed, h.frozen = w.start(), maps.Clone(h.committed), nil, nil
	from, _ := strconv.Atoi(string(w.Disk.Data())) // 0 without a checkpoint
	for i, r := range h.log {
		if i >= from || w.Sub.Stores[r.slot].InMemory {
			w.must(w.Restore(nil, r.slot, r.key, r.value, r.at))
		}
	}
}

// write deletes the row if value is empty.
func (h *history) write(c cell, value string) {
	h.rows[c] = value
	switch isTable := c.slot < 2; {
	case isTable && value == "":
		h.table(c.slot).Delete(c.key)
	case isTable:
		h.table(c.slot).Put(c.key, value)
	case value == "":
		h.windows(c.slot).Delete(c.key, time.UnixMilli(10))
	default:
		h.windows(c.slot).Put(c.key, time.UnixMilli(10), value)
	}
	maps.DeleteFunc(h.rows, func(_ cell, value string) bool { return value == "" })
}

func (h *history) read() map[cell]string {
	rows := make(map[cell]string)
	for slot := range 2 {
		for key, value := range h.table(slot).All() {
			rows[cell{slot, key}] = value
		}
		for key, value := range h.windows(slot+2).All(time.UnixMilli(0), time.UnixMilli(math.MaxInt32)) {
			rows[cell{slot + 2, key.Key}] = value
		}
	}
	return rows
}

func (h *history) send() {
	_, err := h.Flush(0, func(d *state.Decl, key, value []byte, at int64) error {
		h.flushed = append(h.flushed, logged{h.Slot(d.Name), bytes.Clone(key), bytes.Clone(value), at})
		return nil
	})
	h.must(err)
}

func TestStoresHaveTheRowsOfAMapThroughCommitsCheckpointsAndRestores(t *testing.T) {
	for seed := range tier.Seeds(uint64(40)) {
		rng := rand.New(rand.NewPCG(seed, 0))
		h := &history{disk: memstore.NewDisk(), committed: make(map[cell]string)}
		h.takeOver(t)
		for step := range 150 {
			c := cell{rng.IntN(4), strconv.Itoa(rng.IntN(4))}
			switch rng.IntN(16) {
			case 0:
				h.send()
			case 1, 2, 3:
				h.send()
				h.Committed()
				h.log, h.flushed, h.committed = append(h.log, h.flushed...), nil, maps.Clone(h.rows)
			case 4:
				h.Rollback()
				h.flushed, h.rows = nil, maps.Clone(h.committed)
			case 5, 6, 7:
				if h.frozen == nil {
					h.frozen = h.Freeze([]byte(strconv.Itoa(len(h.log))))
				} else {
					h.finish(h.frozen)
					h.frozen = nil
				}
			case 8:
				h.takeOver(t)
			case 9:
				h.write(c, "")
			default:
				h.write(c, strconv.Itoa(step))
			}
			when := fmt.Sprintf("seed %d, step %d", seed, step)
			equal(t, when, h.read(), h.rows)
			equal(t, when+", uncommitted", h.HasUncommitted(), len(h.flushed) > 0)
			if t.Failed() {
				return
			}
		}
	}
}

func TestEachStoreIsFlushedInItsRound(t *testing.T) {
	w := newWorld(t, keyValue("a"), keyValue("b"), keyValue("c"))
	w.Sub.Rounds, w.time = []int{2, 0, 0}, 7
	for slot := range 3 {
		w.table(slot).Put("k", "v")
	}
	for round, want := range [][]string{{"b: k=v at 7", "c: k=v at 7"}, nil, {"a: k=v at 7"}} {
		records, more := w.flush(round)
		equal(t, fmt.Sprint("round ", round), records, want)
		equal(t, fmt.Sprint("more after round ", round), more, round < 2)
	}
	w.Sub.Rounds = nil
	_, more := w.flush(0)
	equal(t, "more without rounds", more, false)
}

func TestAFailedFlushNamesTheStoreAndItsTopic(t *testing.T) {
	for source, topic := range map[string]string{"": "app-a-changelog", "users": "users"} {
		w := newWorld(t, keyValue("a"))
		w.Sub.Stores[0].Source = source
		w.table(0).Put("k", "v")
		_, err := w.Flush(0, func(*state.Decl, []byte, []byte, int64) error { return errPlanted })
		got, _ := errors.AsType[*current.RecordError](err)
		equal(t, "error", got, &current.RecordError{Stage: "produce", Task: "1_2", Node: "a", Topic: topic,
			Partition: 2, Offset: -1, Err: errPlanted})
	}
}

func TestOnlyValuesWithAVersionedLayoutHaveAHeader(t *testing.T) {
	equal(t, "a value", LogHeaders(&state.Decl{Format: 3}, []byte{}), []input.Header{{Key: "v", Value: []byte{3}}})
	equal(t, "a delete", LogHeaders(&state.Decl{Format: 3}, nil), nil)
	equal(t, "no versions", LogHeaders(new(state.Decl), []byte{1}), nil)
}

func TestUnwrittenBytesAreThoseOfAllStores(t *testing.T) {
	a := fakeStore{stats: state.Stats{Dirty: 1, Pending: 2, Held: 3}}
	b := fakeStore{stats: state.Stats{Dirty: 10, Pending: 20, Held: 30}}
	dirty, pending, held := newWorld(t, a.decl("a"), b.decl("b")).UnwrittenBytes()
	equal(t, "bytes", []int64{dirty, pending, held}, []int64{11, 22, 33})
}
