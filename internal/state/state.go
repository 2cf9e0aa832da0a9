package state

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
)

// Decl is the declaration of a store, before any task opens the store.
type Decl struct {
	Name     string // as declared
	OldName  string // the name before the store was renamed, which its topics and rows keep; else empty
	Fresh    bool   // the store starts empty, although one of the same format is gone from the topology
	Derived  bool   // only an operator uses the store: users can neither set options for it nor read it
	Version  int    // 0 if none was given
	Kind     string // such as "keyvalue"; part of meta.StoreFormat
	Key      string // name of the key's serde, for meta.StoreFormat
	Value    string // name of the value's serde, for meta.StoreFormat
	TTL      int64  // time from an entry's last write until it expires, in ms of stream time; 0 means none
	Expected int64  // number of entries, from FiniteKeys or Expect; 0 if unknown
	// KeySerdes and ValueSerdes are the serdes whose bytes are in the rows, for their JSON types.
	KeySerdes, ValueSerdes []any
	// Misreads takes another meta.StoreFormat with the same hash. Its result says why the operator
	// would misread a value of that format, and is nil if it reads all. Misreads may be nil.
	Misreads func(format string) func(value []byte) error
	// Layout describes the rows to tools.
	Layout Layout
	// Elements is set if the store has many rows for each key.
	Elements *Elements
	// IsIndexed says that another store describes the rows, so only their operator may write them.
	IsIndexed bool
	// Retention is how long state is needed, in ms of event time. For a versioned store it is the
	// history, for a window the time after its start, and for a session the time after its end.
	// Other kinds of stores have 0.
	Retention int64
	// Beyond is how much longer than Retention the store keeps its entries, in ms. The changelog
	// keeps them longer in any case.
	Beyond int64
	// Cell is the length in ms of the pieces of time by which a deduplication names its rows. If
	// the length changes, the store is restored from the changelog. Other stores have 0.
	Cell int64
	// Ends returns the end of the window that starts at start, both in ms. Only window stores have
	// it.
	Ends func(start int64) int64
	// WindowEnds is set if the entries are slices, whose ends Ends returns. It is Ends for the windows
	// that are made of them.
	WindowEnds func(start int64) int64
	// Windows is set for the windows of a table, unless they are Sliced or sessions.
	Windows Windowing
	// SplitGap is the gap in ms of sessions with a MaxLength, and else 0. Where such a session begins
	// depends on the ones of its key before it, back to a longer pause.
	SplitGap int64
	// IsLate reports whether a record misses a window, or the horizon, at a stream time of the
	// store's operator. Only windowed aggregations and deduplications have it.
	IsLate func(at, streamTime int64) bool
	// IsLost is IsLate for a record that is sure to miss all windows. It is nil if that is never sure.
	IsLost func(at, streamTime int64) bool
	// NoLoad says that the store cannot be restored by a bulk load, but only with Restore. It is
	// set if restoring a record needs the records before it.
	NoLoad   bool
	InMemory bool // the backend is in memory
	// KeepsDecoded says that the user vouches for aggregates that stay decoded: see rows.Keeper.
	KeepsDecoded bool
	// Segmented says that the backend has the store's rows in segments, except for a few.
	Segmented bool
	// Source is the user's topic that serves as changelog. If it is empty, the store has a
	// changelog of its own.
	Source string
	// Config has the topic configurations that the user has set for the changelog.
	Config map[string]string
	// Format is the version of the values' layout, or 0 if the layout has no versions. Each
	// changelog record with a value has the version in the header "v", as one byte.
	Format byte
	// Upgrade converts the value of a changelog record to the present layout. It is set if Format
	// is, and is called before Restore and Load.
	Upgrade func(Logged) ([]byte, error)
	// Own says that Kafka Streams has no store of this kind. If Kafka Streams has run the
	// application for a while, the store lacks the records of that time.
	Own bool
	// MayLag says that the operator copes with a store that lacks records: see carried.Facts.Since.
	// So it may be added to state that was written without it.
	MayLag bool
	// Faults lists what is wrong with the declaration. Build reports it.
	Faults []Fault
	// Place is the file and the line of the declaration, as in "main.go:12".
	Place string
	// Open returns a task's store. Unless the store is an Opener, it also implements the store's
	// public interface. Open does no I/O.
	Open func(Env) Live
	// Bind tells the serdes the topic of the store's records, and returns the function to call
	// instead of Open. Bind is nil if no serde needs the topic. It may use the network until ctx
	// ends. Its errors are of type *Unbound.
	Bind func(ctx context.Context, topic string) (func(Env) Live, error)
	// DecodeKey returns the key of a changelog record, without its window, for people to read. It is
	// nil for the store of a suppression.
	DecodeKey func(key []byte) (any, error)
	// Read returns the store's public reader, which reads committed state.
	Read func(View) any
	// KeyPartitioner is a KeyPartitioner of the key's type. It is nil if only the tasks know which
	// keys they have, as for the stores of processors.
	KeyPartitioner any
	// Placement says how keys get their partitions, if the topic upstream follows another one. It is
	// part of meta.StoreFormat, because rows do not move.
	Placement string
}

