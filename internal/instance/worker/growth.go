package worker

import (
	"reflect"
	"time"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/replica"
	"github.com/kolkstreams/kolk/internal/instance/forecast"
	"github.com/kolkstreams/kolk/internal/instance/hotkeys"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/spelling"
)

// rankEvery is the time between two rankings of a task's keys by size.
const rankEvery = 5 * time.Second

// growth is what a task knows of its size beyond the statistics of its stores.
type growth struct {
	folder   string
	stores   []storeGrowth // by slot
	rankedAt time.Time
	ranked   []report.LargeKey
}

type storeGrowth struct {
	log   forecast.Log  // only the settings
	start int64         // of the changelog
	rows  *hotkeys.Rows // nil if a key has one row
}

// openGrowth looks up what stays the same, so that a report takes no lock for it.
func (t *Task) openGrowth(ranges []replica.Range) {
	env, p := t.worker.env, t.taskID.Partition
	t.growth = growth{folder: env.Dir.TaskName(env.Dir.Folder(t.sub, p), p), stores: make([]storeGrowth, len(ranges))}
	if !t.sub.Stateful() {
		t.growth.folder = "" // it is named after an input, and a store of another task may have that name
	}
	for slot, d := range t.sub.Stores {
		s, kind := &t.growth.stores[slot], cluster.KindOf(d)
		s.start, s.log.IsCompacted = ranges[slot].Start, kind != changelog.JoinBuffer
		s.log.SegmentBytes, s.log.DirtyRatio = env.Cluster.Topics.Compaction(t.logTopic(d))
		s.log.HasVersions, s.log.IsInMemory = kind == changelog.Versioned, d.InMemory
		if d.HasManyRows() && !s.log.HasVersions { // all versions have one name
			s.rows = hotkeys.NewRows(d)
		}
	}
}

// reportGrowth completes a report that has the stores.
func (t *Task) reportGrowth(r *report.Task, now time.Time) {
	g := &t.growth
	var all forecast.Task
	for slot, s := range g.stores {
		s.log.Offsets = t.replica.Position(slot) - s.start
		s.log.Entries, s.log.Bytes = r.Stores[slot].Entries, r.Stores[slot].Bytes
		all.Add(s.log)
	}
	if all.Work > 0 {
		r.Forecast, r.IsSpeedMeasured = t.worker.env.Loads.speed.Time(all.Work)
		r.IsSpeedMeasured = r.IsSpeedMeasured && !all.IsGuess()
		r.Forecast = max(r.Forecast, time.Millisecond) // the unit of /health
	}
	if now.Sub(g.rankedAt) >= rankEvery {
		g.rankedAt, g.ranked = now, t.largeKeys()
	}
	r.Folder, r.LargeKeys = g.folder, g.ranked
}

func (t *Task) largeKeys() (out []report.LargeKey) {
	for slot, s := range t.growth.stores {
		if s.rows == nil {
			continue
		}
		d := t.sub.Stores[slot]
		text := func(key []byte) string { return hotkeys.Text(spelling.KeysOf(d.OwnerSerde()), ownerDecoder(d), key) }
		for _, k := range s.rows.Top(text) {
			out = append(out, report.LargeKey{Store: d.Name, Key: k.Key, Rows: k.Rows, Bytes: k.Bytes})
		}
	}
	return out
}

// ownerDecoder decodes the results of Decl.Owner. It binds no serde, because that may wait for a
// registry. hotkeys.Text shows the bytes if it fails or panics.
func ownerDecoder(d *state.Decl) func([]byte) (any, error) {
	return func(key []byte) (any, error) {
		switch {
		case d.DecodeKey == nil || d.Layout.IsInternal && d.Elements == nil || d.Layout.Erasure.Tail > 0:
			out := reflect.ValueOf(d.OwnerSerde()).MethodByName("Decode").Call([]reflect.Value{reflect.ValueOf(key)})
			err, _ := out[1].Interface().(error)
			return out[0].Interface(), err
		case d.Elements != nil:
			return d.DecodeKey(key)
		}
		return d.DecodeKey(d.Join(key, 0, 0))
	}
}
