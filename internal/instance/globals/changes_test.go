//go:build scenarios

package globals

import (
	"testing"

	"github.com/kolkstreams/kolk/internal/engine"
)

func TestRefillQueuesOnlyWhatTheHooksLack(t *testing.T) {
	var c changes
	record := func(offset int64) *engine.Record {
		return &engine.Record{Key: []byte{'0' + byte(offset)}, Offset: offset}
	}
	c.addIfNew(0, record(0)) // the first fill
	c.begin([]int64{1})
	c.add(0, record(1), 7)
	if due := c.take(6); len(due) > 0 {
		t.Errorf("before queries see the batch: %v", due)
	}
	for _, offset := range []int64{0, 1, 2, 0, 1, 2} { // a refill may take two passes
		c.addIfNew(0, record(offset))
	}
	if due := c.take(7); len(due) != 2 || string(due[0].key)+string(due[1].key) != "12" {
		t.Errorf("got %v, want the records 1 and 2", due)
	}
}