// HasRetention reports whether the store drops entries that are older than Retention. That may be
// 0: a join of equal times keeps its records only for Beyond.
func (d *Decl) HasRetention() bool { return d.Retention > 0 || d.Beyond > 0 }

// Life returns for how long the store needs an entry, in ms of event time. It is 0 only if entries
// do not expire.
func (d *Decl) Life() int64 { return cmp.Or(max(d.Retention, d.TTL), d.Beyond) }

// OpenAt opens a store whose records are in the given topic.
func (d *Decl) OpenAt(ctx context.Context, topic string, env Env) (Live, error) {
	if d.Bind == nil {
		return d.Open(env), nil
	}
	open, err := d.Bind(ctx, topic)
	if err != nil {
		return nil, err
	}
	return open(env), nil
}

// Unbound is the error of a serde that needs to know its topic and could not prepare for it. An
// example is a serde that asks a schema registry.
type Unbound struct {
	Topic string
	Key   bool
	Err   error
}

// Error names the serde and the cause.
func (e *Unbound) Error() string {
	what := "value"
	if e.Key {
		what = "key"
	}
	return fmt.Sprintf("prepare the serde of the %s of topic %q: %v", what, e.Topic, e.Err)
}

// Unwrap returns the serde's own error.
func (e *Unbound) Unwrap() error { return e.Err }

// Fault is a mistake in a declaration, and its remedy.
type Fault struct{ Problem, Remedy string }

// Logged is a record of a changelog.
type Logged struct {
	Value     []byte
	Version   byte // value of the header "v"; 0 if there is none
	At        int64
	Offset    int64
	Topic     string
	Partition int32
}

// NoTime is the time of changelog records that get the time of their sending.
const NoTime = -1

// Full returns the store's name with its version, as it is in the names of topics and directories.
func (d *Decl) Full() string {
	name := cmp.Or(d.OldName, d.Name)
	if d.Version == 0 {
		return name
	}
	return fmt.Sprintf("%s-v%d", name, d.Version)
}

// Before returns the old name of something that is named after the store, for a store that was
// renamed. Examples are the repartition topic before a count, and the second store of a join. If
// store "totals-left" was "sums-left" before, then Before("totals-right") returns "sums-right".
func (d *Decl) Before(name string) string {
	if d.OldName == "" {
		return name
	}
	end := 0 // length of the common end of both names
	for end < min(len(d.OldName), len(d.Name)) && d.OldName[len(d.OldName)-1-end] == d.Name[len(d.Name)-1-end] {
		end++
	}
	rest, ok := strings.CutPrefix(name, d.Name[:len(d.Name)-end])
	if !ok {
		return name
	}
	return d.OldName[:len(d.OldName)-end] + rest
}

