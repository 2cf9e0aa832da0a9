package badgerstore

import (
	"io"
	"log/slog"
	"testing"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/testing/storetest"
)

var quiet = slog.New(slog.NewTextHandler(io.Discard, nil))

// testConfig has small memtables and segments, so that a test needs few rows to reach all parts of
// Badger.
func testConfig() Config {
	return Config{memtable: roomyMemtable, segmentMemtable: 1 << 20, segmentRows: 600, segmentBytes: 200 << 10, OpenSegments: 2, LoadMemory: 64 << 10, Logger: quiet,
		BootID: func() string { return "boot" }}
}

func TestBackend(t *testing.T) {
	t.Parallel()
	storetest.Backend(t, func(dir string, fault func(string) error) (state.Backend, error) {
		cfg := testConfig()
		cfg.fault = fault
		return Open(dir, cfg)
	})
}

// Every segment of more than three rows gets a database of its own. No index stays in memory, and
// the memtable is too small for long keys.
func TestBackendTinySegments(t *testing.T) {
	t.Parallel()
	storetest.Backend(t, func(dir string, fault func(string) error) (state.Backend, error) {
		cfg := testConfig()
		cfg.fault, cfg.segmentRows, cfg.Budget = fault, 4, state.NewBudget(1)
		cfg.memtable = minMemtable
		return Open(dir, cfg)
	})
}
