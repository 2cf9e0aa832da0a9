//go:build scenarios

package catalog

import (
	"math/rand/v2"
	"slices"
)

// A Stop is where a pause stops an input partition: after so many of the records that OnWire has
// for it.
type Stop struct {
	Topic     string
	Partition int32
	Records   int
}

// SharesClocks reports whether two sources reach an operator with a clock within their task. There,
// one that a pause has not stopped could make the records of the other late.
func (c *Case) SharesClocks() bool {
	return slices.ContainsFunc(c.nodes, func(n *node) bool {
		sources := n.sources()
		hasSeveral := slices.ContainsFunc(sources, func(m *node) bool { return m != sources[0] })
		return n.has(hasClock) && !n.has(looksUp) && !n.isRemote && hasSeveral
	})
}

// DrawStops returns a stop for each input partition, within the bursts from first to last. Those of
// a consistent cut have a beginning of the log before them, so they change no result.
func (c *Case) DrawStops(r *rand.Rand, backlog, first, last int, isConsistent bool) (all []Stop) {
	log := c.merged(backlog)
	if isConsistent {
		log = drawPrefix(r, log, first, last)
	}
	c.eachPartition(func(n *node, p int) {
		if n.out == aGlobal { // it goes on in a pause
			return
		}
		var earlier, count int
		for _, x := range log {
			if x.source != n || int(x.Partition) != p || x.burst > last {
				continue
			}
			if count++; x.burst < first {
				earlier++
			}
		}
		if !isConsistent {
			count = earlier + oneOf(r, 0, r.IntN(count-earlier+1))
		}
		all = append(all, Stop{n.input(), int32(p), c.countOnWire(n, p, count)})
	})
	return all
}

// drawPrefix returns a beginning of the log that has no record of a burst after last, and parts no
// records of one place. If it can, it ends at a record of the burst first or a later one.
func drawPrefix(r *rand.Rand, log []logged, first, last int) []logged {
	end := slices.IndexFunc(log, func(x logged) bool { return x.burst > last })
	if end < 0 {
		end = len(log)
	}
	from := max(0, slices.IndexFunc(log[:end], func(x logged) bool { return x.burst >= first }))
	end = from + r.IntN(end-from+1)
	for end > 0 && end < len(log) && log[end-1].place == log[end].place {
		end--
	}
	return log[:end]
}

// countOnWire returns how many records a producer writes for the first ones of a partition.
func (c *Case) countOnWire(source *node, p, records int) (count int) {
	topic := source.input()
	c.eachOnWire(func(_ int, forms []Record) {
		if forms[0].Topic == topic && int(forms[0].Partition) == p && records > 0 {
			records--
			count += len(forms)
		}
	})
	return count
}
