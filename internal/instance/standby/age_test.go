//go:build scenarios

package standby

import (
	"testing"
	"time"
)

func TestStoresAreAsOldAsTheLastMarkThatAllHaveReached(t *testing.T) {
	var a ages
	for i, round := range []struct {
		ends, next []int64
		want       time.Duration
	}{
		{[]int64{5, 0}, []int64{3, 0}, 0}, // nothing is known
		{[]int64{8, 0}, []int64{6, 0}, 1}, // a transaction is open in every round
		{[]int64{11, 1}, []int64{9, 0}, 2},
		{[]int64{12, 2}, []int64{12, 0}, 2}, // one stays open
		{[]int64{12, 4}, []int64{12, 2}, 3},
		{[]int64{12, 5}, []int64{12, 5}, 6},
		{[]int64{13, 5}, []int64{12, 5}, 6},
	} {
		a.advance(mark{time.Time{}.Add(time.Duration(i + 1)), round.ends}, round.next)
		if got := a.completeAt.Sub(time.Time{}); got != round.want {
			t.Errorf("after round %d, the stores are complete as of round %d, want %d", i+1, got, round.want)
		}
	}
}
