//go:build scenarios

package catalog

import (
	"encoding/binary"
	"fmt"
	"strings"
)

// String tells the topology and the input. A record reads key=sum#marks@seconds.
func (c *Case) String() string {
	var s strings.Builder
	fmt.Fprintf(&s, "%d partitions, MaxIdle %v, CloseIdle %v", c.partitions, c.MaxIdle, c.CloseIdle)
	if c.IsStrict {
		fmt.Fprintf(&s, ", NewStrict(%v)", c.MaxDelay)
	}
	if c.isWatched {
		s.WriteString(", alerts are judged")
	}
	if c.isLive {
		s.WriteString(", near the wall clock")
	}
	if c.hasArrivals {
		s.WriteString(", bursts are moments of arrival")
	}
	if c.old != nil {
		s.WriteString(", some records are older than the graces allow")
	}
	for _, n := range c.nodes {
		fmt.Fprintf(&s, "\n  %v", n)
	}
	for i, b := range c.Bursts {
		fmt.Fprintf(&s, "\nburst %d, after %v", i, b.Pause)
		for j, r := range b.Records {
			if j == 0 || r.Topic != b.Records[j-1].Topic || r.Partition != b.Records[j-1].Partition {
				fmt.Fprintf(&s, "\n  %s/%d:", r.Topic, r.Partition)
			}
			fmt.Fprintf(&s, " %v", decode(r))
		}
		for _, r := range c.OnWire(i) {
			if c.IsWatched() && hasWrongDate(r) {
				date := c.timeOf("", decode(r).value).UnixMilli()
				fmt.Fprintf(&s, "\n  %s/%d: timestamp %s, wrong date %s", r.Topic, r.Partition, clockText(r.Time),
					clockText(date))
			}
			for _, n := range c.nodes {
				if kind := c.badnessOf(n, r); n.input() == r.Topic && n.uses(kind) && !hasWrongDate(r) {
					fmt.Fprintf(&s, "\n  %s/%d: one of the %s is %v", r.Topic, r.Partition, kind, decode(r))
				}
			}
		}
	}
	return s.String()
}

func (n *node) String() string {
	var parents []string
	for _, p := range n.parents {
		parents = append(parents, p.id)
	}
	s := fmt.Sprintf("%s = %s(%s)", n.id, n.name, strings.Join(parents, ", "))
	for _, option := range n.options {
		s += ", " + option
	}
	switch {
	case n.ttl > 0:
		s += fmt.Sprint(" ", ms(n.ttl))
	case n.has(makesWindow) && n.shape == session:
		s += fmt.Sprint(", ", n.windows.sessions())
	case n.has(makesWindow):
		s += fmt.Sprint(", ", n.windows.spec())
	case n.has(sorts):
		s += fmt.Sprint(", wait ", ms(n.grace))
	case n.has(hasClock|shifts) && !n.has(closes) && n.in[0].isWritable():
		s += fmt.Sprint(", span ", ms(n.span), ", grace ", ms(n.grace))
	}
	if n.isSource() {
		s += fmt.Sprint(", lag ", ms(n.lagIn), ", partitions ", n.width)
	}
	if n.grows() {
		s += fmt.Sprint(", later ", n.growsTo)
	}
	if n.isReckless {
		s += ", under an exception"
	}
	return s
}

// decode reads a record whose key has no window.
func decode(r Record) rec {
	x := rec{name: name{key: string(r.Key)}, time: r.Time, isDelete: r.Value == nil}
	if len(r.Value) == 8 {
		x.value = int64(binary.BigEndian.Uint64(r.Value))
	}
	return x
}
