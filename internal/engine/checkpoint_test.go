//go:build scenarios

package engine_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/state"
)

// disk records the calls of its methods.
type disk struct {
	state.Backend
	calls []string
	err   error
}

func (d *disk) Apply(batches []state.Batch, data []byte) error {
	rows := 0
	for _, b := range batches {
		rows += len(b.Rows)
	}
	d.calls = append(d.calls, fmt.Sprintf("apply %d rows, %q", rows, data))
	return d.err
}

func (d *disk) Switch() { d.calls = append(d.calls, "switch") }

func TestCheckpoint(t *testing.T) {
	for _, inMemory := range []bool{false, true} {
		back, memory := &disk{}, &disk{}
		w := newWorld(t, 1, func(w *world) {
			w.process = summing
			w.env.Disk, w.env.Memory = back, memory
		})
		w.Sub.Stores[0].InMemory = inMemory
		w.add(0, 0, "a=1@5", "b=2@9")
		w.run()
		w.commit()
		c, err := w.Freeze([]byte("to 2"))
		if err != nil || c.Empty() {
			t.Fatalf("freeze: %v, empty %v", err, c.Empty())
		}
		w.add(0, 2, "a=3@7")
		w.run() // while the checkpoint is written
		if err := c.Apply(); err != nil {
			t.Fatal(err)
		}
		if err := w.Applied(c); err != nil {
			t.Fatal(err)
		}
		want, wantMemory := []string{`apply 2 rows, "to 2"`, "switch"}, []string(nil)
		if inMemory {
			want, wantMemory = []string{`apply 0 rows, "to 2"`, "switch"}, []string{`apply 2 rows, ""`, "switch"}
		}
		equal(t, "disk", back.calls, want)
		equal(t, "memory", memory.calls, wantMemory)
		if w.store.applied["a"] != "1" || w.store.get("a") != "13" {
			t.Errorf("applied %v, now %q", w.store.applied, w.store.get("a"))
		}
	}
}

func TestCheckpointThatFails(t *testing.T) {
	w := newWorld(t, 1, func(w *world) { w.env.Disk = &disk{err: errBad} })
	c, err := w.Freeze(nil)
	if err != nil || !c.Empty() {
		t.Fatalf("freeze: %v", err)
	}
	if err := c.Apply(); !errors.Is(err, errBad) || !strings.Contains(err.Error(), "task 2_3: checkpoint") {
		t.Errorf("error %v", err)
	}
}
