package history

import (
	"maps"
	"strings"
	"testing"
	"time"
)

// Each of these differences must be found: a missing result, another sum, a result that came twice,
// and a window without orders.
func TestCompare(t *testing.T) {
	batch := revenue{"a": {3, 30}, "b": {2, 20}, "c": {1, 10}}
	for name, c := range map[string]struct {
		final revenue
		want  Result
	}{
		"equal":   {maps.Clone(batch), Result{Orders: 6, Counted: 6, Windows: 3}},
		"missing": {revenue{"a": {3, 30}, "b": {2, 20}}, Result{Orders: 6, Counted: 5, Late: 1, Windows: 3, Different: 1}},
		"late": {revenue{"a": {1, 10}, "b": {2, 20}, "c": {1, 10}}, Result{Orders: 6, Counted: 4, Late: 2, Windows: 3,
			Different: 1}},
		"other sum": {revenue{"a": {3, 31}, "b": {2, 20}, "c": {1, 10}}, Result{Orders: 6, Counted: 6, Windows: 3,
			Different: 1}},
		"twice": {revenue{"a": {6, 60}, "b": {2, 20}, "c": {1, 10}}, Result{Orders: 6, Counted: 9, Windows: 3,
			Different: 1}},
		"made up": {revenue{"a": {3, 30}, "b": {2, 20}, "c": {1, 10}, "d": {0, 0}}, Result{Orders: 6, Counted: 6, Windows: 3,
			Different: 1}},
	} {
		var got Result
		if got.compare(batch, c.final); got != c.want || got.Exact() != (name == "equal") {
			t.Errorf("%s: %+v, exact %v; want %+v", name, got, got.Exact(), c.want)
		}
	}
}

// No order of a history is late in its own partition, and each counts in the batch.
func TestNoOrderIsLateInItsPartition(t *testing.T) {
	start := time.UnixMilli(0)
	for _, c := range append([]Case{TwoHours}, Cases...) {
		h := history{Case: c, start: start, step: time.Second}
		n, latest, sum := int64(0), map[int32]time.Time{}, revenue{}
		for _, later := range []bool{false, true} {
			for o := range h.orders(later) {
				n++
				if end := o.Timestamp.Truncate(window).Add(window); !latest[o.Partition].Before(end.Add(time.Minute)) {
					t.Fatalf("%s: partition %d has an order at %v after one at %v", c.Name, o.Partition, o.Timestamp,
						latest[o.Partition])
				}
				if o.Timestamp.After(latest[o.Partition]) {
					latest[o.Partition] = o.Timestamp
				}
			}
			sum.add(h.orders(later))
		}
		var r Result
		if r.compare(sum, sum); r.Orders != n || n == 0 || !r.Exact() {
			t.Errorf("%s: %d orders, batch %+v", c.Name, n, r)
		}
	}
}

func TestPrint(t *testing.T) {
	var b strings.Builder
	if err := Print(&b, []Result{{Case: "two hours", Contender: "kolk", Orders: 5, Counted: 4, Late: 1, Windows: 3,
		Different: 1}}); err != nil {
		t.Fatal(err)
	}
	if want := "two hours       kolk       5        4     1        3          1\n"; !strings.HasSuffix(b.String(), want) {
		t.Errorf("got\n%s\nwant a last line\n%s", &b, want)
	}
}
