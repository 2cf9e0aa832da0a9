package badgerstore

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/fb"
	"github.com/dgraph-io/badger/v4/skl"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/ristretto/v2/z"
)

// internals are the private fields of a database that its guard needs. Badger's API does not say
// which bytes a read or a compaction uses. Only this file knows the fields. It finds them by name
// and type, so a Badger with other fields gives an error.
//
// Run "make damage" after an upgrade of Badger: the guard also follows its debug messages.
type internals struct {
	db       reflect.Value
	lock     *sync.RWMutex // guards the memtables
	levels   []level
	picking  *sync.RWMutex       // guards inputs; no compaction begins while it is held
	inputs   map[uint64]struct{} // ids of the tables that are being compacted
	discards discardStats

	nextTable  *atomic.Uint64 // id of the next table
	valuesLock *sync.RWMutex  // guards valuesFile
	valuesFile *uint32
}

// level is a level of Badger's LSM tree.
type level struct {
	*sync.RWMutex
	tables *[]*table.Table
}

func (l level) hasTables() bool {
	l.RLock()
	defer l.RUnlock()
	return len(*l.tables) > 0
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
			picking:    fieldOf[sync.RWMutex](v, "lc", "cstatus", "RWMutex"),
			inputs:     *fieldOf[map[uint64]struct{}](v, "lc", "cstatus", "tables"),
			discards:   field(v, "vlog", "discardStats").Interface().(discardStats),
			nextTable:  fieldOf[atomic.Uint64](v, "lc", "nextFileID"),
			valuesLock: fieldOf[sync.RWMutex](v, "vlog", "filesLock"),
			valuesFile: fieldOf[uint32](v, "vlog", "maxFid"),
		}
		for _, l := range field(v, "lc", "levels").Seq2() {
			in.levels = append(in.levels, level{fieldOf[sync.RWMutex](l, "RWMutex"), fieldOf[[]*table.Table](l, "tables")})
		}
		in.logs() // a missing field must show now, and not in a checkpoint
		fieldOf[*skl.Skiplist](v, "mt", "sl")
		checkDamageFields(reflect.TypeFor[badger.Item](), reflect.TypeFor[table.Table]())
		found = in
		return nil
	})
	return found, err
}

// pinned are tables by level. Badger does not remove their files before release.
type pinned [][]*table.Table

// pin returns the tables that may have keys with a prefix, and versions from since on. A compaction
// moves rows only to later levels, so no row is missed.
func (in *internals) pin(prefix []byte, since uint64) pinned {
	order := func(key []byte) int { return bytes.Compare(key[:min(len(key), len(prefix))], prefix) }
	all := make(pinned, len(in.levels))
	for i, l := range in.levels {
		l.RLock()
		tables := *l.tables
		if i > 0 { // in the order of their keys
			tables = tables[sort.Search(len(tables), func(j int) bool { return order(lastKey(tables[j])) >= 0 }):]
			tables = tables[:sort.Search(len(tables), func(j int) bool { return order(firstKey(tables[j])) > 0 })]
		}
		all[i] = make([]*table.Table, 0, len(tables))
		for _, t := range tables {
			if (i > 0 || order(firstKey(t)) <= 0 && order(lastKey(t)) >= 0) && (since == 0 || t.MaxVersion() >= since) {
				t.IncrRef()
				all[i] = append(all[i], t)
			}
		}
		l.RUnlock()
	}
	return all
}

func (p pinned) flat() []*table.Table { return slices.Concat(p...) }

func (p pinned) release() {
	for _, tables := range p {
		for _, t := range tables {
			_ = t.DecrRef() // the next open removes a file that is left
		}
	}
}

// unflushed returns the number of full memtables. The caller holds in.lock.
func (in *internals) unflushed() int { return field(in.db, "imm").Len() }

