package badgerstore

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"strings"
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
	isOfFlush := strings.HasPrefix(format, "error flushing memtable")
	if g := l.guard.Load(); g != nil && isOfFlush {
		_, oldest := g.fullMemtables()
		g.failedFlush.Store(&failedFlush{oldest, text})
	}
	if l.isClosing.Load() && isOfFlush {
		l.flushErr.Store(&text)
		runtime.Goexit()
	}
	l.to.Error("badger: "+text, "dir", l.dir)
}

// openDB checks the files of a database, and opens it with a guard.
func openDB(o badger.Options) (db *badger.DB, err error) {
	l := o.Logger.(*logger)
	versionCheck.Do(func() { warnIfUntested(l.to) })
	open := func(o badger.Options, checksAll bool) error {
		return guarded(func() (err error) {
			if err = checkFiles(o, &l.ends, checksAll); err == nil {
				db, err = openManaged(o, l.to)
			}
			return err
		})
	}
	if err := open(guardedOptions(o), l.cfg.Verify); err != nil {
		return nil, err
	}
	in, err := internalsOf(cmp.Or[any](l.cfg.otherBadger, db))
	if err != nil {
		l.to.Warn("with this version of Badger, tables are checked only when a store is opened, "+
			"and replaced long values keep their disk space; use the version in kolk's go.mod",
			"dir", o.Dir, "error", err)
		if err = closeDB(db); err == nil {
			l.isClosing.Store(false)
			err = open(withMemtable(o, max(o.MemTableSize, roomyMemtable)), true) // Badger does all
		}
		if err != nil {
			return nil, err
		}
		return db, nil
	}
	g := newGuard(in, o, l)
	l.guard.Store(g)
	g.takeReplayedLogs()
	if n, _ := g.fullMemtables(); n == 0 { // so nothing uses the pool, which wakes up every 2 s
		(*g.buffers).Release()
		*g.buffers = nil
	}
	return db, nil
}

// closeDB closes a database. It returns an error if a memtable could not be written. The rows are
// then still in the memtable's log, and the next open replays the log if the disk is available
// again.
func closeDB(db *badger.DB) (err error) {
	l, ours := db.Opts().Logger.(*logger)
	if !ours {
		return db.Close()
	}
	l.isClosing.Store(true)
	if g := l.guard.Load(); g != nil {
		defer g.forgetOthers(nil)
		g.stopCompactions()
		if !db.IsClosed() {
			err = g.manifest.sync()
		}
	}
	err = errors.Join(err, db.Close())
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
	if g := l.guard.Load(); g != nil && strings.HasPrefix(format, flushes) {
		g.takeLog(g.memtable)
	}
}
