package badgerstore

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/dgraph-io/badger/v4"
)

// logger passes Badger's warnings and errors to slog. It drops the other messages, which report
// ordinary work, after the guard has heard them.
type logger struct {
	to        *slog.Logger
	dir       string
	isClosing atomic.Bool
	flushErr  atomic.Pointer[string] // why the last memtable could not be written

	verdict *verdict
	cfg     Config
	ends    endsFile
	guard   atomic.Pointer[guard]
	// Without a guard, checkAll checks all tables before the first compaction ends. No compaction may
	// remove a table meanwhile.
	unguarded sync.Once
	checkAll  func()
}

// Errorf logs an error of Badger. While the database is being closed, a failed write of a memtable
// also ends the goroutine that writes memtables. Otherwise Badger would repeat the write until it
// succeeds, and Close would wait: for ever if the directory is gone or read-only. The goroutine
// holds no lock while it reports the error, and a deferred call tells Close that it has ended.
func (l *logger) Errorf(format string, args ...any) {
	if strings.Contains(format, "Key: %v") {
		return // keys stay out of the log, and the read returns errLost
	}
	text := strings.TrimSpace(fmt.Sprintf(format, args...))
	if g := l.guard.Load(); g != nil && strings.Contains(text, "error while creating table") {
		g.outputs.failedFlushes.Add(1)
	}
	if l.isClosing.Load() && strings.HasPrefix(format, "error flushing memtable") {
		l.flushErr.Store(&text)
		runtime.Goexit()
	}
	l.to.Error("badger: "+text, "dir", l.dir)
}

// openDB checks the files of a database, and opens it with a guard.
func openDB(o badger.Options) (db *badger.DB, err error) {
	l := o.Logger.(*logger)
	versionCheck.Do(func() { warnIfUntested(l.to) })
	l.checkAll = func() {
		if err := checkTables(o, true); err != nil {
			_ = l.verdict.note(damage(o.Dir, "check the tables", err))
		}
	}
	err = guarded(func() (err error) {
		if err = checkFiles(o, &l.ends, l.cfg.Verify); err == nil {
			db, err = openManaged(o, l.to)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	in, err := internalsOf(cmp.Or[any](l.cfg.otherBadger, db))
	if err != nil {
		l.to.Warn("with this version of Badger, tables are checked only when a store is opened; "+
			"use the version in kolk's go.mod", "dir", o.Dir, "error", err)
		l.unguarded.Do(l.checkAll)
		if err := l.verdict.get(); err != nil {
			return nil, errors.Join(err, closeDB(db))
		}
		return db, nil
	}
	g := &guard{db: db, internals: in, verdict: l.verdict, options: o, ends: &l.ends}
	g.round.Store(1)
	g.outputs.next, g.outputs.naps = in.nextTable.Load(), l.cfg.tableNaps
	g.outputs.unused = make(map[uint64]bool)
	l.guard.Store(g)
	l.unguarded.Do(func() {})
	g.afterReplay(g.flushed)
	g.beginCheck(len(g.logs()) - 1)()
	return db, nil
}

// closeDB closes a database. It returns an error if a memtable could not be written. The rows are
// then still in the memtable's log, and the next open replays the log if the disk is available
// again.
func closeDB(db *badger.DB) error {
	l, ours := db.Opts().Logger.(*logger)
	if !ours {
		return db.Close()
	}
	l.isClosing.Store(true)
	if g := l.guard.Load(); g != nil {
		g.checks.Wait()
		if l.verdict.get() != nil {
			g.checkHeads() // hides the tables from the last compactions
		}
	}
	err := db.Close()
	if text := l.flushErr.Load(); text != nil {
		err = errors.Join(errors.New(*text), err)
	}
	if err == nil && l.verdict.get() == nil {
		if err := l.ends.closed(); err != nil {
			return l.verdict.note(damage(l.dir, "record the ends of the logs", err))
		}
		return syncClosed(l.dir)
	}
	return err
}

// Warningf drops Badger's warnings about small caches. The caches are small on purpose, and Badger
// would log a page about them every minute.
func (l *logger) Warningf(format string, args ...any) {
	if strings.Contains(format, "might be too small") || strings.HasPrefix(format, "Cache life expectancy") {
		return
	}
	l.to.Warn("badger: "+strings.TrimSpace(fmt.Sprintf(format, args...)), "dir", l.dir)
}

func (l *logger) Infof(string, ...any) {}

func (l *logger) Debugf(format string, _ ...any) {
	if strings.HasPrefix(format, hasReadInput) {
		l.unguarded.Do(l.checkAll)
	}
	if g := l.guard.Load(); g != nil {
		g.heard(format)
	}
}
