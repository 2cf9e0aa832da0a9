package savepoint

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/control"
	"github.com/kolkstreams/kolk/internal/cluster/replayed"
	"github.com/kolkstreams/kolk/internal/cluster/retention"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
	"github.com/kolkstreams/kolk/internal/tools/solo"
)

func (p *Plan) lockVerb() string {
	if p.o.Old != nil {
		return cluster.ReplaceLock
	}
	return cluster.RestoreLock
}

// ErrAssumed refuses to execute a plan with RestoreOptions.Assumed.
var ErrAssumed = Refuse("the partition counts are only assumed; grow the inputs, and leave --assume-partitions out")

// restore is a running Execute.
type restore struct {
	*Plan
	*solo.Member
	to *cluster.Cluster // may write
}

// Execute restores the savepoint. Its first write is a commit that every start refuses, and its
// last one replaces it. After an error, prepare and execute the restore again.
func (p *Plan) Execute(ctx context.Context) (err error) {
	if p.IsDone {
		return nil
	}
	if p.o.Assumed != 0 {
		return ErrAssumed
	}
	if err := p.bindSerdes(ctx); err != nil {
		return err
	}
	member, ctx, leave, err := solo.Join(ctx, p.Client)
	if errors.Is(err, solo.ErrTaken) {
		return Refuse("%w", err)
	} else if err != nil {
		return err
	}
	defer leave()
	x := &restore{Plan: p, Member: member}
	if err := p.checkTarget(ctx); err != nil || p.IsDone { // another restore may have come first
		return err
	}
	if err := replayed.HandOver(ctx, p.Client.Cluster, p.Savepoint.Application); err != nil {
		return err
	}
	if p.o.Before != nil {
		if err := p.o.Before(ctx); err != nil {
			return err
		}
	}
	defer func() {
		if x.to != nil {
			x.to.Close()
		}
	}()
	steps := []func(context.Context) error{
		x.deleteOld, x.lock, x.deleteTopics, x.createTopics, x.lock, x.deleteUndecided, x.fill, x.copyJournal,
		x.finish, x.unlock,
	}
	remedy := "the restore has been run again, or `reset`"
	if p.o.Old != nil { // checkTarget refuses a plain restore then
		remedy = "the restore has been run again with --replace"
	}
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return fmt.Errorf("restore %s: %w; no instance starts until %s",
				p.Application, cmp.Or(context.Cause(ctx), err), remedy)
		}
	}
	return nil
}

func (x *restore) finish(ctx context.Context) error {
	if x.o.Finish == nil {
		return nil
	}
	return x.o.Finish(ctx)
}

// deleteOld deletes the state that the restore replaces, if there is any.
func (x *restore) deleteOld(ctx context.Context) error {
	if x.o.Old == nil {
		return nil
	}
	var inputs []string
	for _, in := range x.Positions {
		if len(x.ranges[in.Topic]) > 0 {
			inputs = append(inputs, in.Topic)
		}
	}
	return x.o.Old.Delete(ctx, x.Member, inputs)
}

// lock commits a lock for each input that exists.
func (x *restore) lock(ctx context.Context) error {
	var offsets []kadm.Offset
	for _, in := range x.Positions {
		var stores []uint32
		for _, slot := range in.Input.Stores {
			stores = append(stores, meta.NameHash(in.Sub.Stores[slot].Full()))
		}
		lock := cluster.Lock(x.lockVerb(), stores)
		for _, r := range x.ranges[in.Topic] {
			offsets = append(offsets, kadm.Offset{Topic: r.Topic, Partition: r.Partition, At: r.End, Metadata: lock})
		}
	}
	return x.CommitLocks(ctx, offsets, x.topicID)
}

// deleteUndecided deletes the locks that a reset has left on topics which this build does not read.
// No offset of the restore replaces them, so they would refuse every start.
func (x *restore) deleteUndecided(ctx context.Context) error {
	offsets, err := x.Client.Committed(ctx, false)
	if err != nil {
		return err
	}
	undecided := offsets.Undecided()
	if len(undecided) == 0 {
		return nil
	}
	kept := slices.DeleteFunc(offsets.Topics(), func(topic string) bool { return slices.Contains(undecided, topic) })
	return x.DeleteOffsets(ctx, kept)
}

func (p *Plan) topicID(topic string) [16]byte { return p.ranges[topic][0].ID }

