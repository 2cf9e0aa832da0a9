package topology

import (
	"reflect"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state/seal"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/store"
)

// Each operator accepts its own kind of option. So an option of another kind does not compile.
// The compiler then prints the name of the missing method, which says what to use instead.
type (
	// SourceOption is an option of Builder.Stream.
	SourceOption interface{ use_From_FillTime_OnError_OnDrop_or_Named_here() }
	// TableOption is an option of Builder.Table. Every store.Option is a TableOption.
	TableOption interface{ seal.Table }
	// NodeOption is an option of operators without state.
	NodeOption interface{ use_only_Named_here__for_OnError_use_TryMapValues() }
	// TryOption is an option of operators whose function can return an error.
	TryOption interface{ use_OnError_or_Named_here() }
	// StateOption is an option of operators with state. Every store.Option is a StateOption.
	StateOption interface{ seal.State }
	// LookupOption is an option of joins that look up rows of a table.
	LookupOption interface{ use_OnDrop_or_Named_here() }
	// ProcessOption is an option of Process, or the handle of a store that the processor opens:
	// Process("watch", newWatch, lastSeen, OnError(Skip)).
	ProcessOption interface{ seal.Process }
	// GroupOption is an option for the repartition topic of a grouping.
	GroupOption interface{ use_Partitions_Shared_or_HotKeys_here() }
	// SinkOption is an option of methods that write a topic.
	SinkOption interface{ use_OnError_or_Named_on_a_sink() }
	// BufferOption is an option of Throttle and Suppress.
	BufferOption interface{ use_MaxRecords_or_MaxBytes_here() }
	// SuppressOption is an option of Suppress. It includes every BufferOption.
	SuppressOption interface{ use_MaxRecords_MaxBytes_or_StopWhenFull_here() }
	// AsOfOption is an option of joins with a versioned table.
	AsOfOption interface{ use_WaitFor_OnDrop_or_Named_here() }
	// ForeignOption is an option of foreign-key joins.
	ForeignOption interface{ use_OnDrop_or_Named_on_a_foreign_key_join() }
)

type (
	tableMark   = seal.TableMark
	stateMark   = seal.StateMark
	processMark = seal.ProcessMark
)

type nameOption struct {
	tableMark
	stateMark
	name string
}

func (nameOption) use_From_FillTime_OnError_OnDrop_or_Named_here()    {}
func (nameOption) use_only_Named_here__for_OnError_use_TryMapValues() {}
func (nameOption) use_OnError_or_Named_here()                         {}
func (nameOption) use_OnError_or_Named_on_a_sink()                    {}
func (nameOption) use_OnDrop_or_Named_here()                          {}
func (nameOption) use_WaitFor_OnDrop_or_Named_here()                  {}
func (nameOption) use_OnDrop_or_Named_on_a_foreign_key_join()         {}

// Named sets the name of a node in descriptions, metrics and errors. It does not change the names
// of topics or stores.
//
// A node without a name is named after the store that it writes, or after its topic: "orders",
// "lines-source", "totals-sink". All others are numbered as in Kafka Streams. Their numbers change
// when something is declared before them, so give a name to nodes that you watch.
func Named(name string) interface {
	SourceOption
	TableOption
	NodeOption
	TryOption
	SinkOption
	StateOption
	LookupOption
	AsOfOption
	ForeignOption
} {
	return nameOption{name: name}
}

type changelogOption struct{ tableMark }

// SourceIsChangelog restores the table from its source topic instead of a changelog. That saves a
// second copy of the topic, and one write for each update. Use it only for a large table where this
// matters. The source topic must have cleanup.policy=compact, without delete, which the start
// checks.
//
// Records that OnError or Config.MaxAhead kept out of the table are also left out when it is
// restored. But compaction may have deleted the older row that such a record did not replace. Then
// the restored table lacks that row. Each restore reads a bad record again, so keep its entry in
// Config.SkipRecords until its key has a newer record.
//
// A deploy cannot remove the option. The table's own changelog would lack rows, so App.Run refuses
// to start. Instead, restore a savepoint with a build that lacks the option, and the rows go to a
// changelog. Or give the table a new store.Version, which starts it empty.
//
// The table depends on its topic in other ways too:
//
//   - It cannot have a TTL or a history, and the topic cannot be Repartitioned.
//   - The commands state set and state erase cannot change it. Produce the row or a tombstone to
//     the topic instead.
//   - A restore decodes old records with the current type. kolk does not check a changed type, so
//     it must be able to read all records of the topic.
//   - The restore of a savepoint is refused if the topic has more partitions than it had, or if
//     compaction has removed saved rows. Remove the option as above.
//   - If the table has missed a tombstone, it loses that row at its next restore. The state
//     downstream of it does not, and needs a reset.
//
// To add partitions to the topic, remove the option, read the topic with Repartitioned, and move
// the state with a savepoint. If all your state is in such tables, you can write all rows again
// instead. Until then, App.Run refuses to start if sampled rows are missing in their new
// partitions. With a custom partitioner it cannot detect that, and joins miss rows.
func SourceIsChangelog() TableOption { return changelogOption{} }

