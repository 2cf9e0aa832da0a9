package globals

import (
	"hash/maphash"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/keycheck"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/state"
)

// latest finds the latest record of each key while partitions are copied one after the other. A key
// with several spellings has records in several partitions. To compare their times takes memory for
// each key, so only a topic that turns out to mix spellings is read again for this. If only
// escapes differ, only the keys that have them are compared. So are the keys that two
// partitioners have placed.
//
// The latest record wins if a key has several spellings, or lies in Java's partition and in one
// other, unless over a million records are on each side: see strays. With any other mix of
// partitioners, any record may win. A running instance applies records as they arrive.
type latest struct {
	spelling keycheck.Spelling
	seed     maphash.Seed
	escaped  map[uint64]bool    // hashes of the keys with other escapes, and of strays
	records  map[uint64]written // by hash of the key; nil in the first pass
	strays   strays
}

type written struct {
	at        int64
	partition int32
}

// loadAll copies partitions as planned.
func (t *table) loadAll(copies []report.Restore, loader state.Loader) error {
	l := latest{seed: maphash.MakeSeed(), escaped: make(map[uint64]bool)}
	l.strays = strays{partitions: int32(len(t.next)), most: mostNoted}
	for {
		for _, c := range copies {
			if err := t.load(c.Progress, loader, &l); err != nil {
				return err
			}
		}
		l.strays.addTo(l.escaped)
		if l.records != nil || len(copies) < 2 || !l.spelling.IsMixed() && len(l.escaped) == 0 {
			return nil
		}
		l.records = make(map[uint64]written)
	}
}

// takes reports whether a record replaces the row of its key. spelled is the key in the topic.
func (l *latest) takes(partition int32, spelled []byte, r *engine.Record) bool {
	if l.records == nil {
		l.spelling.Count(spelled, r.Key)
		if l.strays.partitions > 1 {
			l.strays.add(spelled, maphash.Bytes(l.seed, r.Key), partition)
		}
		if l.spelling.Escaped != "" && keycheck.HasOtherEscapes(spelled, r.Key) {
			l.escaped[maphash.Bytes(l.seed, r.Key)] = true
		}
		return true
	}
	key := maphash.Bytes(l.seed, r.Key)
	if !l.spelling.IsMixed() && !l.escaped[key] {
		return true
	}
	if last, ok := l.records[key]; ok && last.partition != partition && last.at > r.Time {
		return false
	}
	l.records[key] = written{r.Time, partition}
	return true
}
