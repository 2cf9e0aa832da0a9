package badgerstore

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"runtime/debug"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/dgraph-io/badger/v4"
)

func TestTestedBadgerIsThatOfGoMod(t *testing.T) {
	mod, err := os.ReadFile("../../go.mod")
	must(t, err)
	if !bytes.Contains(mod, []byte(badgerModule+" "+testedBadger+"\n")) {
		t.Errorf("go.mod does not require Badger %s: read what has changed for the guard, then change testedBadger",
			testedBadger)
	}
}

func TestUntestedBadgerGivesOneWarning(t *testing.T) {
	defer func() { readBuildInfo = debug.ReadBuildInfo }()
	tested := debug.Module{Path: badgerModule, Version: testedBadger}
	for name, test := range map[string]struct {
		version string
		replace *debug.Module
		found   string // empty: no warning
	}{
		"tested":             {testedBadger, nil, ""},
		"later":              {"v4.99.0", nil, "v4.99.0"},
		"replaced by tested": {"v4.99.0", &tested, ""},
		"replaced by older":  {testedBadger, &debug.Module{Path: badgerModule, Version: "v4.2.0"}, "v4.2.0"},
		"fork": {testedBadger, &debug.Module{Path: "example.com/badger/v4", Version: testedBadger},
			"example.com/badger"},
		"directory": {testedBadger, &debug.Module{Path: "../badger"}, "../badger"},
	} {
		versionCheck = sync.Once{}
		readBuildInfo = func() (*debug.BuildInfo, bool) {
			return &debug.BuildInfo{Deps: []*debug.Module{{Path: "example.com/other", Version: "v1.0.0"},
				{Path: badgerModule, Version: test.version, Replace: test.replace}}}, true
		}
		var log bytes.Buffer
		cfg := smallFiles()
		cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
		for range 2 {
			closeStore(t, open(t, t.TempDir(), cfg), true)
		}
		if n := strings.Count(log.String(), "level=WARN"); n != min(len(test.found), 1) ||
			!strings.Contains(log.String(), test.found) {
			t.Errorf("%s: the log has %q", name, &log)
		}
	}
}

// formats keeps the formats of Badger's debug messages.
type formats struct {
	*logger
	heard sync.Map
}

func (f *formats) Debugf(format string, _ ...any) { f.heard.Store(format, true) }

// The guard would silently miss a flush whose message is reworded.
func TestBadgerLogsWhatTheGuardListensFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := smallFiles().withDefaults()
		o := cfg.badgerOptions(t.TempDir(), cfg.memtable)
		log := &formats{logger: o.Logger.(*logger)}
		db, err := badger.OpenManaged(o.WithLogger(log))
		must(t, err)
		put := func(i int) {
			txn := db.NewTransactionAt(1, true)
			must(t, txn.Set(fmt.Appendf(nil, "%06d", i), []byte(wideValue)))
			must(t, txn.CommitAt(1, nil))
		}
		want := func(when string) {
			defer log.heard.Clear()
			for format := range log.heard.Range {
				if strings.HasPrefix(format.(string), flushes) {
					return
				}
			}
			t.Errorf("during %s, no message of Badger begins with %q", when, flushes)
		}
		for i := 0; db.Levels()[0].NumTables == 0; i++ {
			put(i)
			synctest.Wait()
		}
		want("writes")
		put(0)
		must(t, db.Close())
		want("Close")
	})
}