type startOption struct{ start Offset }

func (startOption) use_From_FillTime_OnError_OnDrop_or_Named_here() {}

// From says where to begin at the application's first start on a topic. The default is Earliest.
// The start is committed as soon as the task runs. So records that arrive while the application is
// down are read after the next start, even if no record was read before. Partitions that are added
// later, and topics that a pattern matches later, are read from their beginning.
//
// From also applies after all offsets have expired. Tables are always read from their beginning,
// and package topologytest ignores From.
func From(o Offset) SourceOption { return startOption{o} }

// Offset is a position at which From starts. It is Earliest, Latest or the result of Ago or At.
type Offset struct {
	start           graph.Start
	problem, remedy string
}

// Earliest is the first record of a partition. Latest is its end at the moment when the task first
// runs.
var (
	Earliest = Offset{}
	Latest   = Offset{start: graph.Start{Latest: true}}
)

// Ago returns the position of the first record that is at most d old. Ago(0) is Latest.
func Ago(d time.Duration) Offset {
	if d < 0 {
		return Offset{problem: "a record cannot be younger than now", remedy: "give Ago a duration of zero or more"}
	}
	return Offset{start: graph.Start{Latest: d < time.Millisecond, Back: d.Milliseconds()}}
}

// At returns the position of the first record whose timestamp is t or later, or the end of a
// partition that has none. All records after this position are read, whatever their time. Brokers
// know nothing of TimedBy.
func At(t time.Time) Offset {
	if t.IsZero() {
		return Offset{problem: "At was given the zero time", remedy: "give a time, or use Earliest"}
	}
	return Offset{start: graph.Start{At: max(0, t.UnixMilli())}}
}

type fillOption struct{ tableMark }

func (fillOption) use_From_FillTime_OnError_OnDrop_or_Named_here() {}

// FillTime says that records without an event time are expected. Such a record gets the largest
// event time that was read from its partition so far, and fires no alert. This time survives
// restarts and moves. If there is none yet, the record is treated as Topic.TimedBy describes.
func FillTime() interface {
	SourceOption
	TableOption
} {
	return fillOption{}
}

// valueCheck is an option of package debezium. It gets a pointer to each value of a
// source. An error fails the record as one that cannot be decoded.
type valueCheck interface{ CheckValue(v any) error }

type errorOption struct {
	tableMark
	processMark
	policy Policy
}

func (errorOption) use_From_FillTime_OnError_OnDrop_or_Named_here() {}
func (errorOption) use_OnError_or_Named_here()                      {}
func (errorOption) use_OnError_or_Named_on_a_sink()                 {}

// OnError sets what happens to records that this operator cannot decode, process or write. The
// default is the policy of the application. Sources, sinks, processors, TryMapValues and
// LookUpAsync take it.
func OnError(p Policy) interface {
	SourceOption
	TableOption
	TryOption
	ProcessOption
	SinkOption
} {
	return errorOption{policy: p}
}

// Policy says what happens to a record that failed, or that an operator drops. The zero Policy
// means that none was chosen. In OnError, OnDrop and the application's own policies it acts as
// Stop.
//
// Skip and DeadLetter end only the processing of the record at this operator. As in Kafka Streams,
// everything that was already done with the record stays: the work of earlier operators and of
// other branches, and whatever the failing function itself wrote to stores or forwarded. A failing
// function of an aggregate changes nothing.
//
// If a function fails for a row of a table, the table keeps the old row. There is one exception:
// where old values are computed and not stored, as before a GroupBy, the row counts as deleted
// until it changes again.
//
// No policy applies if a record is too large for a changelog. Nor does one apply if kolk cannot
// write a partial aggregate of HotKeys, or the change of a table on its way to an aggregation, a
// ranking or a foreign-key join. App.Run ends then, because dropping the record would leave results
// wrong.
type Policy struct{ policy }

type policy = graph.PolicyField

var (
	// Stop ends the application and undoes the transaction. It is the default for records that
	// fail.
	Stop = Policy{graph.NewPolicyField(graph.Policy{Kind: graph.Stop})}
	// Skip drops the record and counts it. It is not kept.
	Skip = Policy{graph.NewPolicyField(graph.Policy{Kind: graph.Skip})}
)