// SegmentLength returns the length of the segments of a new store, which keeps its entries for
// retention. Both are in ms. A segment covers half the retention, as in Kafka Streams, and at least
// a minute. So at most a third of the rows on disk have expired.
func SegmentLength(retention int64) int64 { return max(retention/2, 60_000) }

// Env is what a task provides to a store.
type Env struct {
	// Slot is the first of the store's two slots in the task's backend, and is even. The first slot
	// has the rows. The second slot has what the store needs to find the rows by time. So
	// Backend.Count(Slot) counts only rows.
	Slot uint16
	// Segment is the length of the store's segments in the backend, in ms. Zero means
	// SegmentLength.
	Segment int64
	// Keep, if set, adjusts when entries expire. The engine changes it only between two calls of
	// the store.
	Keep *Keep
	// Backend holds the applied rows.
	Backend Backend
	// Global, if set, has the rows of a key-value store instead, which then refuses writes.
	Global Rows
	// KeepsAborted is set if the changelog keeps what was flushed before a Rollback: without
	// transactions.
	KeepsAborted bool
	// TakesOldRows makes a versioned store take a version from before its history, if the key has no
	// newer one. Kafka Streams refuses all of them.
	TakesOldRows bool
	// Budget is the memory that all stores of the process share.
	Budget *Budget
	// Now returns the time of the record that is being processed, or stream time in a timer, in ms
	// since 1970.
	Now func() int64
	// StreamTime returns the largest time that the task has processed, in ms; -1 before the first
	// record.
	StreamTime func() int64
	// Queue, if set, lets the store read ahead.
	Queue Queue
	// Drop counts a record that the store refused.
	Drop func(reason string)
	// Deleted, if set, is called for every entry that expires, with the encoded key, so that a
	// table can send the delete on. Expire calls it in order of expiry, then of key. Table.Modify
	// calls it if the entry to modify has expired.
	//
	// During the call the entry still exists: Table.Lookup returns it. The store deletes the entry
	// afterwards. Deleted may write to the store only if nothing calls Table.Modify on it.
	Deleted func(key []byte)
}

// Live is a task's store as the commit cycle uses it. Only the task's goroutine may call it. The
// rows that Freeze returned are also read by the checkpoint's goroutine, until Applied.
//
// If a read or a write fails, the method does not return, but panics with a Broken. The panic ends
// the call of the task. Every later call panics too.
type Live interface {
	// Flush calls write for every dirty entry, once for each key, in the order of first write. So
	// the same input gives the same order. A nil value is a delete. key and value stay valid and
	// unchanged until Committed or Rollback.
	//
	// Flush may be called again before Committed, after further writes. It then passes on only what
	// has changed since.
	//
	// If a value cannot be encoded, Flush returns an error. After the Rollback, the write of that
	// value panics with a Failed.
	Flush(write func(key, value []byte, at int64) error) error
	// Committed makes the flushed entries committed. All dirty entries must have been flushed.
	Committed()
	// Rollback undoes the writes of the open transaction, because the transaction was aborted.
	Rollback()
	// Freeze moves the committed entries into the frozen layer. It returns their rows as at most
	// one batch for each of the store's slots, or nil if there is nothing to apply. There is at
	// most one frozen layer at a time. Nobody changes the rows' bytes until Applied.
	Freeze() []Batch
	// Applied removes the frozen layer. Call it right after Backend.Switch, which makes the backend
	// show the rows.
	Applied()
	// Restore adds a committed changelog record to the committed entries. A nil value is a delete.
	// Call it in the order of the records.
	Restore(key, value []byte, at int64) error
	// Load is like Restore, but passes the row to the bulk loader of an empty backend, and not to
	// memory. Do not call it for a store whose Decl has NoLoad.
	Load(to Loader, key, value []byte, at int64) error
	// Expire deletes entries whose TTL has passed at the given stream time, at most limit of them.
	// The deletes are dirty entries. Expire reports whether there is more to delete. Stores without
	// TTL do nothing.
	Expire(streamTime int64, limit int) (more bool)
	// Stats returns the size of the store after the last write. It does no I/O.
	Stats() Stats
	// Close gives the store's memory back to the budget. Every later call panics.
	Close()
}

