//go:build scenarios

package catalog

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// An Extra is a part of a topology that a deploy adds or removes. It changes no result of the case,
// so Check need not know when it was there. CheckExtra judges its own results.
type Extra struct {
	Kind ExtraKind
	Name string // of its store, if it has one
	At   string // the node whose results it gets
}

// ExtraKind says what an Extra declares.
type ExtraKind string

// The kinds. Inputs and operators lie between a node and its children, and branches beside them.
const (
	MergedInput ExtraKind = "a merged stream"
	JoinedInput ExtraKind = "a joined table"
	Operator    ExtraKind = "a stateless operator"
	CountByKey  ExtraKind = "a count of events in their task"
	CountEvents ExtraKind = "a count of repartitioned events"
	CountRows   ExtraKind = "a count of a table's rows"
)

// extraValue is in all records of the inputs of extras, and in no other.
const extraValue = -2

// String describes the extra for the story of a history.
func (x Extra) String() string { return fmt.Sprintf("%s, %s after %s", x.Name, x.Kind, x.At) }

// Input returns the topic that the extra reads if HasInput is true.
func (x Extra) Input() string { return "in-" + x.Name }

// Output returns the topic with the extra's counts, or with the records of its input.
func (x Extra) Output() string { return "out-" + x.Name }

// Tapped returns the output topic of the case that has the records which the extra gets.
func (x Extra) Tapped() string { return "out-" + x.At }

// HasInput reports whether the extra reads a topic of its own.
func (x Extra) HasInput() bool { return x.Kind == MergedInput || x.Kind == JoinedInput }

// IsAggregate reports whether the extra's results depend on the records before its deploy.
func (x Extra) IsAggregate() bool { return !x.HasInput() && x.Kind != Operator }

// DrawExtra returns an extra that Build accepts beside some others. It is of one of the kinds, or
// else an Operator.
func (c *Case) DrawExtra(r *rand.Rand, others []Extra, kinds ...ExtraKind) Extra {
	name := fmt.Sprint("extra", len(others))
	for range 40 {
		n := oneOf(r, c.nodes...)
		x := Extra{Kind: oneOf(r, kinds...), Name: name, At: n.id}
		if !c.admits(n, x.Kind) {
			continue
		}
		if _, err := c.Build(Hooks{Extras: append(slices.Clone(others), x)}); err == nil {
			return x
		}
	}
	return Extra{Kind: Operator, Name: name, At: c.nodes[0].id}
}

// admits reports whether the results of the case stay the same with an extra after a node.
func (c *Case) admits(n *node, kind ExtraKind) bool {
	if x := (Extra{Kind: kind}); x.NeedsBackfill() {
		return c.admitsBackfilled(n, x)
	}
	switch kind {
	case Operator:
		return n.out == aStream || n.out == aTable
	case CountRows:
		return n.out == aTable && !c.comparesFilteredDeletes(n)
	case CountEvents:
		return n.out == aStream
	}
	// The others add state or an input to the node's task. That would tie the task to its partition
	// count, and a record of the future would hold its partition back.
	hasFuture := !n.isRemote && n.follows(func(m *node) bool { return m.uses("filtered future") })
	needsTopic := n.isRekeyed && kind != MergedInput
	return n.out == aStream && !c.Grows() && !hasFuture && !n.isForeign && !needsTopic
}

// comparesFilteredDeletes reports whether a filter of a table shares a source with a node, under
// NewStrict. An aggregate makes the tables upstream send old values. The filter then leaves out
// deletes of absent rows, which the reference has.
func (c *Case) comparesFilteredDeletes(n *node) bool {
	isShared := func(m *node) bool { return m.out.isTable() && slices.Contains(n.upstream(), m) }
	return c.IsStrict && slices.ContainsFunc(c.nodes, func(m *node) bool {
		return strings.HasPrefix(m.name, "Table.Filter") && m.follows(isShared)
	})
}

// Admits reports whether an extra of a larger case fits this one.
func (c *Case) Admits(x Extra) bool {
	return slices.ContainsFunc(c.nodes, func(n *node) bool { return n.id == x.At && c.admits(n, x.Kind) })
}