// deleteTopics deletes what an earlier attempt has left. Repartition topics stay if they can, since
// their locks would go with them.
func (x *restore) deleteTopics(ctx context.Context) error {
	var topics []cluster.Found
	for _, f := range x.Fills {
		all := x.ranges[f.Topic]
		if !f.isUsers && len(all) > 0 && (len(all) != int(f.Partitions) || f.Input == nil && x.IsRepeated) {
			topics = append(topics, cluster.Found{Name: f.Topic, ID: all[0].ID})
		}
	}
	return x.DeleteTopics(ctx, topics)
}

func (x *restore) createTopics(ctx context.Context) (err error) {
	config := x.Client.Config
	config.IsReadOnly, config.Kept = false, x.kept
	if x.to, err = cluster.Open(ctx, config); err != nil {
		return err
	}
	return x.Client.Retry(ctx, "new topics", func() error { // a broker may not know them yet
		if err := x.findRanges(ctx); err != nil {
			return err
		}
		for _, f := range x.Fills {
			all := x.ranges[f.Topic]
			if len(all) != int(f.Partitions) || all[0].ID != x.to.Topics.ID(f.Topic) ||
				!f.isUsers && f.Input == nil && wasUsed(all) {
				return fmt.Errorf("topic %s is not as planned: %w", f.Topic, kerr.UnknownTopicID)
			}
		}
		return nil
	})
}

// fill writes all records, and checks by the ends of the topics that they have no others.
func (x *restore) fill(ctx context.Context) error {
	batches := x.to.Batches()
	if batches.HasRequestLimit() { // else the flushes would slow every restore
		batches.AdmitAll()
	}
	producer, err := kgo.NewClient(append(batches.Options(x.to.Options("savepoint")),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MaxBufferedBytes(maxRecord/2),
		kgo.UnknownTopicRetries(-1))...)
	if err != nil {
		return err
	}
	defer producer.Close()
	keeper, before := retention.New(x.to), x.ranges
	for _, f := range x.Fills {
		if err := x.prepareLog(ctx, keeper, f); err != nil {
			return err
		}
	}
	if err := x.produce(ctx, producer, batches); err != nil {
		return err
	}
	if err := x.findRanges(ctx); err != nil {
		return err
	}
	for _, f := range x.Fills {
		var added int64
		var offsets []int64
		for i, r := range x.ranges[f.Topic][:min(len(x.ranges[f.Topic]), int(f.Partitions))] {
			was := before[f.Topic][i].End
			if added, offsets = added+r.End-was, append(offsets, was); f.isUsers {
				offsets[i] = r.End
			}
		}
		if added != f.Records || len(offsets) != int(f.Partitions) {
			return fmt.Errorf("topic %s has got %d records instead of %d: stop its other producers", f.Topic, added, f.Records)
		}
		if f.Input != nil {
			f.Input.Offsets = offsets
		}
	}
	return nil
}

// prepareLog records the JSON types of a changelog, and keeps the broker from deleting old rows.
func (x *restore) prepareLog(ctx context.Context, keeper *retention.Keeper, f *Fill) error {
	if f.isUsers {
		if isBlank, err := x.isBlank(ctx, f); err != nil || !isBlank {
			return cmp.Or(err, fmt.Errorf("topic %s is no longer empty", f.Topic))
		}
	}
	if f.Decl == nil || f.isUsers || f.Records == 0 {
		return nil
	}
	at := slices.Min(slices.Collect(maps.Values(f.newest)))
	for _, in := range x.Feeders(f) {
		for partition := range in.Was {
			if m := in.Committed(partition).Meta; m.StreamTime() >= 0 {
				at = min(at, m.StreamTime())
			}
		}
	}
	err := x.Client.Retry(ctx, "retention", func() error { return keeper.Protect(ctx, f.Topic, f.Decl, at) })
	if err != nil {
		return err
	}
	own, ok := upgrade.ShapeOf(f.Decl)
	switch {
	case !ok:
		return nil
	case f.Reader == f.Decl && f.Saved != nil && f.Saved.Role == Changelog:
		return x.to.RecordShapes(ctx, f.Topic, f.Saved.Shapes)
	}
	return x.to.RecordShapes(ctx, f.Topic, []upgrade.Shape{own})
}

// stallAfter is how long the brokers may acknowledge no record.
const stallAfter = 2 * time.Minute

