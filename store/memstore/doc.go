// Package memstore is kolk's own backend in memory. It keeps the rows of stores that are declared
// with store.InMemory, and those of tests.
//
// The package is not for applications, and changes without notice.
//
// A checkpoint is a new root of copy-on-write trees. So the time to apply a checkpoint depends only
// on the number of its rows. Meanwhile, reads of the previous checkpoint go on. Nothing is written
// to disk. When an instance starts again, it restores such a store completely from its changelog.
//
// # Crashes in tests
//
// A Disk stands for the directory of a store on disk. It outlives the Store that is open on it. So
// a test can let a process die, with or without the checkpoint that was being written, and check
// what the next process finds:
//
//	disk := memstore.NewDisk()
//	store := disk.Open()
//	...
//	store = disk.Open() // the first store was killed; it cannot write any more
//
// With Disk.Fault, the process dies during a checkpoint.
package memstore
