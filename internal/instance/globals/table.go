package globals

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/global"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/replica"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/instance/statedir"
	"github.com/kolkstreams/kolk/internal/instance/worker"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/store/memstore"
)

// table is the copy of one global table. Once it is filled, only the follower changes it; tasks
// read the global.Table concurrently.
type table struct {
	*global.Table
	g        *Tables
	observer *report.Global
	dir      *worker.Disk // nil if the table is in memory
	disk     state.Backend
	next     []int64 // by partition: the next offset to read
	settled  []int64 // by partition: all records before this offset are in the store
	saved    time.Time
	// currentAt is when the copy on disk was last at the end of its topic, while the table is filled.
	// Afterwards it is zero: the copy follows the topic. A start that is cut short must not make old
	// rows look new: the topic may have dropped deletes that they lack by the next start.
	currentAt time.Time
	// hasLostRows is set when the topic has lost records whose rows are in the table.
	hasLostRows bool
	visible     atomic.Pointer[[]int64] // next, as far as tasks see the records; nil before the first fetch
	queried     *queried
	denial      denial

	changes       changes
	hasListedRows bool // see notifyOfRows
}

// open opens the table and fills it. A store on disk that does not fit the topic is removed.
func (t *table) open(decl *graph.GlobalTable) error {
	env := t.g.env
	if !decl.Store.InMemory {
		t.dir = &worker.Disk{Env: env, Path: env.Dir.Global(decl.Store.Full()),
			Owner:     worker.Owner{Name: "global table " + decl.Store.Name, Store: decl.Store.Name},
			Budget:    env.Budget.ForCache(),
			Memtables: func() int64 { return max(1<<20, env.Memory/16/int64(len(env.Graph.Globals))) }}
	}
	for {
		err := t.fill(decl)
		if err == nil && !t.isDamaged() {
			env.Globals.Set(t.Table, t.disk)
			t.publish()
			err = t.notifyOfFill()
		}
		if t.isDamaged() {
			if err := t.dropDamaged(); err != nil {
				return err
			}
			continue
		}
		stale, ok := errors.AsType[*replica.StaleError](err)
		if !ok || t.dir == nil {
			return err
		}
		if err := t.disk.Close(false); err != nil {
			env.Log.Warn("store did not close", "table", decl.Store.Name, "error", err)
		}
		t.disk = nil
		if err := t.dir.Discard(stale.Why, false); err != nil {
			return err
		}
	}
}

func (t *table) fill(decl *graph.GlobalTable) (err error) {
	if t.dir == nil {
		t.disk = memstore.New()
	} else if t.disk, err = t.dir.Open(nil); err != nil {
		return err
	}
	env := t.g.env
	err = env.Retry(env.Context, ownerOf(decl), func() (err error) {
		t.Table, err = global.Open(env.Context, decl, state.Env{Backend: t.disk, Budget: env.Budget})
		return err
	})
	if err != nil {
		return err
	}
	t.SetSkips(env.SkipRecords, env.Cluster.Topics.ID(decl.Topic))
	t.observer.Opened(t.Table)
	ends, err := t.list(cluster.Stable)
	if err != nil {
		return fmt.Errorf("look up the ends of topic %s: %w", decl.Topic, err)
	}
	starts, err := t.list(cluster.First)
	if err != nil {
		return fmt.Errorf("look up where the partitions of topic %s begin: %w", decl.Topic, err)
	}
	if t.next, err = t.positions(starts, ends); err != nil {
		t.observer.Opened(nil)
		t.Close()
		return err
	}
	copies, done := t.copies(starts, ends)
	defer done()
	read := func(loader state.Loader) error {
		if err := t.loadAll(copies, loader); err != nil {
			return err
		}
		t.settled, t.currentAt = slices.Clone(t.next), time.Time{}
		return nil
	}
	if t.disk.Data() != nil {
		return read(nil)
	}
	err = replica.Load(t.disk, statedir.DiskError, func(loader state.Loader) ([]byte, error) {
		for _, c := range copies {
			c.Progress.Load(loader.Written)
		}
		if err := read(loader); err != nil {
			return nil, err
		}
		return t.description()
	})
	if err != nil {
		return err
	}
	for _, c := range copies {
		c.Progress.Finish()
	}
	return nil
}

// list asks for an offset of each partition of the topic.
func (t *table) list(b cluster.Bound) (got cluster.Listing, err error) {
	env := t.g.env
	err = env.Cluster.Retry(env.Context, "offsets of a global table", func() error {
		got = cluster.List(env.Context, env.Cluster.Client, b, t.Decl().Topic)
		return got.Err()
	})
	return got, err
}

// copies reports the partitions that have something to copy, and returns them.
func (t *table) copies(starts, ends cluster.Listing) (all []report.Restore, done func()) {
	topic := t.Decl().Topic
	for partition, next := range t.next {
		start, _ := starts.At(topic, int32(partition)) // positions has checked both
		end, _ := ends.At(topic, int32(partition))
		if next < end {
			c := report.Restore{Store: t.Decl().Store.Name, Progress: &changelog.Progress{}}
			c.Progress.Plan(changelog.Range{Topic: topic, Partition: int32(partition), From: next, End: end}, start)
			all = append(all, c)
		}
	}
	return all, t.observer.Copying(t.g.env.Context, all)
}

