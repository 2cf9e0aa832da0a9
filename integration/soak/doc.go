// Package soak shows that state is bounded. It runs one task with a store of each kind on disk, at
// an hour of event time per second. New keys come all the time, and old keys do not come again.
// After each step the package measures the entries of each store, the bytes on disk, and the heap.
//
//	go run ./cmd/soak            # a minute
//	go run ./cmd/soak -leak 64   # must fail
//
// The first third of a run is a warm-up: the disk reaches its final size only some compactions
// after the longest retention. The package divides the rest into two halves. The run fails if any
// lower quartile of the second half is more than Limit times that of the first half. A leak lifts
// the low values too, while a peak only shows that a step has met a compaction or a flush.
//
// The buffers in which Badger builds tables are measured apart from the rest of the heap. Their
// number depends on how many compactions have run at the same time, and has a limit of its own.
//
// The task and its stores are those of an application. There is no broker, which would take memory
// and disk too.
package soak