// Stats is the size of a store.
type Stats struct {
	// Entries is the number of entries, dirty ones included. An entry that was written without
	// being read counts as new, until the next checkpoint has looked for its row. The store's Len
	// is exact.
	Entries int64
	Unsure  int64 // how many entries may count twice for that reason
	Bytes   int64 // bytes of the encoded keys and values at the last commit
	Dirty   int64 // bytes of memory for dirty entries, which the next commit must flush
	Pending int64 // bytes of memory for pending entries: committed, and not in the backend yet
	// Held is the memory in bytes that cannot be evicted before the next checkpoint: Pending, and
	// the other memory for the same entries.
	Held    int64
	Memory  int64 // bytes of memory in total, clean entries included
	Expired int64 // entries that have expired since the store was opened
}

// Sure returns Entries and Bytes for reports, in which no entry may count twice. They may lack new
// entries since the last checkpoint.
func (s Stats) Sure() (entries, bytes int64) {
	if s.Unsure == 0 {
		return s.Entries, s.Bytes
	}
	if s.Unsure >= s.Entries { // the others were deleted
		return 0, 0
	}
	return s.Entries - s.Unsure, s.Bytes - s.Bytes/s.Entries*s.Unsure
}

// Row is a row to write to the backend.
type Row struct {
	Key   []byte
	Value []byte // nil is a delete
	// Known says that Was is set. Was is the length of key and value of the row that the backend
	// had before, or -1 if there was none. The backend looks for the old row if Known is false, so
	// that its counts stay exact.
	Known bool
	Was   int64
}

// Batch holds the rows to write to one slot.
type Batch struct {
	Slot uint16
	Rows []Row // ascending by key, each key once
}

// The largest key and value that a backend takes, in bytes. Apply and Put return ErrTooLarge for
// larger ones.
const (
	MaxKey   = 64_000
	MaxValue = 64 << 20
)

// ErrTooLarge is the error for a row with a key over MaxKey or a value over MaxValue.
var ErrTooLarge = errors.New("row too large for the store's backend")

// Backend holds the rows of all stores of one task, as of the last checkpoint.
//
// One goroutine at a time may call Apply, Load or Close. At the same time, one other goroutine may
// call Get, Scan, Count and Switch. It sees the rows as they were at its last Switch, or when the
// backend was opened. Close does not wait for reads: they must have ended.
type Backend interface {
	// Data returns the data of the last finished checkpoint, even before Switch, or nil if there is
	// no checkpoint. Only the goroutine that calls Apply may call it.
	Data() []byte
	// Get appends the row's value to dst. If there is no such row, ok is false and Get returns dst
	// unchanged.
	Get(slot uint16, key, dst []byte) (value []byte, ok bool, err error)
	// Scan calls visit for the rows with from <= key < to, ascending or descending, until visit
	// returns false. A nil bound means the end of the store. An empty bound that is not nil is a
	// key like any other. key and value are valid only during the call. visit may call Get and
	// Scan.
	Scan(slot uint16, from, to []byte, reverse bool, visit func(key, value []byte) bool) error
	// Count returns the number of rows of a slot, and the bytes of their keys and values. It
	// includes the rows in segments. Like Get and Scan, it sees the rows as of the last Switch.
	Count(slot uint16) (rows, bytes int64)
	// Apply writes the batches, at most one for each slot, and data as one checkpoint. After a
	// crash, the backend has either all of it or nothing. Reads see the rows only after Switch.
	// Apply does not use the bytes any more once it has returned. After an error, the backend must
	// be closed and opened again, which undoes the write.
	Apply(batches []Batch, data []byte) error
	// Switch makes reads see the rows of the last Apply.
	Switch()
	// Snapshot returns the rows that Get and Scan see now, for other goroutines. The goroutine that
	// calls Switch may call it.
	Snapshot() Snapshot
	// Load starts a bulk load into a backend without rows. A SegmentedBackend returns a SegmentLoader.
	Load() (Loader, error)
	// Close closes the backend. clean says that everything that was committed has been applied. The
	// backend ignores clean after an error.
	Close(clean bool) error
}

