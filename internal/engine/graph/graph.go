package graph

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/internal/state"
)

// Graph is a built topology in the form that the engine runs.
type Graph struct {
	Subs    []*Sub
	Globals []*GlobalTable
	// DeadLetters are the dead letter topics that any node names, without duplicates.
	DeadLetters []string
	// Bind binds the serdes of topics and stores as a task does, but does not keep them. So an
	// error is found before a task moves to this instance.
	Bind []func(ctx context.Context, app string) error
	// Notices say what Build accepts although it is probably a mistake. The check of a start reports
	// them.
	Notices []notice.Notice
	// IsOrdered is set if tasks take their records as from one log: see package order.
	IsOrdered bool
	// Strict is nil unless the topology is of topology.NewStrict.
	Strict *Strict
}

// Sub is a sub-topology: nodes that are connected without a topic between them. A task runs a Sub
// on one partition.
type Sub struct {
	ID     int
	Inputs []*Input
	Stores []*state.Decl
	Tables map[string]Table // by name of the store
	// Rounds says, by index of the store, in which round of a commit its changes are written; nil
	// means all in one round. A store comes after the stores downstream of it. At-least-once, each
	// round waits for the one before. Suppose a suppression sends a row to a count. If a crash came
	// when only the deletion of the row was written, the row would never be counted.
	Rounds  []int
	Outputs []*Output // the topics that it writes, without dead letter topics
	Nodes   []*Node
	// Folder is the name that a new folder of a task gets on disk, without the partition. Unlike ID,
	// it stays the same when other parts of the graph change. An existing folder keeps its name: see
	// statedir.Dir.Folder.
	Folder string
	// Copartitioned are the groups of inputs that must have equal partition counts.
	Copartitioned []Copartition
	// Build is the func(*engine.Context) error that builds the operators of a task. Its type is any
	// so that tools can read a graph without the code that runs one.
	Build any

	declared *Sub // set by Graph.Resolve
}

// Copartition says that a node needs equal partition counts of some inputs.
type Copartition struct {
	Node   *Node
	Inputs []int // indexes into Sub.Inputs
}

// TaskID returns the id of the sub-topology's task on a partition.
func (s *Sub) TaskID(partition int32) string { return fmt.Sprintf("%d_%d", s.ID, partition) }

// Stateful reports whether the sub-topology has stores.
func (s *Sub) Stateful() bool { return len(s.Stores) > 0 }

// Topic is a topic of the graph.
type Topic struct {
	Name string // the user's name, or name in `<app>-<name>-<ending>`
	// Repartition is set if the topic is internal.
	Repartition bool
	// Version is the declared version of the topology, or of the store that the internal topic
	// belongs to; 0 if there is none.
	Version int
	// Ending is the last part of an internal topic's name. Empty means "repartition".
	Ending string
	// Pattern is set if the topic is the anchor of a pattern.
	Pattern *Pattern
}

// IsInternal reports whether kolk creates the topic.
func (t Topic) IsInternal() bool { return t.Repartition || t.Pattern != nil }

// Full returns the topic's name on the broker.
func (t Topic) Full(app string) string {
	if t.Pattern != nil {
		return fmt.Sprintf("%s-%s-%d-anchor", app, t.Name, t.Pattern.Partitions)
	}
	if !t.Repartition {
		return t.Name
	}
	ending := cmp.Or(t.Ending, "repartition")
	if t.Version > 0 {
		return fmt.Sprintf("%s-%s-v%d-%s", app, t.Name, t.Version, ending)
	}
	return fmt.Sprintf("%s-%s-%s", app, t.Name, ending)
}

// Input is a topic that a sub-topology reads.
type Input struct {
	Topic
	Node *Node
	// Partitions is the number of partitions that was requested for a repartition topic. If it is
	// 0, PartitionCounts decides.
	Partitions int32
	// Follows is an input of the same sub-topology. The internal topic gets the same number of
	// partitions, as for a foreign-key join. If Follows is nil, the rules of PartitionCounts apply.
	Follows *Input
	Start   Start
	Match   Match // see IsMatch
	// Stores and Outputs are what a record of this input can change: indexes of stores, and of
	// repartition topics in Sub.Outputs. Nil means all.
	Stores, Outputs []int
	// AwaitsRows is set for a stream that waits for the rows of a table: see input/rows.go. The input
	// of that table has AwaitedOrigins: the inputs from which it is repartitioned.
	AwaitsRows     bool
	AwaitedOrigins []*Input
	// ChecksPartitions is set if keys must be in the right partition, and may not be. A sample of
	// the keys is then checked.
	ChecksPartitions bool
	// HasPartitioner is set if the topic has a partitioner of its own.
	HasPartitioner bool
	// HasOwnTime is set if the user has said when the events happened: by a function, or by the
	// Kafka timestamp.
	HasOwnTime bool
	// FillsTime is set if a record without an event time gets that of its partition.
	FillsTime bool
	// IsCaptured is set if the values are change events of a database, which may stand for deletes.
	IsCaptured bool
	// Linked is set for a user's topic that has a watermark: see Graph.LinkTopics.
	Linked bool
	// TakesSentTimes is set for a user's topic that the graph writes too, and reads by its timestamps:
	// see input.SentTimeHeader.
	TakesSentTimes bool
	// DropsWrongDates is set if MaxAhead also goes by the Kafka timestamps: see order.Lookahead.
	DropsWrongDates bool
	// MaxDelay is that of Strict, in ms.
	MaxDelay int64
	// IgnoresTime is set if no result depends on the event times of the input. It is set only with
	// ordering.
	IgnoresTime bool
	// Deadlines are set only with ordering.
	Deadlines []Deadline
	InputOrder

	origins []string // see Origins
}

