//go:build scenarios

package catalog

import (
	"cmp"
	"iter"
	"slices"
)

// Smaller returns cases that lack a part of c, the largest parts first. What each must give is
// derived anew, so a smaller case fails only for a fault of its own.
func (c *Case) Smaller() iter.Seq[*Case] {
	return func(yield func(*Case) bool) {
		for _, drafts := range []iter.Seq[draft]{c.fewerNodes, c.fewerRecords, c.simpler} {
			for d := range drafts {
				if s := d.finish(); s != nil && !yield(s) {
					return
				}
			}
		}
	}
}

// draft is a case whose choices and bursts can be changed.
type draft struct {
	Case
	choices []choice
}

func (c *Case) draft() draft {
	d := draft{Case: *c}
	d.Bursts = slices.Clone(c.Bursts)
	for i := range d.Bursts {
		d.Bursts[i].Records = slices.Clone(d.Bursts[i].Records)
	}
	for _, n := range c.nodes {
		d.choices = append(d.choices, n.choices())
	}
	return d
}

// finish returns nil if Build refuses the draft, or if it could not be judged.
func (d draft) finish() *Case {
	c := &d.Case
	c.link(d.choices)
	for i := range c.Bursts {
		c.Bursts[i].Records = slices.DeleteFunc(c.Bursts[i].Records, func(r Record) bool {
			return !slices.ContainsFunc(c.nodes, func(n *node) bool { return n.input() == r.Topic })
		})
	}
	if c.endsWithTimedDelete() {
		return nil
	}
	c.derive()
	if _, err := c.Build(Hooks{}); err != nil {
		return nil
	}
	return c
}

// keep leaves the nodes that are wanted and have results, and those before them.
func (d *draft) keep(isWanted func(i int) bool) {
	isKept := make([]bool, len(d.choices))
	for i, c := range slices.Backward(d.choices) {
		isKept[i] = isKept[i] || isWanted(i) && c.out.isWritable()
		for _, p := range c.from {
			isKept[p] = isKept[p] || isKept[i]
		}
	}
	var kept []choice
	index := make([]int, len(d.choices))
	for i, c := range d.choices {
		if index[i] = len(kept); isKept[i] {
			for j, p := range c.from {
				c.from[j] = index[p]
			}
			kept = append(kept, c)
		}
	}
	d.choices = kept
}

func (c *Case) fewerNodes(yield func(draft) bool) {
	offer := func(d draft, isWanted func(int) bool) bool {
		d.keep(isWanted)
		return len(d.choices) == 0 || len(d.choices) == len(c.nodes) || yield(d)
	}
	for _, n := range c.nodes {
		if !offer(c.draft(), func(i int) bool { return i == n.index }) {
			return
		}
	}
	for _, n := range slices.Backward(c.nodes) {
		if !offer(c.draft(), func(i int) bool { return i != n.index }) {
			return
		}
		for _, earlier := range n.standIns() {
			d := c.draft()
			for _, child := range n.children {
				for j, p := range child.from {
					if p == n.index {
						d.choices[child.index].from[j] = earlier.index
					}
				}
			}
			if !offer(d, func(i int) bool { return i != n.index && len(c.nodes[i].children) == 0 }) {
				return
			}
		}
	}
}

// standIns returns the nearest nodes before n that have its kind.
func (n *node) standIns() (found []*node) {
	for queue := slices.Clone(n.parents); len(queue) > 0 && len(n.children) > 0; queue = queue[1:] {
		if p := queue[0]; p.out != n.out {
			queue = append(queue, p.parents...)
		} else if !slices.Contains(found, p) {
			found = append(found, p)
		}
	}
	return found
}

func (c *Case) fewerRecords(yield func(draft) bool) {
	if c.isLive { // its bursts keep their moments, and steady producers must not pause
		if d := c.draft(); len(c.Bursts) > 1 {
			d.Bursts = d.Bursts[:len(d.Bursts)-1]
			if !yield(d) {
				return
			}
		}
		if !c.hasArrivals {
			return
		}
	}
	total := 0
	for i, b := range c.Bursts {
		total += len(b.Records)
		if d := c.draft(); i > 0 && !c.isLive {
			if d.Bursts = slices.Delete(d.Bursts, i, i+1); !yield(d) {
				return
			}
		}
	}
	for size := (total + 1) / 2; size > 0; size = min(size-1, (size+1)/2) {
		for from := 0; from < total; from += size {
			d, at := c.draft(), -1
			for i := range d.Bursts {
				d.Bursts[i].Records = slices.DeleteFunc(d.Bursts[i].Records, func(Record) bool {
					at++
					return at >= from && at < from+size
				})
			}
			if !yield(d) {
				return
			}
		}
	}
}

// simpler takes away partitions, settings and options.
func (c *Case) simpler(yield func(draft) bool) {
	for n := 1; n < c.partitions && !c.isLive && !c.Grows(); n++ {
		d := c.draft()
		d.partitions = n
		d.link(d.choices)
		for _, b := range d.Bursts {
			for i, r := range b.Records {
				source := d.nodes[slices.IndexFunc(d.nodes, func(n *node) bool { return n.input() == r.Topic })]
				b.Records[i].Partition = int32(source.inputOf(string(r.Key)))
			}
			slices.SortStableFunc(b.Records, func(x, y Record) int {
				return cmp.Or(cmp.Compare(x.Topic, y.Topic), cmp.Compare(x.Partition, y.Partition),
					cmp.Compare(x.Time, y.Time))
			})
		}
		if !yield(d) {
			return
		}
	}
	if d := c.draft(); c.MaxIdle != 0 && !c.hasArrivals || c.CloseIdle != 0 {
		if d.MaxIdle, d.CloseIdle, d.closesAll = 0, 0, false; !yield(d) {
			return
		}
	}
	for i, n := range c.nodes {
		if d := c.draft(); n.ttl > 0 {
			if d.choices[i].expires = false; !yield(d) {
				return
			}
		}
	}
}