// Loader fills an empty backend fast. Rows may come in any order. The last row of a key wins, and a
// nil value deletes. After a crash before Finish has returned, the backend is empty and has no
// data. After an error, only Abort may be called, and then the backend must be closed.
type Loader interface {
	// Put adds a row. It copies key and value.
	Put(slot uint16, key, value []byte) error
	// Finish turns the rows and data into a checkpoint, which reads see at once.
	Finish(data []byte) error
	// Written returns the part of the rows that Finish has written so far, from 0 to 1. Any goroutine
	// may call it.
	Written() float64
	// Abort discards the rows. It does nothing after Finish.
	Abort() error
}

// SegmentLoader is a Loader that also takes rows of segments.
type SegmentLoader interface {
	Loader
	// PutSegment adds a row to a segment. It copies key and value.
	PutSegment(s Segment, key, value []byte) error
}

// SegmentedBackend is a Backend whose stores can keep rows in segments. A whole segment is dropped
// in a short time, whatever its size. The rows of segments are separate from the store's other
// rows: Get and Scan do not see them. A segment exists while it has rows. It ends when it is
// dropped, or when its last row is deleted.
type SegmentedBackend interface {
	Backend
	// ApplySegments is like Apply, but also writes rows to segments and drops segments, as part of
	// the same checkpoint. Each segment has at most one batch.
	//
	// Drops come first. So if a segment is dropped and also has a batch, the segment has only the
	// rows of the batch afterwards. Was of these rows is -1. Dropping a segment that does not exist
	// does nothing.
	ApplySegments(batches []Batch, segments []SegmentBatch, drop []Segment, data []byte) error
	// Segments returns the numbers of a slot's segments in ascending order, as reads see them.
	Segments(slot uint16) []int64
	// GetSegment is like Get, for a row of a segment.
	GetSegment(s Segment, key, dst []byte) (value []byte, ok bool, err error)
	// ScanSegment is like Scan, for the rows of a segment.
	ScanSegment(s Segment, from, to []byte, reverse bool, visit func(key, value []byte) bool) error
}

// Segment identifies a segment of a store.
type Segment struct {
	Slot   uint16
	Number int64 // such as a window's start divided by the segment's length; ascending in time
}

// SegmentBatch holds the rows to write to one segment.
type SegmentBatch struct {
	Segment Segment
	Rows    []Row // ascending by key, each key once
}

// Broken is the value with which a store panics when its backend has failed. The engine turns it
// into an error of the task.
type Broken struct {
	Store string
	Err   error
}

// Error names the store and the cause.
func (b Broken) Error() string { return fmt.Sprintf("store %q failed: %v", b.Store, b.Err) }

// Unwrap returns the cause.
func (b Broken) Unwrap() error { return b.Err }

// Failed is the value with which a store panics when it refuses a call, for example because a key
// or value cannot be encoded. The record has failed, and the store is as it was before the call.
type Failed struct {
	Store string
	Err   error
}

// Error names the store and the cause.
func (f Failed) Error() string { return fmt.Sprintf("store %q: %v", f.Store, f.Err) }

// Unwrap returns the cause.
func (f Failed) Unwrap() error { return f.Err }

// panicked returns the error for the panic of a store, or of a serde that the store called.
func panicked(p any) error {
	switch p := p.(type) {
	case Broken:
		return p
	case Failed:
		return p
	}
	return fmt.Errorf("panic: %v", p)
}

// Declared is implemented by types that embed Hook.
type Declared interface{ declared() *Decl }

// Hook carries a declaration inside a public handle.
type Hook struct{ decl *Decl }

// Of returns the declaration of a handle.
func Of(d Declared) *Decl { return d.declared() }

// HookOf returns the Hook for a handle.
func HookOf(d *Decl) Hook { return Hook{d} }

func (h Hook) declared() *Decl { return h.decl }