// Output is a topic that a sub-topology writes.
type Output struct {
	Topic
	Node *Node
	// Dynamic is set if each record names its topic. Name is then only the name of the sink.
	Dynamic bool
	// KeepsOrder is set if no record may overtake a call on its way to the topic, even if calls must
	// block for that: the topic has the rows of a table, or the graph is ordered.
	KeepsOrder bool
	// Linked is as in Input.
	Linked bool
	// Fills is set for a repartition topic. It has the stores and repartition topics that the topic's
	// reader writes with its records, by the names under which committed offsets list them.
	Fills []string
	// IsSorting is set for a sorting topic: see Sorting.Sorts.
	IsSorting bool
	// Clocks names the clocks of the processors ("/name") and of the stores with a TTL ("name") that a
	// repartition topic feeds in its reader. It is empty if the writer may change keys: its time then
	// says nothing about the reader's records.
	Clocks []string
	// IfCompacted is the notice that a start reports if the topic is compacted, or nil.
	IfCompacted *notice.Notice
}

// Node is a source, an operator or a sink of the graph.
type Node struct {
	Name  string
	Alias string // for people, if Name is only a number: see Label
	Place string // file:line of the declaration
	// Operator is the kind of the node for people, such as "left join". Tools go by Traits.
	Operator string
	Traits
	// Grace is how long after its end a window or session of the node's store closes, in ms. For a
	// node that buffers records, it is how far they may be behind.
	Grace int64
	// Windows is nil unless the node puts records into windows that have a grace period.
	Windows *Windows
	// Parents are the nodes of the same sub-topology that send records to this node.
	Parents []*Node
	// OnError is the policy for records that fail here. The zero Policy means the application's.
	OnError Policy
	// OnDrop are the policies for records that are dropped here.
	OnDrop []DropRule
	// ExpectsNoDrops is set in a topology of NewStrict: see IsUnexpected.
	ExpectsNoDrops bool
	// MayCommute is set if topology.AnyOrder would take the node out of Sorting.NeededBy.
	MayCommute bool
	// Minds is set also behind an InOrder, which a record may be too late for.
	Minds Minding
	// Stores are the names of the stores that a user's processor may open.
	Stores []string
	// Globals are the names of the global tables that the node reads.
	Globals []string
	// Lookups are the names of the stores that the node only reads.
	Lookups []string
	// Buffers hold back updates of Lookups. The node finds each row as they have last sent it.
	Buffers []*Node
	// GetsUpdates is set if the node learns of the changes of Lookups, and sees to their order itself.
	GetsUpdates bool
	// WrittenStore is the name of the first store that the node writes; empty if there is none.
	WrittenStore string
	// RowKeys is set for a table if one user's topic has a record for each row in its changelog, in
	// the partition of the same number, and a tombstone there deletes the row.
	RowKeys func(ctx context.Context, topic, changelog string) (RowKey, error)
	// Together are the names of all stores that the nodes of the operator write. The rows of a key in
	// one of them are right only with those in the others.
	Together []string
	// Earliest returns the earliest event time that the node may send for records that are yet to
	// come, once its inputs have reached the time at, both in ms. It is nil unless the node has a
	// grace.
	Earliest func(at int64) int64
	// Waits is the longest time for which the node holds a record, in ms; 0 if Earliest tells. It
	// stands in for the holds that release 598abfd does not commit.
	Waits int64
	// TimesOutAfter is how long a pattern that ends with an absence holds a match, in ms; else 0.
	TimesOutAfter int64
	// RecomputedBy is set for a SkipUnchanged if it gets its old values from a function upstream, and
	// not from a store.
	RecomputedBy *Node
	// Rows is the table for whose rows the records of the node wait. With GetsUpdates, it is the last
	// of Parents.
	Rows *Node
	// Returns is a parent that is also downstream of the node, by way of topics: it sends a record
	// back to try again. Watermarks leave it out, and that parent has a hold instead. It is the last
	// of Parents.
	Returns *Node
	// Foreign is set for the sources and the resolver of a foreign-key join.
	Foreign *ForeignJoin
	// Placing is set for sources.
	Placing func(app string) Placing
	// Serdes is set for the sources of users' topics, for global tables, and for most sinks.
	Serdes *Serdes
}

