package badgerstore

import (
	"log/slog"
	"runtime/debug"
	"strings"
	"sync"
)

// The guard is tested with this version of Badger alone. It would not notice if another one had
// reworded a debug message.
const (
	badgerModule = "github.com/dgraph-io/badger/v4"
	testedBadger = "v4.9.6"
)

var (
	versionCheck  sync.Once
	readBuildInfo = debug.ReadBuildInfo // tests replace it
)

// warnIfUntested logs a warning if the program has another Badger. Some build tools leave no list
// of modules in a program; then nothing is known.
func warnIfUntested(log *slog.Logger) {
	info, ok := readBuildInfo()
	if !ok {
		return
	}
	for _, m := range info.Deps {
		if m.Path != badgerModule {
			continue
		}
		if m.Replace != nil {
			m = m.Replace
		}
		if m.Path != badgerModule || m.Version != testedBadger {
			log.Warn("kolk is not tested with this version of Badger, so damaged files may go unnoticed; "+
				"use the version in kolk's go.mod", "found", strings.TrimSpace(m.Path+" "+m.Version), "tested", testedBadger)
		}
	}
}