// DeadLetter writes the source record to a topic, in the same transaction. Key, value, time and
// headers stay as they were. Additional headers say what happened: __streams.errors.* has the
// origin and the error, as in Kafka Streams. kolk.node has the node, and kolk.reason the
// processor.Reason. The help of the command dlq lists all headers.
//
// Downstream of an operator that holds records back, such as InOrder or Final, and of a timer,
// there is no source record. The dead letter is then the record as that operator sent it, and the
// header kolk.sender names the operator. If a timer itself fails, there is no record at all: the
// failure is logged and counted as with Skip. The same happens if the dead letter topic refuses a
// record that was held back, for example for its size.
func DeadLetter(topic string) Policy {
	return Policy{graph.NewPolicyField(graph.Policy{Kind: graph.DeadLetter, Topic: topic})}
}

type dropOption struct {
	tableMark
	stateMark
	rule graph.DropRule
}

func (dropOption) use_From_FillTime_OnError_OnDrop_or_Named_here() {}
func (dropOption) use_OnDrop_or_Named_here()                       {}
func (dropOption) use_WaitFor_OnDrop_or_Named_here()               {}
func (dropOption) use_OnDrop_or_Named_on_a_foreign_key_join()      {}

// OnDrop sets what happens to records that this operator drops for one of the reasons:
//
//	OnDrop(DeadLetter("late-orders"), processor.Late)
//
// The records are also counted. Without reasons, the option applies to late, expired, ahead,
// null_key, null_value and no_time. kolk.Hooks reports all drops of an application.
//
// Where no OnDrop applies, kolk keeps the record in an internal topic, which the command dlq reads.
// It does so for late, expired, ahead, no_time, null_key, no_row and row_newer. For an inner join
// that is meant as a filter, OnDrop(Skip, processor.NoRow) saves these writes.
//
// With Stop, a drop ends the application. A record that is late for several hopping windows gives
// one dead letter. For the reason "ahead", give OnDrop to the source, as an option of
// Builder.Stream.
func OnDrop(p Policy, reasons ...processor.Reason) interface {
	SourceOption
	TableOption
	StateOption
	LookupOption
	AsOfOption
	ForeignOption
} {
	rule := graph.DropRule{Policy: stopIfUnset(graph.PolicyOf(p))}
	for _, r := range reasons {
		rule.Reasons = append(rule.Reasons, string(r))
	}
	return dropOption{rule: rule}
}

func stopIfUnset(p graph.Policy) graph.Policy {
	if p.Kind == graph.Unset {
		p.Kind = graph.Stop
	}
	return p
}

type groupOption struct {
	partitions int
	shared     string
	named      bool // the option was made by Shared
}

func (groupOption) use_Partitions_Shared_or_HotKeys_here() {}

// Partitions sets the number of partitions of a repartition topic. The option has no effect if no
// repartition topic is needed.
//
// A table that is joined downstream of the topic needs n partitions too. If it has another count,
// read it with Topic.Repartitioned.
//
// By default, a repartition topic that is joined with one of your topics gets the count of that
// topic. Any other gets the count of the inputs upstream at the first start or after a reset, and
// keeps it when they get more partitions. The restore of a savepoint, or a dual run, gives it the
// count of the inputs if that is a multiple of the saved count, and otherwise the saved count.
func Partitions(n int) GroupOption { return groupOption{partitions: n} }

// Shared lets all aggregations of one grouping use the same repartition topic, called name. The
// option has no effect if no repartition topic is needed. Adding or removing it renames the topic,
// so let a running application read the old one to its end first.
func Shared(name string) GroupOption { return groupOption{shared: name, named: true} }

type hotOption struct{}

func (hotOption) use_Partitions_Shared_or_HotKeys_here() {}

// HotKeys spreads the work for keys that most of the records have. It is for Count, Reduce and
// AggregateWithMerge, also in windows, but not in sliding windows and sessions. Top says what it
// does for rankings. Build rejects it for cogroups, distinct counts, and an Aggregate without a
// merge function.
//
// All records of a key go to one task, through the repartition topic. With HotKeys, the tasks
// before the topic combine the records of a key until their next commit, and send the result. So
// the task downstream of the topic gets a few records of each key per commit, however many there
// were. Allow about 4 MiB for each such aggregation in each task upstream, on top of
// kolk.Config.Memory.
//
// The counts and sums are the same. There are fewer updates, and the updates of a combined record
// have no headers. The function of Reduce must be associative: f(f(a, b), c) must equal f(a, f(b,
// c)). For an average, reduce pairs of a sum and a number.
//
// HotKeys can be added to a running application, and removed; with a merge function, the
// repartition topic must be read to its end first. HotKeys has no effect if no repartition topic is
// needed. Then the records of a key already come in one partition of your topic: the producers must
// give them different keys, before GroupBy can bring them together.
//
// HotKeys implies AnyOrder.
func HotKeys() GroupOption { return hotOption{} }