// Serdes describes the records of a topic to tools, which do not know their types.
type Serdes struct {
	// Key and Value are of type *serde.Serde[T], because Build may set the serdes late. Value is nil
	// for a layout of kolk's own.
	Key, Value any
	Partition  any // TopicCodecs.Partition, or nil
	Hash       KeyHash
	Origin     string // the user's topic whose bytes the records have; else empty
	// TimeOf is the function of TimedBy, or nil. It takes pointers.
	TimeOf func(key, value any) time.Time
	// Reading is set for users' topics.
	Reading *Reading
}

// Inputs returns the inputs of all sub-topologies.
func (g *Graph) Inputs() (all []*Input) {
	for _, s := range g.Subs {
		all = append(all, s.Inputs...)
	}
	return all
}

// Outputs returns the outputs of all sub-topologies.
func (g *Graph) Outputs() (all []*Output) {
	for _, s := range g.Subs {
		all = append(all, s.Outputs...)
	}
	return all
}

// Stores returns the stores of all sub-topologies. Those of global tables are not among them.
func (g *Graph) Stores() (all []*state.Decl) {
	for _, s := range g.Subs {
		all = append(all, s.Stores...)
	}
	return all
}

// InputTopics returns the full names of Inputs.
func (g *Graph) InputTopics(app string) (names []string) {
	for _, in := range g.Inputs() {
		names = append(names, in.Full(app))
	}
	return names
}

// UserTopics returns the names of the topics that the graph reads and writes, without internal
// ones, and without those that records name or patterns match. A name may be in both lists, and
// more than once.
func (g *Graph) UserTopics() (inputs, outputs []string) {
	for _, s := range g.Subs {
		for _, in := range s.Inputs {
			if !in.IsInternal() && !in.IsMatch() {
				inputs = append(inputs, in.Name)
			}
		}
		for _, out := range s.Outputs {
			if !out.Repartition && !out.Dynamic {
				outputs = append(outputs, out.Name)
			}
		}
	}
	for _, t := range g.Globals {
		inputs = append(inputs, t.Topic)
	}
	return inputs, append(outputs, g.DeadLetters...)
}

// Reading returns some declared inputs, and the matches of their patterns.
func (g *Graph) Reading(declared []*Input) (out []*Input) {
	for _, in := range g.Inputs() {
		if slices.Contains(declared, cmp.Or(in.Match.Anchor, in)) {
			out = append(out, in)
		}
	}
	return out
}

// Table describes the table whose rows a store has.
type Table struct {
	Node     *Node // sends the updates
	SendsOld bool
	// IsDerived is set if the rows are computed from those of other tables.
	IsDerived bool
	// Subtracts is set if the old value of a row upstream is taken out of its group, and no store says
	// whether the group has that row.
	Subtracts bool
}

// GlobalTable is a table with all its rows in every process. It belongs to no task.
type GlobalTable struct {
	Topic string
	Node  *Node
	Store *state.Decl
	// Check may ask a server about the topic's serdes until ctx ends.
	Check func(ctx context.Context) (RowCheck, error)
	// Respells is set if the key that a RowCheck returns may differ from the record's.
	Respells bool
	// OnChange binds the serdes for the table's hooks, as Check does. It is nil without hooks.
	OnChange func(ctx context.Context) (RowHook, error)
}

// RowHook decodes a row, and returns the call of the hooks. A nil value is a delete.
type RowHook func(key, value []byte) (call func(), err error)

// HasOnlyGlobals reports whether the graph has global tables and no tasks. Its instances have
// nothing to share, so they join no group.
func (g *Graph) HasOnlyGlobals() bool { return len(g.Subs) == 0 && len(g.Globals) > 0 }

// Feeds reports whether the records of the input change the store of a slot.
func (in *Input) Feeds(slot int) bool { return in.Stores == nil || slices.Contains(in.Stores, slot) }

// Sub returns the sub-topology with an id.
func (g *Graph) Sub(id int) *Sub {
	return g.Subs[slices.IndexFunc(g.Subs, func(s *Sub) bool { return s.ID == id })]
}

// Reads reports whether a task of an application reads a topic.
func (g *Graph) Reads(app, topic string) bool {
	return len(g.Matching(app, topic)) > 0 || slices.Contains(g.InputTopics(app), topic)
}

// HasGlobalOf reports whether a global table reads a topic.
func (g *Graph) HasGlobalOf(topic string) bool {
	return slices.ContainsFunc(g.Globals, func(t *GlobalTable) bool { return t.Topic == topic })
}

// Takes reports whether a task or a global table reads a topic of the user.
func (g *Graph) Takes(app, topic string) bool {
	inputs, _ := g.UserTopics()
	return slices.Contains(inputs, topic) || len(g.Matching(app, topic)) > 0
}

// Start says where an input begins at the first start on its topic: at its first record, or as the
// one field says that is set. Partitions and matches that come later begin at their first record.
type Start struct {
	Latest bool  // at the end
	Back   int64 // at the first record that is at most so many ms old
	At     int64 // at the first record of this time or later, in ms
}

// RowCheck checks the key and the value of a global table's record; the value is nil for a delete.
// It returns the key as lookups encode it, and a value that strict serdes read.
type RowCheck func(key, value []byte) (rowKey, rowValue []byte, err error)
