// Package badgerstore is kolk's own backend on disk. It stores the rows of one task in Badger. kolk
// opens it for every task, and Config takes no other backend.
//
// The package is not for applications, and changes without notice.
//
// The changelog holds the same rows, and the changelog is authoritative. So this package never
// guesses how to repair a damaged directory. It empties a directory that it cannot trust, and the
// task restores its stores from the changelog.
//
// # Files
//
//	LOCK         locked by the process that has the store open; holds its process id
//	STATE        CLEAN, or RUNNING with the id of the machine's boot
//	IMAGE        the tables of a recent checkpoint, to which the store reverts after a power loss
//	rows/        the task's database: the rows of all its stores, and the checkpoint record
//	segments/    one database for each large segment, named slot_number_checkpoint
//	runs/        sorted temporary files of a bulk load
//
// The key of every row begins with the slot number of its store. A small segment has its rows in
// the task's database. A segment that reaches 100,000 rows or 8 MiB moves to a database of its own.
// To drop such a segment, the store only removes a directory. Badger creates large sparse files; du
// shows the space that they really take.
//
// # Checkpoints
//
// Every checkpoint has a new number, which is also Badger's version of the rows that the checkpoint
// writes. Apply writes the rows first, sorted by key. Then it writes the checkpoint record
// by itself. The record holds the number of rows in each store, the list of segments,
// and the caller's data. The checkpoint is valid once its record is written. A checkpoint of up to
// 1000 rows is a single transaction, record included. One that would fill half a memtable is
// written as a table at once, and so is one with a value that is too long for the memtable.
//
// Until Switch is called, reads see the previous checkpoint. Only after Switch may compactions drop
// the rows that were replaced.
//
// The counts of rows are exact. If the caller does not know whether a row replaces another one,
// Apply looks it up.
//
// # Reads and compactions
//
// Badger keeps the memtables and their logs, and all files have its format. This
// package reads and compacts the tables, with pread and a few blocks in memory. So a cold row costs
// one small read, and an idle store has no compactor. Tables grow with the store, up to 64 MiB.
//
// # Sizes
//
// These figures are computed for four tasks, keys of 16 bytes and values of 400:
//
//	state   open files  index always in memory  Config.Memory that keeps all indexes and filters
//	1 GB    130         0.2 MB                  100 MB
//	100 GB  1,600       14 MB                   2.5 GB
//	1 TB    15,000      140 MB                  25 GB
//
// A task has 16 data files, or one for each 64 MiB if that is more, 8 other files, and up to 30
// that wait for a compaction. A segment with a database of its own has as many, with up to 60
// waiting, and takes about 2 MB of memory. A task keeps up to 16 segments open.
//
// A row takes about 30 bytes on disk beside its key and value, so that very small rows exceed the
// usual four times their size. Keys that differ only near their end make indexes larger. A Bloom
// filter takes 10 to 20 bits for each key. A row that is not cached costs one read, or two if its
// index is not cached either. On Linux, the reads for queued records overlap if the store's key
// begins with the record's key. A restore needs space for the live rows and the uncompressed
// changelog.
//
// # Dead rows
//
// Ordinary compactions wait for new tables, so they would leave replaced and deleted rows in a
// small or quiet store. After each checkpoint, the store therefore compares each database with its
// live bytes. Beyond three times those, plus 32 MiB for a task or 256 KiB for a segment, it flushes
// the memtable and compacts all levels, table by table. The code calls that a sweep. A range of
// keys gets one too, once scans have spent as much on its dead rows as the sweep costs. A write
// that lacks disk space waits for a sweep before it returns ErrDiskFull.
//
// Releases up to 0.4.0 wrote long values to Badger's value log. Open moves them into tables and
// removes the log, beginning with the files that have only garbage.
//
// # Crashes
//
// If the process dies, no written row is lost, because the operating system has it. An unfinished
// checkpoint leaves rows whose version is higher than the record's number. Open finds these rows
// and reverts them to the last finished checkpoint. This takes about 5 µs a row; Opened.Undone
// counts the rows. If the process dies during this work, the next Open repeats it. The task then
// only has to read the changelog from the last checkpoint on.
//
// If the machine dies, any page that was not synced may be lost, and Badger does not notice every
// such loss. So a store that was not closed cleanly is trusted only until the machine restarts. A
// volume can also lose writes without a restart. Each write therefore syncs the small file ENDS,
// which tells Open how far the logs must go.
//
// A store of 64 MiB or more saves an image every 50 seconds: it flushes its memtables, lists its
// tables in IMAGE, and keeps them until the next image. If writes may be lost, Open calls
// Config.BeforeWipe and reverts the store to that image. A store without an image is emptied.
//
// An image copies no data, but the disk must honour fsync. It keeps the files that a compaction has
// replaced, with any erased rows, which can briefly double the usage. When the disk is nearly full,
// images are released first.
//
// Badger writes through memory maps, so a full disk would kill the process with a signal. Each
// write therefore checks the free space first, and returns ErrDiskFull while there is still some
// left. Other programs may fill the disk between the check and the write: leave Config.MinFree
// large enough.
//
// # Damage
//
// Each read and each compaction checks the blocks, index entries and Bloom filters that it uses.
// Each database has a file ENDS, by which Open finds logs that have lost their end. Damage is
// ErrCorrupt: Store.Damage reports it from then on, and the next Open empties the store.
//
// A compaction that fails for another reason changes nothing, and is tried again. Apply returns its
// error once too many tables wait.
//
// A file that is damaged between the check and its use by a goroutine of Badger can still kill the
// process. The next process finds the damage.
//
// All this needs private fields of Badger, and one of its debug messages. So the first Open of a
// process logs a warning if the program has a version that this package is not tested with.
//
// # Limits
//
//   - Rows have no time to live. The stores delete expired rows, by stream time.
//   - Only segments with a database of their own are compressed.
//   - Compactions copy long values like any others.
//   - With a Badger that lacks the private fields there are no sweeps, and long values go to the
//     value log. Their space is freed only by an Open with the tested version.
//   - On systems other than Linux and macOS, only a store that was closed cleanly is trusted.
//   - On systems other than these and Windows, the only lock is Badger's own, and the free space is
//     not checked.
package badgerstore