// positions returns the offsets at which the copy on disk goes on. A *replica.StaleError says that
// the copy does not fit the topic.
func (t *table) positions(starts, ends cluster.Listing) ([]int64, error) {
	topic, c := t.Decl().Topic, t.g.env.Cluster
	next := make([]int64, max(int(c.Topics.Count(topic)), len(t.next))) // the topic may have grown since the start
	saved, err := meta.DecodeCheckpoint(t.disk.Data())
	if err != nil {
		return nil, &replica.StaleError{Why: err.Error()}
	}
	name, format := t.Decl().Store.Full(), meta.StoreFormat(t.Decl().Store)
	if t.currentAt = time.Now(); saved.Stores != nil {
		origin := replica.Origin{Cluster: saved.Cluster, Topic: topic, TopicID: saved.Inputs[topic], At: saved.At}
		why := origin.Stale(c.ID, c.Topics)
		if was := saved.StoreFormats[name]; was != format {
			why = fmt.Sprintf("it was written as %s, and is %s now", was, format)
		}
		if why != "" {
			return nil, &replica.StaleError{Why: why}
		}
		t.currentAt = time.UnixMilli(saved.At)
	}
	for p := range next {
		start, startErr := starts.At(topic, int32(p))
		end, endErr := ends.At(topic, int32(p))
		if startErr != nil || endErr != nil {
			return nil, fmt.Errorf("look up where %s/%d begins and ends: the broker did not answer for it", topic, p)
		}
		if next[p] = start; saved.Stores == nil {
			continue
		}
		next[p] = saved.Stores[strconv.Itoa(p)].Next
		why := replica.Bounds{Start: start, End: end}.Stale(topic, int32(p), next[p])
		if next[p] < 0 {
			why = "it has rows that topic " + topic + " has lost"
		}
		if why != "" {
			return nil, &replica.StaleError{Why: why}
		}
	}
	if has, err := t.HasOtherKeys(); err != nil {
		return nil, statedir.DiskError(err)
	} else if has {
		return nil, &replica.StaleError{Why: "its keys are encoded differently than those of lookups"}
	}
	return next, nil
}

// load copies a partition as planned.
func (t *table) load(progress *changelog.Progress, loader state.Loader, l *latest) error {
	topic, env, plan := t.Decl().Topic, t.g.env, progress.State()
	partition := plan.Partition
	logRange := changelog.Range{Topic: topic, Partition: partition, ID: env.Cluster.Topics.ID(topic), From: plan.From,
		End: plan.End}
	apply := func(recs []changelog.Record) error {
		for i := range recs {
			r := engine.Record{Key: recs[i].Key, Value: recs[i].Value, Time: recs[i].Timestamp, Offset: recs[i].Offset}
			if ok, err := t.check(partition, &r, l.records == nil); err != nil {
				return err
			} else if !ok || !l.takes(partition, recs[i].Key, &r) {
				continue
			}
			t.changes.addIfNew(partition, &r)
			if err := t.Load(loader, &r); err != nil {
				return err
			}
		}
		if len(recs) > 0 {
			t.next[partition] = recs[len(recs)-1].Offset + 1
		}
		if loader != nil || t.Stats().Pending <= env.Limits.Pending {
			return nil
		}
		t.settled = slices.Clone(t.next)
		return t.save()
	}
	next, err := env.Cluster.Changelogs.Restore(env.Context, logRange, apply, progress)
	for errors.Is(err, changelog.ErrStalled) { // an outage must not end the instance
		env.Log.Warn("the copy of a global table stands still; trying again", "table", t.Decl().Store.Name, "error", err)
		logRange.From = next
		next, err = env.Cluster.Changelogs.Restore(env.Context, logRange, apply, progress)
	}
	if err != nil {
		return fmt.Errorf("copy its topic: %w", err)
	}
	t.next[partition] = next
	return nil
}

// check reports whether a record is a row. Other records are counted if they are new.
func (t *table) check(partition int32, r *engine.Record, isNew bool) (ok bool, err error) {
	env := t.g.env
	why, err := t.Check(partition, r)
	if current.IsOutage(err) {
		err = env.Retry(t.g.ctx, ownerOf(t.Decl()), func() (err error) {
			why, err = t.Check(partition, r)
			return err
		})
	}
	if err != nil || why == "" || !isNew {
		return err == nil && why == "", err
	}
	t.observer.Dropped(why)
	env.Log.Warn("dropped a record of a global table", "table", t.Decl().Store.Name, "topic", t.Decl().Topic,
		"partition", partition, "offset", r.Offset, "reason", why)
	if env.Dropped != nil {
		drop := drops.Drop{Task: "global", Node: t.Decl().Node.Name, Reason: why, Time: r.Time, Topic: t.Decl().Topic,
			Partition: partition, Offset: r.Offset, Key: r.Key, Value: r.Value}
		err = current.Try(func() { env.Dropped(drop) })
		if err != nil {
			return false, fmt.Errorf("Hooks.OnDrop: %w", err)
		}
	}
	return false, nil
}

