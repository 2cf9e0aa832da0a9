package processor

// Processor is your code for one task. Each task makes its own, and a new one after an aborted
// transaction. So the fields need no locks.
//
// If Process returns an error or panics, the policy of topology.OnError decides:
//
//   - Stop, the default: the application stops and the transaction is undone.
//   - Skip, DeadLetter: the record goes no further, as in Kafka Streams. Everything that was
//     already done with the record stays: the work of the operators before, and whatever Process
//     itself wrote to stores and forwarded.
//
// So a processor that must do all or nothing should check first and write last.
type Processor[K comparable, V any, K2 comparable, V2 any] interface {
	// Process handles one record. Timers of the same processor may use ctx later.
	Process(ctx *Context[K2, V2], r Record[K, V]) error
}

// FixedKeyProcessor is a Processor that keeps the keys of its records; see Stream.ProcessValues in
// package topology. The operators downstream need no repartition topic.
type FixedKeyProcessor[K comparable, V any, V2 any] interface {
	// Process handles one record.
	Process(ctx *FixedKeyContext[K, V2], r FixedKeyRecord[K, V]) error
}

// Initializer is implemented by processors that open stores or start timers. Init is called before
// the first record, when the stores have all committed entries. An error ends the task.
//
// Init may write to the stores. It must not forward records: every restart and every aborted
// transaction would send them again. Before the first record of a partition no event time is known,
// so an entry with a TTL that Init writes then expires with this record.
//
// Build rejects an Init or a Close with any other signature, because it would never be called. If
// the function that makes the processor returns an interface, the task fails when it begins.
type Initializer[K2 comparable, V2 any] interface {
	Init(ctx *Context[K2, V2]) error
}

// FixedKeyInitializer is the Initializer of a FixedKeyProcessor.
type FixedKeyInitializer[K comparable, V2 any] interface {
	Init(ctx *FixedKeyContext[K, V2]) error
}

// Closer is implemented by processors that must release something. Close is called when the task is
// closed, and before the task replaces the processor by a new one. It is not called if Init has
// failed. Close may read stores, but must not write to them or forward records.
type Closer interface{ Close() error }

// Output is an additional output of a processor, with a name and its own types.
type Output[K comparable, V any] struct{ name string }

// NewOutput declares an additional output. Forward to it with Context.ForwardTo. Processed.Output
// of package topology returns its stream. The name must be unique within the processor.
func NewOutput[K comparable, V any](name string) Output[K, V] { return Output[K, V]{name} }

// Name returns the name of the output.
func (o Output[K, V]) Name() string { return o.name }