// MayRaiseRename reports whether the first record of a topic can cause a refusal that asks about a
// rename. kolk goes by the inputs of the new store and of the removed one. So if both are of
// extras, the topics of nodes that are connected with neither cannot.
func (c *Case) MayRaiseRename(topic, refusal string, extras []Extra) bool {
	named := slices.DeleteFunc(slices.Clone(extras), func(x Extra) bool { return !strings.Contains(refusal, x.Name) })
	ownsTopic := func(n *node) bool { return n.id == idIn(topic) }
	if len(named) < 2 || !slices.ContainsFunc(c.nodes, ownsTopic) {
		return true
	}
	return slices.ContainsFunc(named, func(x Extra) bool {
		return slices.ContainsFunc(c.nodeBefore(x).connected(), ownsTopic)
	})
}

// withExtras declares the extras of a node, and returns what its children get.
func (s site) withExtras(results any) any {
	for _, x := range s.hooks.Extras {
		if x.At != s.id {
			continue
		}
		if x.NeedsBackfill() {
			s.declareBackfilled(x, results)
			continue
		}
		switch r := results.(type) {
		case stream:
			results = s.afterStream(x, r)
		case table:
			results = s.afterTable(x, r)
		}
	}
	return results
}

// whetherNew returns the options for the store of an extra.
func (s site) whetherNew[Option any]() []Option {
	if !s.hooks.DeclaresNew {
		return nil
	}
	return []Option{any(store.Renamed("")).(Option)}
}

func unchanged(v int64) int64 { return v }

func (s site) afterStream(x Extra, events stream) stream {
	out, options := topic(x.Output()), s.whetherNew[topology.StateOption]()
	switch x.Kind {
	case MergedInput:
		all := events.Merge(s.b.Stream(topic(x.Input())))
		all.FilterValues(func(v int64) bool { return v == extraValue }).To(out)
		return all.FilterValues(func(v int64) bool { return v != extraValue })
	case JoinedInput:
		rows := s.b.Table(x.Name, topic(x.Input()), few, s.whetherNew[topology.TableOption]()...)
		rows.To(out)
		return events.LeftJoinTable(rows, func(v int64, _ *int64) int64 { return v })
	case CountByKey:
		events.GroupByKey().Count(x.Name, few, options...).To(out)
	case CountEvents:
		events.GroupBy(func(k string, _ int64) string { return k }).Count(x.Name, few, options...).To(out)
	default:
		return events.MapValues(unchanged)
	}
	return events
}

func (s site) afterTable(x Extra, rows table) table {
	if x.Kind == Operator {
		return rows.MapValues(unchanged)
	}
	rows.GroupBy(func(k string, v int64) (string, int64) { return k, v }).
		Count(x.Name, few, s.whetherNew[topology.StateOption]()...).To(topic(x.Output()))
	return rows
}

// TopicsOf returns the topics that an extra needs.
func (c *Case) TopicsOf(x Extra) []Topic {
	all := []Topic{{Name: x.Output(), Partitions: int32(c.partitions)}}
	if x.HasInput() {
		all = append(all, Topic{Name: x.Input(), Partitions: int32(c.partitions)})
	}
	return all
}

// InputOf returns one of several batches for the input of an extra. No two records have the same
// key. They are older than all others, and so move no clock.
func (c *Case) InputOf(x Extra, batch int) (all []Record) {
	at := c.Oldest()
	if c.isLive {
		// They come at any moment. With a recent time, they would be from a producer that is slower
		// than MaxIdle, for which clocks stay behind the log.
		at -= time.Minute.Milliseconds()
	}
	for i := 0; i < 2 && x.HasInput(); i++ {
		key := keys[2*batch+i]
		all = append(all, Record{x.Input(), int32(partitionOf(key, c.partitions)), []byte(key), bytesOf(extraValue), at})
	}
	return all
}

// CheckExtra judges the results of an extra, which has got at least some records and at most some
// others. For an aggregate that has all its history, both are the whole of Extra.Tapped.
func CheckExtra(x Extra, results, least, most []Record) error {
	got := x.count(results)
	if x.IsAggregate() {
		for _, r := range results {
			got[string(r.Key)] = decode(r).value
		}
	}
	from, to := x.count(least), x.count(most)
	for _, r := range slices.Concat(results, most) {
		if key := string(r.Key); got[key] < from[key] || got[key] > to[key] {
			return fmt.Errorf("%v: it has counted %d for the key %q, want %d to %d", x, got[key], key, from[key], to[key])
		}
	}
	return nil
}

// count returns the number of events or rows of each key.
func (x Extra) count(records []Record) map[string]int64 {
	counts := map[string]int64{}
	for _, r := range records {
		if x.Kind == CountRows {
			counts[string(r.Key)] = 0
		}
		if r.Value != nil {
			counts[string(r.Key)]++
		}
	}
	return counts
}
