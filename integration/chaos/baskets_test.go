package chaos

import (
	"strings"
	"testing"
)

// Without faults the job must equal its batch.
func TestBasketsJob(t *testing.T) {
	b := newBench(t, "baskets")
	for range 5000 {
		b.send(b.job.Next())
	}
	b.send(b.job.Touch()...)
	b.driver.Restart()
	b.send(b.job.Touch()...)
	b.send(b.job.Last()...)
	got, want, kinds := b.rows(), b.job.Want(), make(map[string]int)
	for row, v := range want {
		if got[row] != v {
			t.Fatalf("%v is %v, want %v", row, got[row], v)
		}
		kind, _, _ := strings.Cut(row.Key, " ")
		kinds[kind]++
	}
	if len(got) != len(want) {
		t.Errorf("%d rows, and the batch has %d", len(got), len(want))
	}
	for kind, least := range map[string]int{"basket": 1000, "distinct": 500, "top": 500, "lowest": 50, "sum": 50,
		"windows": 8} {
		if kinds[kind] < least {
			t.Errorf("%d rows of the kind %s prove too little", kinds[kind], kind)
		}
	}
	for _, topic := range b.job.Internal() {
		if len(b.driver.Records(topic)) == 0 {
			t.Errorf("the job does not write %s", topic)
		}
	}
}
