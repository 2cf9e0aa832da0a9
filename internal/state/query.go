package state

import (
	"context"
	"errors"
	"iter"
	"math"
	"net/url"
	"reflect"
)

// Question asks for committed entries of one store, in encoded form.
type Question struct {
	Op       Op
	Key      []byte // the encoded key, for OpGet and OpFetch
	From, To []byte // for OpRange; a nil To is the end of the store
	Lo, Hi   int64  // times in ms: see the operations
	// IsReverse asks for the opposite order.
	IsReverse bool

	After   []Mark   // the answer must have the effects of these records of the task's inputs
	Unblock []Mark   // for OpAwait: transactions that are open in these partitions are to commit
	Next    []string // for OpAwait: topics
	Since   []Mark   // for OpSettle: the results of the last one, if a round trip has followed
	Others  []int32  // for OpChange: more partitions of the same owner, which lack the entry too
	Seen    *Seen    // nil unless a watcher asks
	// HasWaited is set if Seen has the effects of the context's token already.
	HasWaited bool
	// OtherCalls names the nodes whose calls cannot change the store, so that After does not wait for
	// them. The instance that answers sets it from its own topology.
	OtherCalls []string
}

// Op is what a Question asks for.
type Op uint8

// The operations.
const (
	// OpGet asks for the entry of Key. In a window store, the entry is the window that starts at Lo.
	// In a session store, it is the session from Lo to Hi. In a versioned store, it is the version
	// that was valid at Lo.
	OpGet Op = iota + 1
	// OpRange asks for the entries of a key-value store with From <= key < To, ascending. In a
	// versioned store, it asks for the newest versions.
	OpRange
	// OpFetch asks for the windows of Key that start in [Lo, Hi], ordered by start. In a session
	// store, it asks for the sessions of Key that overlap [Lo, Hi], ordered by end, then by start.
	// In a versioned store, it asks for all values of Key in the history, the oldest first.
	OpFetch
	// OpAll asks for the windows of all keys that start in [Lo, Hi], or for the sessions that end
	// there, in no fixed order.
	OpAll
	// OpPeriod is OpFetch for the keys with From <= key < To. In a versioned store, it asks for the
	// versions of Key that were valid at some time in [Lo, Hi].
	OpPeriod
	// OpChange waits until OpGet would differ from Seen, or for PollFor. It has no entries.
	OpChange
	// OpAwait waits until the tasks of an instance have committed After. It asks how far they have
	// written Next. With Since, it waits until the records of that token have reached the store.
	OpAwait
	// OpSettle is OpAwait for the answers of a foreign-key join. It asks for a mark that has those
	// which replace stale ones. If At is less than a record's mark, they may be further on.
	OpSettle
	// OpChosen is OpAwait for the topics among Next that records may have chosen.
	OpChosen
)

// Awaits reports whether the operation asks about tasks, and not about a store. Its entries are
// marks.
func (o Op) Awaits() bool { return o >= OpAwait && o <= OpChosen }

// Found is an entry that answers a Question. Its bytes are valid only during the visit.
type Found struct {
	Key   []byte // encoded, without a place in time
	Value []byte // encoded
	At    int64  // time of the last write, in ms
	// Lo is the start of a window, session or version, and Hi the end of a session or version, in
	// ms. The newest version ends at math.MaxInt64.
	Lo, Hi int64
}

// Errors for a partition that cannot answer now.
var (
	ErrRestoring   = errors.New("the state is being restored")
	ErrMoved       = errors.New("the state is moving to another instance")
	ErrUnreachable = errors.New("the instance that has the state does not answer")
)

// ErrQuestion means that a Question is malformed, or that a store of this kind cannot answer it.
var ErrQuestion = errors.New("invalid query")

// Queried is a Live whose committed state others than its task can read. Every store with a public
// reader implements it.
type Queried interface {
	Live
	// Ask begins to answer a question from the state of the last commit. streamTime is the stream
	// time of this commit, in ms. Ask reads only memory, and changes no entry. Like the other
	// methods, it must not run beside another call of the store.
	//
	// The answer also needs rows that the backend does not show yet: see Answer.Collect. They may take
	// up to room bytes.
	Ask(q *Question, streamTime int64, room int) Answer
}

// Answer is the answer to a Question. Any goroutine may read it, while the task goes on.
type Answer interface {
	// Collect copies rows that the answer needs and the backend does not show yet. It looks at about
	// as many rows as the caller says. Between two calls, the store may go on. Like Ask, Collect must
	// not run beside another call of the store.
	Collect(looks int) Progress
	// Pin keeps the rows that the backend shows now. Call it right after Collect has returned
	// Complete. Like Ask, it must not run beside another call of the store.
	Pin()
	// Visit calls visit for each entry, until visit returns false. Call it once, after Pin.
	Visit(visit func(Found) bool) error
	// Release lets the rows go.
	Release()
}

// Progress says how far Collect has come.
type Progress int

const (
	// Complete means that the answer has all rows.
	Complete Progress = iota
	// Partial means that Collect must be called again.
	Partial
	// Changed means that the store has changed since Ask, and that the answer is of no use.
	Changed
	// TooLarge means that the rows take too much room. The answer lacks them. Such an answer is right
	// if a checkpoint begins at once, and Pin is called when the checkpoint is applied.
	TooLarge
)

