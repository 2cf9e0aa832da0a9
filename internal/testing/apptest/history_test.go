//go:build scenarios

package apptest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/kolkstreams/kolk/internal/testing/tier"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// counter is what a reader may see of a key: each record adds one.
var counter = porcupine.Model{
	Partition: func(history []porcupine.Operation) (parts [][]porcupine.Operation) {
		byKey := make(map[string][]porcupine.Operation)
		for _, op := range history {
			key := op.Input.(step).key
			byKey[key] = append(byKey[key], op)
		}
		for _, part := range byKey {
			parts = append(parts, part)
		}
		return parts
	},
	Init: func() any { return int64(0) },
	Step: func(state, input, output any) (bool, any) {
		if input.(step).isWrite {
			return true, state.(int64) + 1
		}
		return output.(int64) == state.(int64), state
	},
}

// step is a record that was sent, or a read.
type step struct {
	key     string
	isWrite bool
}

// readings is the history of an application with several instances.
type readings struct {
	w       *World
	counts  store.KeyValueHandle[string, int64]
	mu      sync.Mutex
	began   time.Time
	ops     []porcupine.Operation
	unknown []int // writes that may not be committed yet, as indexes of ops
	slots   [3]*Instance
	cut     []*Instance // instances without a network that do not know yet that they were evicted
	reads   int

	standbys int
}

func (h *readings) now() int64 { return int64(time.Since(h.began)) }

// write sends records until the context ends.
func (h *readings) write(ctx context.Context, random *rand.Rand) {
	for ctx.Err() == nil {
		op := porcupine.Operation{Input: step{kindKeys[random.IntN(4)], true}, Call: h.now(), ClientId: 9}
		h.w.Send("words", op.Input.(step).key+"=x")
		h.mu.Lock()
		h.unknown = append(h.unknown, len(h.ops))
		h.ops = append(h.ops, op)
		h.mu.Unlock()
		<-time.After(time.Duration(100+random.IntN(200)) * time.Millisecond)
	}
}

// settle waits until all writes are committed, and says so in the history.
func (h *readings) settle() {
	h.mu.Lock()
	known := h.unknown
	h.unknown = nil
	h.mu.Unlock()
	h.w.Settled("app", "words")
	h.w.Wait(time.Second)
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, i := range known {
		h.ops[i].Return = h.now()
	}
}

// read reads through one of the instances until the context ends. What it reads of a key never goes
// back as long as the instance is the same.
func (h *readings) read(ctx context.Context, slot int, random *rand.Rand) {
	last := make(map[string]int64)
	for ctx.Err() == nil {
		<-time.After(time.Duration(20+random.IntN(100)) * time.Millisecond)
		h.mu.Lock()
		r := h.slots[slot]
		h.mu.Unlock()
		if r == nil {
			continue
		}
		key := kindKeys[random.IntN(4)]
		op := porcupine.Operation{Input: step{key: key}, Call: h.now(), ClientId: slot}
		limited, cancel := context.WithTimeout(ctx, 2*time.Second)
		n, _, err := r.App.Store(h.counts).Get(limited, key)
		cancel()
		if err != nil {
			continue // it is restored, has moved, or its instance is dead
		}
		path := fmt.Sprintf("%p %s", r, key)
		if n < last[path] {
			h.w.T.Errorf("%s was %d through instance %d, and is %d later", key, last[path], slot, n)
		}
		last[path] = n
		op.Output, op.Return = n, h.now()
		h.mu.Lock()
		h.reads++
		if !slices.Contains(h.cut, r) {
			h.ops = append(h.ops, op)
		}
		h.mu.Unlock()
	}
}

// disturb starts, stops or kills an instance.
func (h *readings) disturb(slot int, random *rand.Rand) {
	h.mu.Lock()
	r := h.slots[slot]
	h.mu.Unlock()
	if r == nil {
		b := topology.NewUnordered()
		table := b.Stream(words).GroupByKey().Count("counts", store.FiniteKeys(1000))
		table.To(totals)
		c := h.w.Config("app")
		c.SessionTimeout, c.TransactionTimeout, c.CloseTimeout = 6*time.Second, 5*time.Second, 10*time.Second
		c.Standbys = h.standbys
		counts := table.Store()
		r = h.w.Reached(b, c, 8001+slot)
		h.mu.Lock()
		h.counts, h.slots[slot] = counts, r
		h.mu.Unlock()
		return
	}
	if random.IntN(2) == 0 {
		h.mu.Lock()
		h.cut = append(h.cut, r)
		h.mu.Unlock()
		r.Cable.Unplug()
		h.w.Wait(time.Duration(random.IntN(15)) * time.Second)
	}
	_ = r.Stop() // one without a network may say that it could not commit
	h.mu.Lock()
	h.slots[slot] = nil // only now, so that it is read while it drains
	h.mu.Unlock()
}

// Three instances are started, drained and killed, with up to two standbys, while others write, and
// read through all of them.
// The reads of each key are linearizable: a count is never older than any that was read before. One
// exception is documented: an instance that was evicted, and does not know it yet, answers from its
// last commit. Its own reads do not go back either.
func TestReadsAreLinearizable(t *testing.T) {
	t.Parallel()
	for seed := range uint64(4) {
		if !tier.IsLong() && seed%2 == 1 {
			continue
		}
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			Run(t, map[string]int32{"words": 4, "totals": 1}, func(w *World) {
				random := rand.New(rand.NewPCG(seed, 1))
				h := &readings{w: w, began: time.Now(), standbys: max(0, int(seed)-1)}
				h.disturb(0, random)
				h.slots[0].Ready()
				h.disturb(1, random)
				ctx, cancel := context.WithCancel(context.Background())
				var all sync.WaitGroup
				all.Go(func() { h.write(ctx, rand.New(rand.NewPCG(seed, 2))) })
				for slot := range h.slots {
					all.Go(func() { h.read(ctx, slot, rand.New(rand.NewPCG(seed, uint64(10+slot)))) })
				}
				for range 8 {
					w.Wait(5 * time.Second)
					h.disturb(random.IntN(len(h.slots)), random)
					if h.slots == [3]*Instance{} {
						h.disturb(0, random)
					}
					h.settle()
				}
				cancel()
				all.Wait()
				h.settle()
				if h.reads < 100 {
					t.Errorf("only %d reads", h.reads)
				}
				if res := porcupine.CheckOperationsTimeout(counter, h.ops, 0); res != porcupine.Ok {
					t.Errorf("the history of %d operations is %s", len(h.ops), res)
				}
			})
		})
	}
}
