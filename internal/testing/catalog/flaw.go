//go:build scenarios

package catalog

import (
	"encoding/binary"
	"slices"
	"strings"
)

// Flaw is a fault that is planted in a build: half of the values for one output topic are changed,
// or dropped.
type Flaw struct {
	Topic string
	Drops bool // only in the topic of a stream
}

func isFlawed(v int64) bool { return hash("flaw", uint64(v))%2 == 0 }

func (f Flaw) change(topic string, v int64) int64 {
	if topic == f.Topic && !f.Drops && isFlawed(v) {
		return v ^ 1<<31
	}
	return v
}

// mayShowRows reports whether the verbs may take the records of a node for the rows of a table.
// They do behind a map or a look-up too.
func (n *node) mayShowRows() bool {
	passesAll := len(n.parents) > 0 && !n.has(rekeys|rereads) && !strings.Contains(n.name, "Stream.Filter")
	return n.has(showsRows) || passesAll && n.parents[0].mayShowRows()
}

// Flaws returns those that would have changed the results of a right build.
func (c *Case) Flaws(outputs []Record) (all []Flaw) {
	for _, n := range c.nodes {
		values := map[string][]byte{}
		for i, r := range outputs {
			if r.Topic != n.output() {
				continue
			}
			if n.out.isTable() || n.mayShowRows() {
				values[string(r.Key)] = r.Value
			} else {
				values[string(binary.AppendUvarint(nil, uint64(i)))] = r.Value
			}
		}
		for _, v := range values {
			if len(v) == 8 && isFlawed(int64(binary.BigEndian.Uint64(v))) {
				all = append(all, Flaw{Topic: n.output(), Drops: n.out == aStream && n.chance("flaw", 2)})
				break
			}
		}
	}
	return all
}

// DependsOnOrder reports whether another order of reading, or other moments of commits, could have
// given other results or other state. It goes by the models alone.
func (c *Case) DependsOnOrder(o Observed) bool {
	j := c.newJudge(o)
	return c.Grows() || slices.ContainsFunc(c.nodes, j.dependsOnOrder)
}

// dependsOnOrder judges one node. Those upstream must have been judged.
func (j *judge) dependsOnOrder(n *node) bool {
	_ = j.judgeNode(n) // Check has the verdict
	e := j.facts[n.index].expected[whole]
	isRacy := n.isRacy()
	isTimed := isRacy || slices.ContainsFunc(n.upstream(), func(m *node) bool {
		return m.has(delays) && m.name != "Stream.LookUpAsync" || j.WasCutOver && j.mayFlush(m)
	})
	takesUpdates := len(n.parents) > 0 && (n.out == aStream || n.out == aWindowStream) && !n.has(closes) &&
		!slices.Contains([]kind{aStream, aWindowStream, aSplit}, n.parents[0].out)
	switch {
	case n.uses("wall timers"):
		return true
	case j.excepts(n) && (n.has(hasClock|looksUp) || n.ttl > 0), isTimed && takesUpdates, isRacy && e.usesOrder:
		return true
	case n.out.isTable():
		return e.anyRows && isTimed || !areCertain(e.rows)
	}
	return n.out.isWritable() && !takesUpdates && (e.anyEvents || !areCertain(e.events))
}