// Ask asks an open store that nobody else uses meanwhile.
func Ask(live Live, q *Question, streamTime int64, visit func(Found) bool) (err error) {
	a, _, err := Begin(live, q, streamTime, math.MaxInt)
	if err != nil {
		return err
	}
	defer a.Release()
	return a.Visit(visit)
}

// Begin calls Ask, Collect and Pin of an open store. If the answer is not complete, it is not
// pinned.
func Begin(live Live, q *Question, streamTime int64, room int) (a Answer, complete bool, err error) {
	a, p, err := Continue(nil, math.MaxInt, live, q, streamTime, room)
	return a, p == Complete && err == nil, err
}

// Continue collects more rows of an answer, and pins the answer once it is complete. If the answer
// is nil, Continue begins one. A panic of the store becomes an error. So a question cannot harm the
// caller, which may be the goroutine of the task.
func Continue(
	a Answer, looks int, live Live, q *Question, streamTime int64, room int,
) (_ Answer, p Progress, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = panicked(p)
		}
	}()
	if a == nil {
		s, ok := live.(Queried)
		if !ok {
			return nil, Complete, ErrQuestion
		}
		a = s.Ask(q, streamTime, room)
	}
	if p = a.Collect(looks); p == Complete {
		a.Pin()
	}
	return a, p, nil
}

// Snapshot has the rows that a backend showed when the snapshot was taken. Many goroutines may use
// it, whatever happens to the backend. After Release, or when the backend is closed, a method may
// return an error, but no wrong rows. Close waits for calls that are running, so visit must not
// wait for anything.
type Snapshot interface {
	// Get and Scan read rows outside of segments, like those of a Backend.
	Get(slot uint16, key, dst []byte) (value []byte, ok bool, err error)
	Scan(slot uint16, from, to []byte, reverse bool, visit func(key, value []byte) bool) error
	// Segments, GetSegment and ScanSegment read segments, like those of a SegmentedBackend.
	Segments(slot uint16) []int64
	GetSegment(s Segment, key, dst []byte) (value []byte, ok bool, err error)
	ScanSegment(s Segment, from, to []byte, reverse bool, visit func(key, value []byte) bool) error
	// Release ends the use of the snapshot. Until then, the backend keeps rows that it no longer
	// needs.
	Release()
}

// View gives the readers of one store the committed state of all its tasks.
type View interface {
	// Err returns why the store cannot be read now, wherever its tasks are; nil if it can.
	Err() error
	// App returns the name of the application.
	App() string
	// Topic returns the topic to which the store's serdes are bound.
	Topic() string
	// Partitions returns the number of partitions of a topic; 0 if the topic is unknown.
	Partitions(topic string) int32
	// Producers returns the graph.KeyHash that has probably placed the keys of an input that declares
	// none. isSure is set if no key is known to be elsewhere. With mayWait, it reads the topic first
	// if it knows too little.
	Producers(ctx context.Context, topic string, mayWait bool) (hash uint8, isSure bool)
	// Tasks returns the number of tasks that have the store.
	Tasks() int32
	// Ask calls visit for what the task on a partition answers, until visit returns false.
	Ask(ctx context.Context, partition int32, q *Question, visit func(Found) bool) error
	// Owner returns the instance that runs the task on a partition.
	Owner(partition int32) (Owner, error)
}

// Read returns the public reader of a handle's store.
func Read(h Declared, v View) any {
	if d := Of(h); d != nil {
		return d.Read(v)
	}
	return ReadNone(h, v)
}

// ReadNone returns the reader of a handle that names no store. Package store sets it, because only
// package store knows the types of a handle.
var ReadNone func(h Declared, v View) any

// Texts is implemented by all public readers. It answers questions of people.
type Texts interface {
	// Text answers the parameters of a URL with entries that can be written as JSON. single says that
	// the question is about one entry, which may not exist. If the parameters are wrong, the error
	// wraps ErrQuestion.
	Text(ctx context.Context, q url.Values) (entries iter.Seq2[any, error], single bool, err error)
}

// Owner is the instance that runs a task.
type Owner struct {
	Process string // id that the instance keeps over restarts
	URL     string // at which other instances ask it; empty if they cannot
	IsHere  bool   // the instance is this one
}

// Locator returns the partition that the topic in front of a store has for a key. isGuess is set if
// producers may encode or hash the key in another way, and so put it elsewhere. mayWait is as in
// View.Producers.
type Locator[K any] func(ctx context.Context, key K, mayWait bool) (partition int32, isGuess bool, err error)

// KeyPartitioner returns the Locator of a store; nil if only the tasks know their keys.
type KeyPartitioner[K any] func(ctx context.Context, v View) (Locator[K], error)

// AnyPartitioner is a KeyPartitioner without its type.
type AnyPartitioner interface {
	// OfAny returns no function if the keys are of another type than t.
	OfAny(ctx context.Context, v View, t reflect.Type) (Locator[any], error)
}

// OfAny implements AnyPartitioner.
func (p KeyPartitioner[K]) OfAny(ctx context.Context, v View, t reflect.Type) (Locator[any], error) {
	if t != reflect.TypeFor[K]() {
		return nil, nil
	}
	of, err := p(ctx, v)
	if of == nil {
		return nil, err
	}
	return func(ctx context.Context, key any, mayWait bool) (int32, bool, error) {
		return of(ctx, key.(K), mayWait)
	}, nil
}