func (x *restore) produce(ctx context.Context, producer *kgo.Client, batches *cluster.Batches) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	stall := time.AfterFunc(stallAfter, func() { fail(errors.New("the brokers take no records")) })
	defer stall.Stop()
	var done, total int64
	for _, f := range x.Fills {
		total += f.Records
	}
	acknowledged := func(r *kgo.Record, err error) { // one call at a time
		if done++; errors.Is(err, kerr.MessageTooLarge) {
			fail(tooLargeError(r, x.to.Topics.BatchLimit(r.Topic), err))
		} else if err != nil {
			fail(fmt.Errorf("write %d bytes to %s/%d: %w", len(r.Key)+len(r.Value), r.Topic, r.Partition, err))
		} else if done%64 == 0 && ctx.Err() == nil && stall.Reset(stallAfter) && x.o.Progress != nil {
			x.o.Progress(done, total)
		}
	}
	for _, f := range x.Fills {
		err := f.Rows(ctx, func(partition int32, r *engine.Record) error {
			out := &kgo.Record{Topic: f.Topic, Partition: partition, Key: r.Key, Value: r.Value}
			if r.Time >= 0 {
				out.Timestamp = time.UnixMilli(r.Time)
			}
			for _, h := range r.Headers {
				out.Headers = append(out.Headers, kgo.RecordHeader(h))
			}
			if f.isUsers {
				out.Headers = append(out.Headers, x.header())
			}
			if batches.IsFull(out) {
				_ = producer.Flush(ctx) // it fails only if ctx ends
			}
			producer.Produce(ctx, out, acknowledged)
			return ctx.Err()
		})
		if err != nil {
			return cmp.Or(context.Cause(ctx), err)
		}
	}
	err := producer.Flush(ctx)
	return cmp.Or(context.Cause(ctx), err)
}

// chosenSince returns from when on the saved lists of ToEach are complete: 0 if a reset has noted
// the topics that were chosen after the savepoint, or if a handover will. So they stay complete
// with --retire, for a dual run, and under the savepoint's own name after a later reset or a later
// cut-over to that name. After any other restore, reconcile could overlook a topic.
func (x *restore) chosenSince(ctx context.Context) int64 {
	if x.o.IsHeir || x.IsRepair || x.startsDualRun() {
		return 0
	}
	if x.Application == x.Savepoint.Application {
		if _, last, err := control.EarlierChosen(ctx, x.Client.Cluster); err != nil {
			x.Client.Log.Warn("`reconcile` will not know whether it has all topics of ToEach", "error", err)
		} else if last.After(x.Savepoint.Created) {
			return 0
		}
	}
	return time.Now().Unix()
}

func (x *restore) startsDualRun() bool {
	return graph.IsDual(x.Application) && x.Application != x.Savepoint.Application
}

// target describes the offset at which a partition goes on.
func (x *restore) target(in *Position, partition int32) meta.Restore {
	next, keepsOffsets, isNew := in.Offsets[partition], x.KeepsOffsets(in, partition), in.origin(partition) != partition
	// A partition that continues a single old one keeps its place, so that the records of a key stay
	// in order.
	goesBack := keepsOffsets && !isNew && next < in.Committed(partition).Next
	return meta.Restore{App: x.Application, Sub: in.Sub, Input: in.Input, TopicID: x.to.Topics.ID,
		Next: next, End: x.ranges[in.Topic][partition].End, KeepsOffsets: keepsOffsets, IsNew: isNew,
		ForgetsPlaces: in.Input.IsInternal() || goesBack || in.Partitions%max(in.Was, 1) != 0,
		Stamp:         x.stamp, Now: time.Now().UnixMilli(), IsRepair: x.IsRepair, Refilled: x.Refilled}
}

// unlock commits the true offsets.
func (x *restore) unlock(ctx context.Context) error {
	var offsets []kadm.Offset
	since := sync.OnceValue(func() int64 { return x.chosenSince(ctx) })
	for _, in := range x.Positions {
		if len(x.ranges[in.Topic]) != len(in.Offsets) {
			return fmt.Errorf("topic %s has another number of partitions than at the beginning", in.Topic)
		}
		unprocessed, err := x.Unprocessed(ctx, in)
		if err != nil {
			return err
		}
		for partition, next := range in.Offsets {
			saved, to := in.Committed(int32(partition)), x.target(in, int32(partition))
			to.Waiting = next - unprocessed[partition]
			m := saved.Restored(to)
			// compare and reconcile hold the totals against a recomputation of all input.
			if (x.startsDualRun() || x.IsRepair) && in.origin(int32(partition)) == int32(partition) {
				m.Lost, m.Unjoined = saved.Meta.Lost, saved.Meta.Unjoined
			}
			// With fewer partitions, the lists of some tasks would be missing.
			if list := saved.Meta.Chosen; list != nil && len(in.Offsets) >= int(in.Saved.Count()) {
				m.Chosen = new(list.With(meta.Chosen{Since: since()}))
			}
			offsets = append(offsets, kadm.Offset{Topic: in.Topic, Partition: int32(partition), At: next, Metadata: m.Encode()})
		}
	}
	return x.Commit(ctx, offsets, x.topicID)
}
