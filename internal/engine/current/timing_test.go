package current

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// work lets a node work for a time. It returns how much of that is not the cost of the clock.
func work(c *Record, n *graph.Node, d time.Duration) time.Duration {
	c.SetNode(n)
	<-time.After(d)
	return d - clockCost
}

func TestOneRecordIn61CountsForAll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, source, count := newRecord(nil), new(graph.Node), new(graph.Node)
		var timed []int
		for i := 1; i <= 200; i++ {
			c.BeginSample()
			if c.IsTimed() {
				timed = append(timed, i)
			}
			work(c, source, time.Second)
			work(c, count, 2*time.Second)
			c.EndSample()
			<-time.After(time.Hour) // the task waits for the next record
		}
		equal(t, "measured records", timed, []int{61, 122, 183})
		equal(t, "source", c.Busy(source), 183*(time.Second-clockCost))
		equal(t, "count", c.Busy(count), 183*(2*time.Second-clockCost))
	})
}

func TestRareWorkWithinASampleCountsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, n := newRecord(nil), new(graph.Node)
		equal(t, "before any work", c.Busy(n), 0)
		equal(t, "the first weight", c.SetWeight(61), 0)
		want := 61 * work(c, n, time.Second)
		before := c.SetWeight(1)
		want += work(c, n, time.Minute)
		equal(t, "the weight of rare work", c.SetWeight(before), 1)
		want += 61 * work(c, n, time.Second)
		equal(t, "the same weight again", c.SetWeight(61), 61)
		c.SetWeight(0)
		work(c, n, time.Hour)
		c.SetWeight(1)
		c.SetWeight(0)
		equal(t, "busy", c.Busy(n), want)
	})
}

func TestLongWorkIsAddedUpInBoundedMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, slow, instant := newRecord(nil), new(graph.Node), new(graph.Node)
		var want time.Duration
		c.SetWeight(1)
		for range 3 * piecesAtOnce {
			want += work(c, slow, time.Second)
			c.SetNode(instant)
			work(c, nil, time.Second)
		}
		equal(t, "room for pieces", cap(c.timing.pieces), piecesAtOnce)
		c.SetWeight(0)
		equal(t, "slow", c.Busy(slow), want)
		equal(t, "faster than the clock", c.Busy(instant), 0)
		equal(t, "outside of nodes", c.Busy(nil), 0)
	})
}

func TestWeightsOfItemsAddUpToTheirNumber(t *testing.T) {
	var sum time.Duration
	for n := 1; n <= 400; n++ {
		sum += ItemWeight(n)
		want := n
		if n > 61 {
			want -= n % 61
		}
		if int(sum) != want {
			t.Fatalf("%d items count as %d, want %d", n, sum, want)
		}
	}
}
