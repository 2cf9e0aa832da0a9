package badgerstore

import (
	"bytes"
	"errors"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/kolkstreams/kolk/internal/state"
)

func TestLargeCheckpointSkipsTheMemtable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, t.TempDir(), smallFiles())
		rows := fill(t, s, 0, 3)
		if log := guardOf(s.db).logs()[0]; log.File != 1 || log.End > 1000 || len(s.db.Tables()) != 3 {
			t.Errorf("the log is at %v, and there are %d tables", log, len(s.db.Tables()))
		}
		s = open(t, killed(t, s), smallFiles())
		defer closeStore(t, s, true)
		wantValues(t, s, map[string]int{wideValue: rows})
	})
}

func TestRowOfTheMemtableStaysDeletedAfterALargeCheckpoint(t *testing.T) {
	s := open(t, t.TempDir(), smallFiles())
	defer closeStore(t, s, true)
	apply(t, s, "1", numbered(0, 1, "old"))
	apply(t, s, "2", append(numbered(0, 1, ""), numbered(1, tableRows, wideValue)...))
	must(t, flatten(s.db))
	wantValues(t, s, map[string]int{wideValue: tableRows})
}

func TestLargeCheckpointThatFailsLosesNothing(t *testing.T) {
	for _, step := range []string{"table", "manifest", "record"} {
		cfg, fails := smallFiles(), false
		cfg.fault = func(at string) error {
			if fails && at == step {
				return syscall.ENOSPC
			}
			return nil
		}
		s := open(t, t.TempDir(), cfg)
		apply(t, s, "1", numbered(0, 5, "old"))
		fails = true
		err := s.Apply([]state.Batch{{Slot: 1, Rows: numbered(0, tableRows, wideValue)}}, []byte("2"))
		if !errors.Is(err, ErrDiskFull) {
			t.Errorf("%s: %v", step, err)
		}
		s = open(t, killed(t, s), smallFiles())
		wantValues(t, s, map[string]int{"old": 5})
		closeStore(t, s, true)
	}
}

func TestSmallestMemtableTakesLongRowsAndSurvivesAKill(t *testing.T) {
	cfg := smallFiles()
	cfg.memtable = minMemtable
	s, long := open(t, t.TempDir(), cfg), bytes.Repeat([]byte("k"), state.MaxKey)
	apply(t, s, string(long), []state.Row{{Key: long, Value: long}})
	apply(t, s, string(long), numbered(0, 5, "short"))
	s = open(t, killed(t, s), cfg)
	defer closeStore(t, s, true)
	wantValues(t, s, map[string]int{string(long): 1, "short": 5})
	if size := s.db.Opts().MemTableSize; size != minMemtable || !bytes.Equal(s.Data(), long) {
		t.Errorf("memtable of %d bytes, data of %d bytes", size, len(s.Data()))
	}
}

func TestSegmentReplaysTheLogOfALargerMemtable(t *testing.T) {
	const rows = 40_000
	cfg := smallFiles()
	cfg.segmentMemtable = largestSegmentMemtable
	s := open(t, t.TempDir(), cfg)
	must(t, s.ApplySegments(nil, []state.SegmentBatch{{Segment: modelSegment, Rows: numbered(0, rows, "v")}}, nil, nil))
	s = open(t, killed(t, s), smallFiles())
	defer closeStore(t, s, true)
	n := 0
	if must(t, s.ScanSegment(modelSegment, nil, nil, false, func(_, _ []byte) bool { n++; return true })); n != rows {
		t.Errorf("%d of %d rows", n, rows)
	}
}
