//go:build scenarios

package catalog

import "time"

// liveEpoch is a minute after the clock of testing/synctest begins.
const liveEpoch = 946_684_860_000

// LiveStart is the time of the wall clock at which the first burst of a live case is written.
var LiveStart = time.UnixMilli(liveEpoch)

// IsLive reports whether event times are just behind the wall clock. Each burst must then be
// written at its moment, or all of them before the application starts.
func (c *Case) IsLive() bool { return c.isLive }

// writeLive draws the bursts of producers that send all the time, each with a delay of its own. No
// grace covers the differences.
func (w *writer) writeLive() {
	var delays [mostPartitions]int64
	for p := range delays {
		delays[p] = oneOf[int64](w.Rand, 0, grid, 6*grid)
	}
	most := mostRecords
	if w.JoinsPairs() {
		most = mostPaired
	}
	now, pause := int64(liveEpoch), int64(0)
	for len(w.Bursts) < 16 && len(w.written) < most {
		b := Burst{Pause: ms(pause)}
		w.eachPartition(func(n *node, p int) {
			w.put(&b, n, p, w.keyIn(n, p), now-delays[p])
			if w.IntN(4) == 0 {
				w.put(&b, n, p, w.keyIn(n, p), now-delays[p]-n.lagIn)
			}
		})
		w.Bursts = append(w.Bursts, b)
		pause = oneOf[int64](w.Rand, 2*grid, 3*grid)
		now += pause
	}
	w.end = now + 2*w.slack
}
