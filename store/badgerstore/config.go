package badgerstore

import (
	"log/slog"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/diskfree"
)

// Config configures a Store. The zero value is ready to use.
type Config struct {
	// Memory is the memory for the memtables of the task's database, in bytes. 0 means 56 MiB. A
	// memtable takes between 0.5 and 64 MiB, and up to three and a half of them exist at a time. Each
	// large segment that is being written takes another 8 to 16 MiB.
	Memory int64
	// MinFree is the number of bytes that must stay free on the file system. Badger writes through
	// memory maps, and a full disk would kill the process with SIGBUS. So every write checks the
	// free space first. 0 means 128 MiB; a negative number disables the check.
	MinFree int64
	// LoadMemory is the memory for the rows of a bulk load, in bytes. Once it is full, the load
	// writes the rows to a temporary file. 0 means 64 MiB. If rows are longer, a few of them are in
	// memory at a time.
	LoadMemory int64
	// OpenSegments is the maximum number of segment databases that are open at a time, unless more
	// are in use. Each takes up to 12 MB of memory. 0 means 16.
	OpenSegments int
	// Verify makes Open read all tables and verify their checksums. This reads the whole store
	// once. Without Verify, each part is checked when it is read.
	Verify bool
	// Logger gets Badger's warnings and errors. nil means slog.Default().
	Logger *slog.Logger
	// Budget is the memory that the stores of the process share. If it is set, the store keeps copies
	// of rows that are found faster than in Badger, and reserves memory for finding them.
	Budget *state.Budget
	// BootID returns an id that changes whenever the machine restarts. If it returns "", only a
	// store that was closed cleanly is trusted. nil means the operating system's id.
	BootID func() string
	// BeforeWipe is called before Open or OpenOrWipe removes rows that are damaged or cannot be
	// trusted. If it returns an error, the rows stay, and the open fails with it. It may be nil.
	BeforeWipe func(reason string) error
	// Deprecated: SizeHint has no effect. The size on disk decides the layout of a store.
	SizeHint int64

	verdict *verdict // Open sets it

	fault           func(step string) error // tests: called before each step that changes the disk
	memtable        int64                   // tests: replaces the size computed from Memory
	segmentMemtable int64                   // tests: replaces defaultSegmentMemtable
	segmentRows     int64                   // tests: replaces the constant segmentRows
	segmentBytes    int64                   // tests: replaces the constant segmentBytes
	valueLog        int64                   // tests: size of a value log file
	copyFile        int64                   // tests: replaces smallFile
	tableNaps       int64                   // tests: replaces the constant tableNaps
	otherBadger     any                     // tests: replaces the database in the search for its private fields
	free            func(dir string) (int64, error)
}

const (
	minMemtable     = 512 << 10
	maxMemtable     = 64 << 20
	defaultMemory   = 56 << 20
	defaultMinFree  = 128 << 20
	defaultLoad     = 64 << 20
	defaultSegments = 16

	// A segment that reaches one of these sizes gets a database of its own. Removing the database
	// costs less than deleting so many rows.
	segmentRows  = 100_000
	segmentBytes = 8 << 20
	// Size of a segment's memtable. It must not become smaller in a later release, because Badger
	// cannot replay the log of a larger memtable.
	defaultSegmentMemtable = 8 << 20
	// Badger collects segmentRuns tables in the first level of a segment before it merges them into
	// the next one. That level may grow to segmentLevel, so most segments need no further level.
	// Each row is then written three or four times instead of ten, which halves the processor time
	// for writing a large segment. Reads have more tables to look at, but the filters of most
	// tables exclude the key at once.
	//
	// With a smaller segmentLevel, Badger would move that level on to a third one, table by table.
	// In the meantime it cannot merge the first level into it. It would merge the tables of the
	// first level with one another instead, which takes hundreds of megabytes of memory.
	segmentRuns  = 30
	segmentLevel = 512 << 20
	// Size of a segment's tables at every level. A merge builds about twelve tables at a time, and
	// needs six times the size of each in memory.
	segmentTable = 1 << 20
	// Size of a segment's cache of decompressed blocks.
	segmentCache = 1 << 20

	// Badger collects taskRuns tables in the first level of the task's database before it merges them
	// into the next one. With 5 instead, a store of 5 million rows takes 40 % more processor time for
	// its writes. With 30, scans take twice as long.
	taskRuns = 10

	// Size of the first level that rows are merged into, and of its tables. A store of ten times the
	// size has a further level, with tables of twice the size: 2 MiB in a store of 200 MiB, and 16
	// MiB in one of 100 GiB. A merge builds up to a dozen tables at a time, and takes twice the size
	// of each in memory. But if all tables were small, a large store would have more files than a
	// process can map.
	baseLevel = 32 << 20
	baseTable = 1 << 20
)

