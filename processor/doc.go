// Package processor is the layer below the operators of package topology. Use it for computations
// that those operators do not offer. A processor gets a typed stream and returns one, so it can be
// mixed with the other operators.
//
// A processor is a type with a Process method. It declares its stores as handles, and the handles
// are passed to Stream.Process. The processor opens its stores in Init:
//
//	var lastSeen = store.NewKeyValue("last-seen", serde.String(), serde.Int64(),
//		store.TTL(24*time.Hour))
//
//	type watch struct{ seen store.KeyValue[string, int64] }
//
//	func (w *watch) Init(ctx *processor.Context[string, string]) error {
//		w.seen = ctx.Store(lastSeen)
//		ctx.Every(time.Minute, processor.StreamTime, func(now time.Time) error { ... })
//		return nil
//	}
//
//	func (w *watch) Process(
//		ctx *processor.Context[string, string], r processor.Record[string, Event],
//	) error {
//		w.seen.Put(r.Key, r.Value.ID)
//		ctx.Forward(r.WithValue("seen"))
//		return nil
//	}
//
//	stream.Process("watch", func() *watch { return new(watch) }, lastSeen)
//
// Each task has its own processor, and each task runs in one goroutine. So the fields of a
// processor need no locks, and a Context must not be used in other goroutines. When a transaction
// is aborted, the task makes new processors. So nothing that a processor remembered from undone
// records stays. Whatever must survive belongs in a store.
//
// For state that grows with the records of a key, use store.NewMap or store.NewList. For a deadline
// of each key, use store.NewTimers and Context.Timers.
//
// Stream time is shared by the keys of a partition. So punctual devices fire the timers of one that
// uploads late, unless Stream.InOrder comes before the processor. A record that is later than its
// wait can still set a timer in the past, which fires at once: compare with Context.StreamTime
// first.
//
// A FixedKeyProcessor cannot change the keys of its records. So the operators downstream need no
// repartition topic.
package processor
