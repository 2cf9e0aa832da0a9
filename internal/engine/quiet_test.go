//go:build scenarios

package engine_test

import (
	"strings"
	"testing"
)

// Producers cannot write without a leader, so that time makes a source neither idle nor stalled.
func TestMaxIdleBeginsAnewWhenTheLeaderIsBack(t *testing.T) {
	r := newRig(t, "a > commit > hold > !out, b > hold", func(r *rig) { r.env.MaxIdle = 2000 })
	r.add(0, 100, 200)
	r.add(1, 110)
	r.ends[1] = -1
	r.pass(12_000)
	r.ends[1] = 1
	r.pass(1900)
	r.expect("within MaxIdle", "")
	r.pass(200)
	r.expect("after it", "!out 100, !out 110")
}

// The task learns of the other partitions from surveys. Its own gets one old record each second.
func TestSourceIsStalledOnlyWhileItGetsRecords(t *testing.T) {
	r := newRig(t, "b > @r; r > hold2 > !out; a > hold > @r", func(r *rig) { r.env.MaxIdle = 2000 })
	stall := func(seconds int) {
		for range seconds {
			r.add(0, 110)
			r.pass(1000)
		}
	}
	stall(1)
	r.pass(20_000)
	stall(1)
	r.upstream = 200
	stall(8)
	r.expect("9 seconds after a pause", "")
	stall(4)
	r.expect("once it is stalled", "@r 110"+strings.Repeat(", @r 110", 13))
}

func TestSourceIsNotStalledWhileItsTaskIsBehind(t *testing.T) {
	r := newRig(t, "b > @r; r > hold2 > !out; a > hold > @r", func(r *rig) { r.env.MaxIdle = 2000 })
	r.take(110)
	r.upstream, r.ends[0] = 200, 2 // the second record cannot be fetched
	r.pass(20_000)
	r.add(0, 110)
	r.pass(1900)
	r.expect("within MaxIdle", "")
	r.pass(11_000)
	r.expect("later", "@r 110, @r 110")
}
