package globals

import (
	"hash/maphash"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/report"
	"github.com/kolkstreams/kolk/internal/state"
)

// latest finds the latest record of each key while partitions are copied one after the other. A key
// with several spellings has records in several partitions. To compare their times takes memory for
// each key, so only a topic that turns out to mix spellings is read again for this.
type latest struct {
	spelling engine.Spelling
	seed     maphash.Seed
	records  map[uint64]written // by hash of the key; nil in the first pass
}

type written struct {
	at        int64
	partition int32
}

// loadAll copies partitions as planned.
func (t *table) loadAll(copies []report.Restore, loader state.Loader) error {
	var l latest
	for {
		for _, c := range copies {
			if err := t.load(c.Progress, loader, &l); err != nil {
				return err
			}
		}
		if l.records != nil || len(copies) < 2 || !l.spelling.IsMixed() {
			return nil
		}
		l.seed, l.records = maphash.MakeSeed(), make(map[uint64]written)
	}
}

// takes reports whether a record replaces the row of its key. spelled is the key in the topic.
func (l *latest) takes(partition int32, spelled []byte, r *engine.Record) bool {
	if l.records == nil {
		l.spelling.Count(spelled, r.Key)
		return true
	}
	key := maphash.Bytes(l.seed, r.Key)
	if last, ok := l.records[key]; ok && last.partition != partition && last.at > r.Time {
		return false
	}
	l.records[key] = written{r.Time, partition}
	return true
}
