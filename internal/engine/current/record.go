package current

import (
	"sync/atomic"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/input"
)

// Config describes the task of a Record.
type Config struct {
	Task      string
	Partition int32
	Topics    []string                    // the full names of the inputs
	TopicID   func(topic string) [16]byte // nil if ids are not known
	Drain     EndDrain
	// Inputs and Origin are needed only if an input is a sorting topic.
	Inputs []*graph.Input
	Origin func(input int) input.Origin // of the input's head
}

// Record is the record that a task works on, and the node that has it. It must not be copied.
type Record struct {
	config Config
	rec    Rec
	node   *graph.Node
	// published has the input and the offset of rec for other goroutines. They share one number, so
	// that a record costs one atomic write. 0 means no record. A negative one has the offset of
	// Rec.Origin.
	published atomic.Int64
	lastInput int // of the last record that was taken; -1 before the first

	processed int64 // see Processed

	isInitializing bool
	isRestoring    bool
	isResult       bool
	arrival        int64 // see BeginResult
	timing         timing
}

// New returns the Record of a task that has not processed anything yet.
func New(c Config) Record {
	return Record{config: c, lastInput: -1, timing: timing{left: timedEvery - 1}}
}

// Rec returns the properties of the record. The pointer is the same for all records.
func (c *Record) Rec() *Rec { return &c.rec }

// Node returns the node whose code runs, or nil.
func (c *Record) Node() *graph.Node { return c.node }

// SetNode sets the node whose code runs next, so that errors name the right node, and the time
// counts for it.
func (c *Record) SetNode(n *graph.Node) {
	if c.timing.weight != 0 {
		c.timing.endPiece(c.node)
	}
	c.node = n
}

// Reset forgets the record and the node. Call it before the operators are built.
func (c *Record) Reset() {
	c.rec, c.node, c.isResult = Rec{Input: -1}, nil, false
}

// BeginDecoding makes a record of an input the current one, with its Kafka timestamp as its time.
func (c *Record) BeginDecoding(from int, r *input.Record) {
	c.set(from, r, r.Time)
	c.publish()
}

// Take makes a decoded record the current one, before the operators get it. at is its event time.
func (c *Record) Take(from int, r *input.Record, at int64) {
	c.lastInput = from
	c.set(from, r, at)
	c.publish()
}

func (c *Record) set(from int, r *input.Record, at int64) {
	rec := &c.rec
	*rec = Rec{} // a literal with the fields would be built on the stack, and copied
	rec.Time, rec.Input, rec.Offset, rec.NullKey = at, from, r.Offset, r.Key == nil
	rec.Headers, rec.RawKey, rec.RawValue = r.Headers, r.Key, r.Value
	rec.LatePlace = r.LatePlace
	if c.sorts(from) != nil {
		rec.Origin = c.config.Origin(from)
	}
}

// sorts returns the user's input if an input is its sorting topic, or nil.
func (c *Record) sorts(input int) *graph.Input {
	if input >= len(c.config.Inputs) {
		return nil
	}
	return c.config.Inputs[input].Sorts
}

// Finish is called when the operators have had a record, and what it made due is done.
func (c *Record) Finish() { c.processed++ }

// Processed returns how many records the task has taken through the operators since it was opened.
// Steps towards a watermark do not count.
func (c *Record) Processed() int64 { return c.processed }

// SetInitializing is called around the building, beginning and closing of operators.
func (c *Record) SetInitializing(is bool) { c.isInitializing = is }

// IsInitializing reports whether operators are being built, begin, or are being closed. They must
// not send anything then, because it would belong to no transaction.
func (c *Record) IsInitializing() bool { return c.isInitializing }

// LastInput returns the input of the last record that was taken, or -1.
func (c *Record) LastInput() int { return c.lastInput }

// BeginTimer begins work at an event time that no record has caused, such as that of a timer.
func (c *Record) BeginTimer(at int64) {
	c.rec = Rec{Time: at, Input: -1}
	c.publish()
}

// Resume returns to a record whose work was interrupted for a commit.
func (c *Record) Resume(r *Rec) {
	c.rec = *r
	c.publish()
}

// BeginRestore is BeginDecoding for a record that was processed before, and is now decoded again
// at its source to restore a table. If that drops the record, it must not count a second time.
func (c *Record) BeginRestore(from int, r *input.Record, source *graph.Node) {
	c.set(from, r, r.Time)
	c.node, c.isRestoring = source, true
}

// EndRestore undoes BeginRestore.
func (c *Record) EndRestore() {
	c.rec, c.isRestoring = Rec{Input: -1}, false
}

// IsRestoring reports whether the task is between BeginRestore and EndRestore.
func (c *Record) IsRestoring() bool { return c.isRestoring }

// BeginResult says that an operator has set Rec to the result of an asynchronous call. The task has
// read other records during the call, so arrival says when the call's own record reached Kafka.
func (c *Record) BeginResult(arrival int64) {
	c.isResult, c.arrival = true, arrival
	c.publish()
}

// EndResult is called when the operators have had the result.
func (c *Record) EndResult() { c.isResult = false }

// Result returns the argument of BeginResult, and whether the record is the result of a call.
func (c *Record) Result() (arrival int64, isResult bool) { return c.arrival, c.isResult }

// Topic returns the topic from which a record came. It is empty in a timer.
func (c *Record) Topic(r *Rec) string {
	if r.Input < 0 {
		return ""
	}
	return c.config.Topics[r.Input]
}

// Source returns the topic and the offset by which users know a record. For one of a sorting topic,
// they are those of the user's topic. In a timer, the topic is empty.
func (c *Record) Source(r *Rec) (topic string, offset int64) {
	if r.Input >= 0 && r.Origin.Topic != "" {
		return r.Origin.Topic, r.Origin.Offset
	}
	return c.Topic(r), r.Offset
}

// Last returns the Source of the record. In a timer, that is empty and -1.
func (c *Record) Last() (topic string, offset int64) {
	if c.rec.Input < 0 {
		return "", -1
	}
	return c.Source(&c.rec)
}

// TopicID returns the id of a topic. It is zero if that is not known.
func (c *Record) TopicID(topic string) (id [16]byte) {
	if c.config.TopicID != nil {
		id = c.config.TopicID(topic)
	}
	return id
}

// inputBits is enough for any task, because the metadata of an offset has no room for more inputs.
const inputBits = 12

func (c *Record) publish() {
	n := int64(0)
	if c.rec.Input >= 0 {
		n = c.rec.Offset<<inputBits | int64(c.rec.Input+1)
		// The number has no room for the name of a pattern's match.
		if c.rec.Origin.Topic != "" && c.sorts(c.rec.Input).Pattern == nil {
			n = -(c.rec.Origin.Offset<<inputBits | int64(c.rec.Input+1))
		}
	}
	// A record is published when it is decoded and again when it is taken, and a load is cheaper.
	if c.published.Load() != n {
		c.published.Store(n)
	}
}

// Doing names the record for a message about a task that hangs. Any goroutine may call it.
func (c *Record) Doing() string {
	n := c.published.Load()
	if n == 0 {
		return "in a timer"
	}
	isOrigin := n < 0
	n = max(n, -n)
	from, offset := n&(1<<inputBits-1)-1, n>>inputBits
	topic := c.config.Topics[from]
	if isOrigin {
		topic = c.sorts(int(from)).Name
	}
	return "record " + RecordName(topic, c.config.Partition, offset)
}
