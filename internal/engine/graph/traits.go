package graph

// Traits are what an operator declares about one of its nodes. The engine and the tools go by
// these facts, and never by names. So they handle a new operator without a change.
type Traits struct {
	// Sends is 0 if nothing was declared.
	Sends Sending
	Holds Holding
	Keys  Keying
	Order Ordering
	// IsRowByRow is set if each result follows from one record alone, at once, and belongs to its key.
	IsRowByRow bool
	// OnlyForwards is set if the node passes its records on without looking at them.
	OnlyForwards bool
	// OnlyMaps is set if the node gives each record another value, and chooses none by its value.
	// A pointer would: nil deletes a row.
	OnlyMaps bool
	// SendsSeveral is set if a record may fail at the node after some of its results were sent.
	SendsSeveral bool
	// ShowsChanges is set if the events for a table's updates may depend on the old rows too. The last
	// event of a key then does not stand for those before it.
	ShowsChanges bool
	// ComparesRows is set if the node leaves out the updates whose old and new rows are equal.
	ComparesRows bool
	// HasUnsureOld is set at or before such a node if an old row may not be the last one sent, even in
	// a complete store under exactly-once. What the node leaves out then depends on restarts.
	HasUnsureOld bool
	// DropsDeletes is set if the events for a table's updates leave its deletes out.
	DropsDeletes bool
	// SetsTime is set if the user's function may give a record any event time.
	SetsTime bool
	// ReadsTime is set if the user's function sees the event time, and cannot set it.
	ReadsTime bool
	// Filters is set if the node passes on only the events that the user's function chooses.
	Filters bool
	// Splits is set if each record goes to at most one of the node's children.
	Splits bool
	// LooksUpRows is set if the node joins events with the rows that a table has at the moment.
	LooksUpRows bool
	// JoinsAsOf is set too if it finds the rows that were valid at the times of the events instead.
	JoinsAsOf bool
	// ReplacesRows is set if each record becomes the row of its key. NeedsWholeTopic is set too if the
	// topic of the records is a table, which cannot be read from a later offset.
	ReplacesRows, NeedsWholeTopic bool
	// GroupsRows is set if the node sends the changes of a table's rows to the aggregates of groups.
	GroupsRows bool
	// KeepsEmptyGroups is set if an aggregate stays when the last row has left its group.
	// EmptiesToZero is set too if it is then the number 0.
	KeepsEmptyGroups, EmptiesToZero bool
	// Commutes is set for an aggregation whose last values are the same in any order of its records.
	Commutes bool
	// IsProcessor is set if the user's code may keep state, set timers, and send what it likes.
	IsProcessor bool
	// Regroups is set if the node sends final results to be aggregated in the same windows again.
	Regroups bool
	// IsPlumbing is set if the node only connects two others, so that a picture may leave it out.
	IsPlumbing bool
}

// Sending says what the results of a node are.
type Sending uint8

// What nodes send.
const (
	Events     Sending = iota + 1 // each record counts
	Updates                       // of a table: only the last one of a key counts
	EachUpdate                    // of a table, to nodes for which each one counts
	Finals                        // an event for each window that has closed
)

// Holding says by which clock a node holds results back.
type Holding uint8

// What results wait for.
const (
	HoldsNothing   Holding = iota
	UntilEventTime         // its clocks.Item has the hold
	UntilCommit
	UntilAnswer // of a service
	UntilTimers // of a processor, which chooses their clocks
)

// Keying says which keys the results of a node have. A window is no part of the key here.
type Keying uint8

// The keys of results.
const (
	SameKeys  Keying = iota
	OtherKeys        // any
	SlotKeys         // the same, with the index of a slot
	ListKeys         // those of SlotKeys, without the index again
)

// Ordering says how the results of a node may depend on the order of its records.
type Ordering uint8

// What results depend on.
const (
	AnyOrder Ordering = iota
	// RecordOrder is the order of the records that share state, and whether they are late.
	RecordOrder
	// ClockOrder is also how far the records of other keys have moved the clock in between. No replay
	// can show all that depends on it.
	ClockOrder
)

// ForeignJoin describes a foreign-key join. Its subscriptions have the partitions of the left rows,
// and hashes of their values.
type ForeignJoin struct {
	Name  string
	Store string // of the subscriptions
	// Subscriptions and Responses are the sources of its topics. Resolver looks up the left rows.
	Subscriptions, Responses, Resolver *Node
	// Keys has the serdes of the keys in these topics, by source.
	Keys map[*Node]any
	// SkipsLeftUpdates is set if a left row can get a later time, and yet not subscribe again.
	SkipsLeftUpdates bool
}

// Sorts reports whether the node holds records only to send them in the order of event time.
func (t *Traits) Sorts() bool { return t.Holds == UntilEventTime && t.Order == RecordOrder }

// PassesAll reports whether the node sends an event for each one that it gets, at once and with the
// same time.
func (t *Traits) PassesAll() bool {
	mayDrop := t.Filters || t.Splits || t.IsPlumbing
	return t.Sends == Events && (t.IsRowByRow || t.OnlyForwards) && !mayDrop && !t.SetsTime
}