func (c Config) withDefaults() Config {
	def := func(p *int64, v int64) {
		if *p == 0 {
			*p = v
		}
	}
	def(&c.Memory, defaultMemory)
	def(&c.MinFree, defaultMinFree)
	def(&c.LoadMemory, defaultLoad)
	def(&c.memtable, min(max(c.Memory*2/7, minMemtable), maxMemtable))
	def(&c.segmentMemtable, defaultSegmentMemtable)
	def(&c.segmentRows, segmentRows)
	def(&c.segmentBytes, segmentBytes)
	def(&c.valueLog, 64<<20)
	def(&c.copyFile, smallFile)
	def(&c.tableNaps, tableNaps)
	if c.BeforeWipe == nil {
		c.BeforeWipe = func(string) error { return nil }
	}
	if c.OpenSegments <= 0 {
		c.OpenSegments = defaultSegments
	}
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	if c.BootID == nil {
		c.BootID = bootID
	}
	if c.free == nil {
		c.free = diskfree.Bytes
	}
	if c.fault == nil {
		c.fault = func(string) error { return nil }
	}
	return c
}

// badgerOptions returns the options for the database in dir.
func (c Config) badgerOptions(dir string, memtable int64) badger.Options {
	// A value up to the threshold must fit into a write request together with the longest key. A
	// request may take 15 % of the memtable.
	threshold := min(1<<20, memtable*15/100-(66<<10))
	return badger.DefaultOptions(dir).
		WithMemTableSize(memtable).
		WithNumMemtables(2).
		WithNumCompactors(2).
		WithNumLevelZeroTables(taskRuns).
		WithNumLevelZeroTablesStall(3 * taskRuns).
		WithCompression(options.None).
		WithBlockCacheSize(0).
		WithIndexCacheSize(0).
		WithValueThreshold(threshold).
		WithValueLogFileSize(c.valueLog).
		WithBaseLevelSize(baseLevel).
		WithBaseTableSize(baseTable).
		WithSyncWrites(false).
		WithDetectConflicts(false).
		WithNumVersionsToKeep(1).
		WithMetricsEnabled(false).
		WithChecksumVerificationMode(options.OnBlockRead).
		WithVerifyValueChecksum(true).
		WithLogger(&logger{to: c.Logger, dir: dir, verdict: c.verdict, cfg: c, ends: endsFile{dir: dir}})
}

// loadedTable returns the size of the tables of a bulk load of the given size, in bytes. All of
// them are in the last level.
func loadedTable(size int64) int64 { return min(max(size/2048, 2<<20), 32<<20) }

// segmentOptions returns the options for a segment's own database. A segment has many small rows.
// More than half of each row is overhead of Badger and of the store: times, versions and lengths,
// which are almost the same in all rows. Compression removes most of this overhead. It costs
// little, because a segment is often written and seldom read.
func (c Config) segmentOptions(dir string) badger.Options {
	o := c.badgerOptions(dir, c.segmentMemtable).
		WithNumMemtables(1).
		WithNumLevelZeroTables(segmentRuns).
		WithNumLevelZeroTablesStall(2 * segmentRuns).
		WithBaseLevelSize(segmentLevel).
		WithBaseTableSize(segmentTable).
		WithValueLogFileSize(1 << 20).
		WithCompression(options.Snappy).
		WithBlockCacheSize(segmentCache)
	o.TableSizeMultiplier = 1
	return o
}