type anyOrderOption struct{}

func (anyOrderOption) use_Partitions_Shared_or_HotKeys_here() {}

// AnyOrder says that the aggregations of a grouping end with the same values in any order of their
// records, as sums do. Like Count, they then do not wait for order, unless their records also reach
// an operator that needs it. So does an aggregation with a TTL, with MaxLength, or with a grace
// period that is shorter than the delay. Behind a repartition topic, sessions, sliding windows,
// slices, and windows that follow MapRecord or a processor still wait for quiet partitions.
//
//	orders.GroupBy(byCustomer, topology.AnyOrder()).Reduce("spent", store.FiniteKeys(100_000), add)
//
// The updates on the way to the last value can differ between live traffic and a replay. kolk
// cannot check that the function commutes. Before a deploy adds AnyOrder, stop the producers and
// let the application process all its input.
func AnyOrder() GroupOption { return anyOrderOption{} }

// settings are the combined options of one operator.
type settings struct {
	place           string
	name            string
	named           bool // Named was given, even if the name is illegal
	derived         bool // the name is derived from that of a topic, which is checked separately
	onError         graph.Policy
	onDrop          []graph.DropRule
	start           graph.Start
	fillTime        bool
	check           valueCheck // may be nil
	partitions      int
	hash            graph.KeyHash // of RepartitionAs
	shared          string
	hotKeys         bool
	anyOrder        bool
	ending          string // of the name of a repartition topic that does not have the values
	sourceChangelog bool
	maxRecords      int64 // 0 means no limit
	maxBytes        int64
	stopFull        bool
	unmatchedLate   bool
	isPerTask       bool
	store           []store.Option
	handles         []store.Any
}

// gather combines options. It reports mistakes as faults of the next node.
func gather[O any](b *Builder, opts []O) settings { return b.gather(opts) }

// gather takes a slice of any kind of option.
func (b *Builder) gather(options any) settings {
	s := settings{place: caller()}
	wrong := func(node, problem, remedy string) { b.faults.add(len(b.nodes), node, problem, remedy, s.place) }
	policy := func(p graph.Policy) {
		if problem, remedy := p.BudgetFault(); problem != "" {
			wrong("AtMost", problem, remedy)
		}
		if p.Kind == graph.DeadLetter {
			if problem := badTopic(p.Topic); problem != "" {
				wrong(p.Topic, "dead letter topic: "+problem, "name an existing topic")
			}
		}
	}
	for _, o := range reflect.ValueOf(options).Seq2() {
		switch o := o.Interface().(type) {
		case nil:
			wrong("option", "an option is nil", "leave it out")
		case nameOption:
			s.name, s.named = o.name, true
		case changelogOption:
			s.sourceChangelog = true
		case startOption:
			if s.start = o.start.start; o.start.problem != "" {
				wrong("From", o.start.problem, o.start.remedy)
			}
		case valueCheck:
			s.check = o
		case fillOption:
			s.fillTime = true
		case errorOption:
			s.onError = stopIfUnset(graph.PolicyOf(o.policy))
			policy(s.onError)
		case dropOption:
			policy(o.rule.Policy)
			s.onDrop = append(s.onDrop, o.rule)
		case groupOption:
			switch {
			case !o.named && o.partitions < 1:
				wrong("Partitions", "a topic cannot have less than one partition", "give a number from 1 on, or leave it out")
			case !o.named:
				s.partitions = o.partitions
			case badName(o.shared) != "":
				wrong("Shared", badName(o.shared), nameRemedy)
			default:
				s.shared = o.shared
			}
		case perTaskOption:
			s.isPerTask = true
		case hotOption:
			s.hotKeys, s.anyOrder = true, true
		case anyOrderOption:
			s.anyOrder = true
		case lateOption:
			s.unmatchedLate = true
		case bufferOption:
			o.settle(&s, wrong)
		case store.Option:
			s.store = append(s.store, o)
		case store.Any:
			s.handles = append(s.handles, o)
		}
	}
	if s.hotKeys && s.shared != "" {
		wrong("HotKeys", "a topic with combined records cannot be Shared by several aggregations",
			"leave one of the two options out")
	}
	return s
}

// same reports whether two uses of one topic have the same options.
func (s settings) same(o settings) bool {
	return s.start == o.start && s.fillTime == o.fillTime && s.onError == o.onError &&
		reflect.DeepEqual(s.onDrop, o.onDrop) && (s.name == o.name || s.name == "" || o.name == "")
}
