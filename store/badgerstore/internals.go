package badgerstore

import (
	"os"
	"reflect"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/skl"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/ristretto/v2/z"
)

// internals are the private fields of a database that its guard needs. Badger's API gives no way to
// read or replace its tables. Only this file knows the fields. It finds them by name
// and type, so a Badger with other fields gives an error.
//
// Run "make damage" after an upgrade of Badger: the guard also follows its debug messages.
type internals struct {
	db       reflect.Value
	lock     *sync.RWMutex // guards the memtables
	levels   []level
	manifest manifest
	discards discardStats
	buffers  **z.AllocatorPool // of flushes

	memtable, full reflect.Value
	listAt         uintptr // offset of the rows in a memtable

	nextTable  *atomic.Uint64 // id of the next table
	valuesLock *sync.RWMutex  // guards valuesFile
	valuesFile *uint32
}

// level is a level of Badger's LSM tree.
type level struct {
	*sync.RWMutex
	tables *[]*table.Table
}

// discardStats is the file in which Badger counts the garbage of each value log file.
type discardStats interface {
	sync.Locker
	Iterate(func(file, garbage uint64))
}

// field returns the field at the end of a path of names. It panics if there is none.
func field(v reflect.Value, path ...string) reflect.Value {
	for _, name := range path {
		v = reflect.Indirect(v).FieldByName(name)
	}
	return reflect.NewAt(v.Type(), v.Addr().UnsafePointer()).Elem()
}

func fieldOf[T any](v reflect.Value, path ...string) *T {
	return field(v, path...).Addr().Interface().(*T)
}

func internalsOf(db any) (found *internals, err error) {
	err = guarded(func() error {
		v := reflect.ValueOf(db)
		in := &internals{db: v, lock: fieldOf[sync.RWMutex](v, "lock"),
			manifest: manifest{fieldOf[sync.Mutex](v, "manifest", "appendLock"),
				fieldOf[*os.File](v, "manifest", "fp"), fieldOf[badger.Manifest](v, "manifest", "manifest")},
			discards:   field(v, "vlog", "discardStats").Interface().(discardStats),
			buffers:    fieldOf[*z.AllocatorPool](v, "allocPool"),
			nextTable:  fieldOf[atomic.Uint64](v, "lc", "nextFileID"),
			valuesLock: fieldOf[sync.RWMutex](v, "vlog", "filesLock"),
			valuesFile: fieldOf[uint32](v, "vlog", "maxFid"),
		}
		for _, l := range field(v, "lc", "levels").Seq2() {
			in.levels = append(in.levels, level{fieldOf[sync.RWMutex](l, "RWMutex"), fieldOf[[]*table.Table](l, "tables")})
		}
		in.memtableSize()
		in.logs() // a missing field must show now, and not in a checkpoint
		in.memtable, in.full = field(v, "mt"), field(v, "imm")
		in.listAt = uintptr(unsafe.Pointer(fieldOf[*skl.Skiplist](v, "mt", "sl"))) - in.memtable.Pointer()
		_ = reflect.Zero(in.full.Type()).Convert(reflect.SliceOf(in.memtable.Type())) // a flush may change in.full
		found = in
		return nil
	})
	return found, err
}

// memtables appends the rows of the memtables, the newest first. The caller calls DecrRef of each.
func (in *internals) memtables(dst []*skl.Skiplist) []*skl.Skiplist {
	in.lock.RLock()
	defer in.lock.RUnlock()
	for m, i := in.memtable, in.full.Len(); ; m, i = in.full.Index(i-1), i-1 {
		if !m.IsNil() { // it is after Badger has failed to create one
			list := *(**skl.Skiplist)(unsafe.Add(m.UnsafePointer(), in.listAt))
			list.IncrRef()
			dst = append(dst, list)
		}
		if i == 0 {
			return dst
		}
	}
}

func (in *internals) memtableSize() *int64 { return fieldOf[int64](in.db, "mt", "opt", "MemTableSize") }

// endMemtable makes the next write find the current memtable full. No write may be under way.
func (in *internals) endMemtable() { *in.memtableSize() = 0 }

// fullMemtables returns how many wait for their flush, and the log of the oldest.
func (in *internals) fullMemtables() (n int, log uint32) {
	in.lock.RLock()
	defer in.lock.RUnlock()
	if n = in.full.Len(); n > 0 {
		log = *fieldOf[uint32](in.full.Index(0), "wal", "fid")
	}
	return n, log
}

// logs returns the ends of the write-ahead logs, the newest first. No write may be under way.
func (in *internals) logs() []logEnd {
	in.lock.RLock()
	defer in.lock.RUnlock()
	end := func(m reflect.Value) logEnd {
		return logEnd{File: *fieldOf[uint32](m, "wal", "fid"), End: *fieldOf[uint32](m, "wal", "writeAt")}
	}
	all := []logEnd{end(field(in.db, "mt"))}
	for i := field(in.db, "imm").Len() - 1; i >= 0; i-- {
		all = append(all, end(field(in.db, "imm").Index(i)))
	}
	return all
}

// valueLog returns the number of the newest file of the value log.
func (in *internals) valueLog() uint32 {
	in.valuesLock.RLock()
	defer in.valuesLock.RUnlock()
	return *in.valuesFile
}

// takeLog hands the write-ahead log of a memtable to the guard. Badger may hold g.lock when it
// calls flushed. No write may be under way but the caller's.
func (g *guard) takeLog(memtable reflect.Value) (log uint32) {
	list, log := *fieldOf[*skl.Skiplist](memtable, "sl"), *fieldOf[uint32](memtable, "wal", "fid")
	g.fullLogs.add(log, list.OnClose)
	list.OnClose = func() { g.flushed(log) }
	return log
}

// takeReplayedLogs takes the logs that an earlier process has left. Some may be flushed already.
func (g *guard) takeReplayedLogs() {
	g.lock.Lock()
	defer g.lock.Unlock()
	oldest := *fieldOf[uint32](g.memtable, "wal", "fid")
	for _, m := range g.full.Seq2() {
		oldest = min(oldest, g.takeLog(m))
	}
	g.flushed(oldest - 1)
}