// logs returns the ends of the write-ahead logs, the newest first. No write may be under way.
func (in *internals) logs() []logEnd {
	in.lock.RLock()
	defer in.lock.RUnlock()
	end := func(m reflect.Value) logEnd {
		return logEnd{File: *fieldOf[uint32](m, "wal", "fid"), End: *fieldOf[uint32](m, "wal", "writeAt")}
	}
	all := []logEnd{end(field(in.db, "mt"))}
	for i := in.unflushed() - 1; i >= 0; i-- {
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

// afterFlush makes Badger call f before it removes the write-ahead log of the current memtable.
// Badger may hold in.lock then. No write may be under way but the caller's.
func (in *internals) afterFlush(f func(log uint32)) { beforeRemoval(field(in.db, "mt"), f) }

// afterReplay is afterFlush for the logs that an earlier process has left. It calls f at once for
// those that are flushed already.
func (in *internals) afterReplay(f func(log uint32)) {
	in.lock.Lock()
	defer in.lock.Unlock()
	oldest := *fieldOf[uint32](in.db, "mt", "wal", "fid")
	for _, m := range field(in.db, "imm").Seq2() {
		oldest = min(oldest, beforeRemoval(m, f))
	}
	f(oldest - 1)
}

func beforeRemoval(memtable reflect.Value, f func(log uint32)) (log uint32) {
	list, log := *fieldOf[*skl.Skiplist](memtable, "sl"), *fieldOf[uint32](memtable, "wal", "fid")
	remove := list.OnClose
	list.OnClose = func() { f(log); remove() }
	return log
}

// checkDamageFields panics if unlockValueLog or hide would. They run only once a file is damaged,
// which is too late for a warning.
func checkDamageFields(item, table reflect.Type) {
	checkField[sync.RWMutex](item, "txn", "db", "vlog", "filesLock")
	checkField[*z.MmapFile](item, "txn", "db", "vlog", "filesMap", "MmapFile")
	checkField[sync.RWMutex](item, "txn", "db", "vlog", "filesMap", "lock")
	checkField[int](table, "_cheap", "OffsetsLength")
	checkField[*fb.TableIndex](table, "_index")
}

// checkField panics unless a path of names leads from t to a T, through pointers and maps.
func checkField[T any](t reflect.Type, path ...string) {
	at := t
	for _, name := range path {
		for at != nil && (at.Kind() == reflect.Pointer || at.Kind() == reflect.Map) {
			at = at.Elem()
		}
		if at != nil {
			f, _ := at.FieldByName(name)
			at = f.Type
		}
	}
	if want := reflect.TypeFor[T](); at != want {
		panic(fmt.Errorf("%v has no field %v of type %v", t, path, want))
	}
}

// unlockValueLog releases the read lock of the value log file that is mapped at an address. Badger
// keeps the lock if a read faults, and Close would wait for it for ever.
func unlockValueLog(item *badger.Item, address uintptr) {
	log := field(reflect.ValueOf(item), "txn", "db", "vlog")
	files := fieldOf[sync.RWMutex](log, "filesLock")
	files.RLock()
	defer files.RUnlock()
	for _, f := range field(log, "filesMap").Seq2() {
		data := (*fieldOf[*z.MmapFile](f, "MmapFile")).Data
		if address-uintptr(unsafe.Pointer(unsafe.SliceData(data))) < uintptr(len(data)) {
			fieldOf[sync.RWMutex](f, "lock").RUnlock()
		}
	}
}

// hide makes a table look empty, so that a compaction does not panic on its bytes. With index, the
// table also gets an index without fields. A reader sees either word old or new, and both are safe.
//
//go:norace
func hide(t *table.Table, index bool) {
	v := reflect.ValueOf(t)
	*fieldOf[int](v, "_cheap", "OffsetsLength") = 0
	if index {
		*fieldOf[*fb.TableIndex](v, "_index") = emptyIndex
	}
}

var emptyIndex = fb.GetRootAsTableIndex(make([]byte, 8), 0)
