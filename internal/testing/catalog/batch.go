//go:build scenarios

package catalog

import (
	"cmp"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/processor"
)

// batch is one run of a node's model. The model reads the results of the parents, and notes what
// it expects. It knows no clocks.
type batch struct {
	*node
	*judge
	pass pass
	expected
}

// A pass says which results of the parents a model gets.
type pass int

const (
	// whole has all that they will ever send, as far as that is certain. Each result of the node must
	// follow from it.
	whole pass = iota
	// sent has what they have sent. What follows from it, and is due, must have come.
	sent
)

// expected is what a model says.
type expected struct {
	events []want // the records of a stream, or the updates of a table without its deletes
	rows   []want // of a table, in the end; it has no others
	// The model does not list the updates, or the rows.
	anyEvents, anyRows bool
	// isBlind says that the model knows nothing, because a drop may have left a row in its group.
	isBlind bool
	// usesOrder says that the model, or a store of the node, goes by the order in which records came.
	usesOrder bool
	// check is a further test of all that the node has sent.
	check func(seen []rec) error
}

func (b *batch) send(r rec)    { b.events = append(b.events, exactly(r)) }
func (b *batch) expect(w want) { b.events = append(b.events, w) }

// row expects a row whose time does not matter.
func (b *batch) row(w want) {
	w.isTimeless = true
	b.rows = append(b.rows, w)
}

func (b *batch) parent(i int) *facts { return &b.facts[b.parents[i].index] }

// records returns the records of a parent, or its updates without the deletes.
func (b *batch) records(i int) []rec { return b.parent(i).events[b.pass] }

// arrived returns the records that have come, and whether those of each key came in this order.
func (b *batch) arrived() (records []rec, isOrdered bool) {
	b.usesOrder = true
	return b.parent(0).events[sent], b.isOrdered
}

// rowsOf returns the last rows of a parent.
func (b *batch) rowsOf(i int) []rec { return b.parent(i).rows[b.pass] }

func (b *batch) isExcepted() bool { return b.excepts(b.node) }

// mayBeDropped reports whether an exception applies, and the node has counted a drop between two
// times.
func (b *batch) mayBeDropped(from, to int64) bool {
	return b.isExcepted() && slices.ContainsFunc(b.losses, func(d Drop) bool {
		id := idIn(d.Node)
		return from <= d.Time && d.Time <= to && (id == "" || id == b.id)
	})
}

// mayDrop reports whether the guarantee lets the node drop a record. Old records make no others
// late. No exception moves the clock of windows that get one source straight, and feed no clock but
// a TTL: only their own records do.
func (b *batch) mayDrop(d Drop) bool {
	if b.ttl > 0 && d.Reason == processor.Expired && !b.hasOwnTime() {
		return true
	}
	if d.Reason == processor.Expired && b.mayBeForgotten(d.Time) {
		return true
	}
	mayBeLate := slices.Contains(b.old, d.Time) || b.overtaken.times[d.Time]
	if b.keepsTimes && !b.isExposed && !b.mayHaveClosed && !mayBeLate {
		return false
	}
	isWindows := b.has(hasClock) && len(b.parents) == 1 && b.parents[0].has(makesWindow)
	if !b.isExcepted() || !isWindows || b.root == nil || b.feedsClock() || b.CloseIdle > 0 || b.IsStrict {
		return b.isExcepted()
	}
	events := b.parent(0).events[sent]
	for i, r := range events {
		if r.time == d.Time && r.time+b.windows.grace < b.newestBefore(events, i) {
			return true
		}
	}
	return false
}

// newestBefore returns the newest time that the task of a record may have seen before it. records
// are those of an output topic, which has Java's partitioner. So it may spread the keys that
// librdkafka has put into one task, and shows their order only within each of its partitions. See
// TestOutputShowsTheOrderOfForeignKeysOnlyWithinAPartition.
func (b *batch) newestBefore(records []rec, i int) (newest int64) {
	task, partition := b.taskOf(b.node, records[i].key), partitionOf(records[i].key, b.partitions)
	for k, r := range records {
		mayBeEarlier := k < i || partitionOf(r.key, b.partitions) != partition
		if mayBeEarlier && b.taskOf(b.node, r.key) == task {
			newest = max(newest, r.time)
		}
	}
	return newest
}

func (n *node) feedsClock() bool {
	return slices.ContainsFunc(n.children, func(c *node) bool {
		return c.has(hasClock) && c.ttl == 0 && !c.has(closes) || c.feedsClock()
	})
}

// idIn returns the id of a node in a name that Build has made of it, or "".
func idIn(name string) string {
	for i := range len(name) - 2 {
		if id := name[i : i+3]; id[0] == 'n' && strings.Trim(id[1:], "0123456789") == "" {
			return id
		}
	}
	return ""
}

// hasOwnTime reports whether entries expire only when the watermark of the node's input has come.
// Otherwise the time of the task decides, which other sources may move.
func (b *batch) hasOwnTime() bool { return !b.isExcepted() && (b.hasWriters || !b.sharesTask()) }

// sharesTask reports whether the task of a node may have several inputs.
func (n *node) sharesTask() bool {
	for len(n.parents) == 1 && !n.crosses(0) {
		n = n.parents[0]
	}
	return n.meetsInTask()
}

func (n *node) meetsInTask() bool {
	return len(n.parents) > 1 || slices.ContainsFunc(n.children, func(c *node) bool {
		return (len(c.parents) > 1 || !c.crosses(0)) && c.meetsInTask()
	})
}

// afterArrival returns the most that the node's clock can show when a record comes.
func (b *batch) afterArrival(t int64) int64 {
	if b.isExcepted() {
		return max(t, b.newest)
	}
	return t + b.lagIn
}

// mayBeGone reports whether a clock can have reached the end of an entry's TTL.
func (b *batch) mayBeGone(written, ttl int64) bool {
	return ttl > 0 && (b.CloseIdle > 0 || written+ttl <= b.newest)
}

// byName groups records, and keeps their order. The groups are sorted.
func byName(records []rec) (groups [][]rec) {
	records = slices.Clone(records)
	slices.SortStableFunc(records, func(a, b rec) int {
		return cmp.Or(cmp.Compare(a.key, b.key), cmp.Compare(a.start, b.start), cmp.Compare(a.end, b.end))
	})
	for len(records) > 0 {
		n := 1
		for n < len(records) && records[n].name == records[0].name {
			n++
		}
		groups, records = append(groups, records[:n:n]), records[n:]
	}
	return groups
}

func indexByName(records []rec) map[name][]rec {
	index := map[name][]rec{}
	for _, r := range records {
		index[r.name] = append(index[r.name], r)
	}
	return index
}

func byTime(records []rec) []rec {
	return slices.SortedStableFunc(slices.Values(records), func(a, b rec) int { return cmp.Compare(a.time, b.time) })
}

func latest(records []rec) (t int64) {
	for _, r := range records {
		t = max(t, r.time)
	}
	return t
}

func where(records []rec, keep func(rec) bool) (kept []rec) {
	for _, r := range records {
		if keep(r) {
			kept = append(kept, r)
		}
	}
	return kept
}

func isUpdate(r rec) bool { return !r.isDelete }

// lastRows returns the rows that updates leave.
func lastRows(updates []rec) (rows []rec) {
	for _, group := range byName(updates) {
		if last := group[len(group)-1]; !last.isDelete {
			rows = append(rows, last)
		}
	}
	return rows
}
