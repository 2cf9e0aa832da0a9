//go:build scenarios

package catalog

import (
	"slices"
	"strings"
	"time"
)

// This file has the exception for commands that process all written input, such as a cut-over.
// They do not wait for the records that are on their way to Kafka.

// A Drain is the time in which such a command has taken the ends of the inputs.
type Drain struct {
	From time.Time
	To   time.Time // zero if the command, or a pause that it has left, may still be at work
}

// mayOvertake reports whether a record that reaches Kafka at a moment may have been on its way.
// Event time does not pass the wall clock, so what comes over maxIdle after the end is in time.
func (d Drain) mayOvertake(moment int64, maxIdle time.Duration) bool {
	isOver := !d.To.IsZero() && moment > d.To.Add(maxIdle).UnixMilli()
	return moment >= d.From.UnixMilli() && !isOver
}

// overtaken are the records that a drain has not waited for. Like old records, they may be late,
// but make no others late. The zero value has none.
type overtaken struct {
	times   map[int64]bool
	reaches map[*node]bool // their sources, and all nodes downstream
}

func (c *Case) findOvertaken(o Observed) overtaken {
	if !c.hasArrivals || len(o.Drains) == 0 {
		return overtaken{}
	}
	found, moments := overtaken{times: map[int64]bool{}, reaches: map[*node]bool{}}, c.moments()
	c.eachRecord(func(source *node, burst int, r Record) {
		mayOvertake := func(d Drain) bool { return d.mayOvertake(moments[burst], c.MaxIdle) }
		if burst > o.Backlog && slices.ContainsFunc(o.Drains, mayOvertake) {
			found.times[r.Time], found.reaches[source] = true, true
		}
	})
	for _, n := range c.nodes {
		found.reaches[n] = n.follows(func(m *node) bool { return found.reaches[m] })
	}
	return found
}

// dropsOvertaken reports whether a drop may be that of an overtaken record by the windows of an
// extra. Its time does not tell: the node before the extra may have changed it.
func (j *judge) dropsOvertaken(x Extra, d Drop) bool {
	return x.hasWindows() && strings.HasPrefix(d.Node, x.Name) && j.overtaken.reaches[j.nodeBefore(x)]
}