// description encodes how far the rows on disk go.
func (t *table) description() ([]byte, error) {
	topic, c := t.Decl().Topic, t.g.env.Cluster
	id, at := c.Topics.HexID(topic), t.currentAt
	if at.IsZero() {
		at = time.Now()
	}
	s := meta.CheckpointData{Cluster: c.ID, At: at.UnixMilli(), Stores: make(map[string]meta.CheckpointStore),
		Inputs:       map[string]string{topic: id},
		StoreFormats: map[string]string{t.Decl().Store.Full(): meta.StoreFormat(t.Decl().Store)}}
	for p, next := range t.settled {
		if t.hasLostRows {
			next = -1
		}
		s.Stores[strconv.Itoa(p)] = meta.CheckpointStore{TopicID: id, Next: next}
	}
	return s.Encode()
}

// save writes a checkpoint. It may hold later rows than its description says. Reading their records
// again changes nothing, because the last record of a key wins.
func (t *table) save() error {
	t.saved = time.Now()
	batches, err := t.Freeze()
	if err != nil {
		return err
	}
	data, err := t.description()
	if err != nil {
		return err
	}
	if err := t.disk.Apply(batches, data); err != nil {
		return statedir.DiskError(err)
	}
	return t.Applied(t.disk.Switch)
}

// take applies the records of the table's topic as one batch.
func (t *table) take(fetches kgo.Fetches) (err error) {
	var batch []engine.Record
	last, _ := t.Versions()
	fetches.EachPartition(func(f kgo.FetchTopicPartition) {
		if f.Topic != t.Decl().Topic {
			return
		}
		for _, rec := range f.Records {
			if err != nil || rec.Offset < t.next[rec.Partition] {
				continue
			}
			if t.next[rec.Partition] = rec.Offset + 1; rec.Attrs.IsControl() {
				continue
			}
			r := engine.Record{Key: rec.Key, Value: rec.Value, Time: rec.Timestamp.UnixMilli(), Offset: rec.Offset}
			var ok bool
			if ok, err = t.check(rec.Partition, &r, true); ok {
				batch = append(batch, r)
				t.changes.add(rec.Partition, &r, last+1)
			}
		}
	})
	if err != nil {
		return err
	}
	if len(batch) > 0 {
		err = t.Apply(batch)
	} else {
		err = t.ApplyPending()
	}
	if err != nil {
		return err
	}
	_, applied := t.Versions()
	err = t.notifyUpTo(t.g.ctx, applied)
	if err != nil {
		return err
	}
	t.visible.Store(new(slices.Clone(t.next)))
	t.publish()
	if t.Pending() == 0 {
		t.settled = slices.Clone(t.next)
	}
	if pending := t.Stats().Pending; pending > t.g.env.Limits.Pending || pending > 0 && time.Since(t.saved) >= saveEvery {
		return t.save()
	}
	return nil
}

// Has reports whether all tables of a topic have taken a record.
func (g *Tables) Has(topic string, partition int32, offset int64) bool {
	return g == nil || !slices.ContainsFunc(g.tables, func(t *table) bool {
		next := t.visible.Load()
		return t.Decl().Topic == topic && (next == nil || int(partition) >= len(*next) || (*next)[partition] <= offset)
	})
}

// ownerOf names a table in the notice of an outage.
func ownerOf(decl *graph.GlobalTable) worker.Owner {
	return worker.Owner{Name: fmt.Sprintf("global table %q", decl.Store.Name), Store: decl.Store.Name}
}

// lostRows goes on with the new records of a topic that has lost records. The copy has rows that
// other copies lack. The next start makes the copy anew.
func (t *table) lostRows(loss *kgo.ErrDataLoss) error {
	p := loss.Partition
	t.next[p] = min(t.next[p], loss.ResetTo)
	t.hasLostRows = true
	t.g.env.Observer.Notice(notice.Notice{Kind: notice.DataLoss, Store: t.Decl().Store.Name,
		Subject: fmt.Sprintf("global table %s, %s/%d, offset %d", t.Decl().Store.Name, loss.Topic, p, loss.ResetTo),
		Problem: fmt.Sprintf("the broker lost the records from offset %d on; their rows stay in this copy of the table "+
			"until the next start", loss.ResetTo),
		Remedy: "write the lost rows again, then start all instances again; " + cluster.LossRemedy})
	return t.save() // so that a crash does not leave a copy that is trusted
}

// close writes the table to disk if it is filled, and closes it.
func (t *table) close(isFilled bool) {
	if t.disk == nil {
		return
	}
	log := t.g.env.Log
	isClean := isFilled
	if isFilled {
		if err := errors.Join(t.ApplyPending(), t.save()); err != nil {
			log.Warn("global table was not written to disk; it is read from its topic at the next start",
				"table", t.Decl().Store.Name, "error", err)
			isClean = false
		}
		t.observer.Opened(nil)
		t.Close()
	}
	if err := t.disk.Close(isClean); err != nil {
		log.Warn("store did not close", "error", err)
	}
}
