package recompute

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/replayed"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/engine/readers"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

// A recomputation is a pass that begins after all replays so far, so its tasks repeat them as those
// of a reset would. This file also finds the replays that they cannot repeat.

// replays is what a Job has read of the ledger.
type replays struct {
	all      []*replayed.Replay            // those whose copies could count
	saved    map[string]*savepoint.Replays // by repartition topic: those across Options.Start
	isDenied bool                          // copies in users' topics show the replays to them
}

// readReplays sets Env.Replays.
func (j *Job) readReplays() error {
	all := current.NewReplays(j.c.Topics.ID)
	err := j.readLedger(func(r *replayed.Replay) {
		r.AddTo(all)
		if r.CopyOffset != nil {
			j.replays.all = append(j.replays.all, r)
		}
	})
	j.Env.Replays, j.replays.isDenied = all, cluster.IsDenied(err)
	if j.replays.isDenied {
		err = j.checkDenial(err)
	}
	if err != nil {
		return err
	}
	slices.SortFunc(j.replays.all, func(a, b *replayed.Replay) int { return cmp.Compare(a.Original.At, b.Original.At) })
	j.replays.saved = make(map[string]*savepoint.Replays)
	for topic, in := range j.Inputs {
		if !in.Repartition || j.Start == nil {
			continue
		}
		j.replays.saved[topic], err = j.Start.FindReplays(j.ctx, j.c.Cluster, j.replays.all, j.Saved(j.Start, topic), in)
		if err != nil {
			return err
		}
	}
	return nil
}

// checkDenial refuses to go on without the ledger if records may have been replayed to a
// repartition topic before a join. Nothing else shows those: the original misses its row as in the
// application.
func (j *Job) checkDenial(denial error) error {
	isJoin := func(n *graph.Node) bool { return n.LooksUpRows }
	isBeforeJoin := func(in *graph.Input) bool {
		return in.Source().Repartition && slices.ContainsFunc(j.flow.Downstream(nil, in.Node), isJoin)
	}
	if !slices.ContainsFunc(j.Graph.Inputs(), isBeforeJoin) {
		return nil
	}
	return replayed.IfAnnounced(j.ctx, j.c.Cluster, j.c.Application, denial)
}

func (j *Job) readLedger(visit func(*replayed.Replay)) error {
	until := int64(math.MaxInt64)
	if j.End != nil {
		until = j.End.Created.UnixMilli()
	}
	return replayed.Read(j.ctx, j.c.Cluster, until, visit)
}

// Replaces reports whether a run takes the copy of a record of a user's topic in its place.
func (j *Job) Replaces(p local.Partition, offset int64) bool {
	_, ok := j.Env.Replays.In(p.Topic, p.Number)[offset]
	return ok
}

// IsUnmatchedCopy reports whether a record of a user's topic is a replayed one that a run may count
// twice, or not at all. It must follow Span.
func (j *Job) IsUnmatchedCopy(p local.Partition, r *engine.Record) bool {
	header := func(key string) (value string, ok bool) {
		i := slices.IndexFunc(r.Headers, func(h engine.Header) bool { return h.Key == key })
		if i < 0 {
			return "", false
		}
		return string(r.Headers[i].Value), true
	}
	letter, isReplayed := header(engine.ReplayHeader)
	if !isReplayed {
		return false
	}
	of, isMatched := readers.CopyOf(r)
	if !isMatched { // results keep the header, so it may be from an application upstream
		isKept := strings.Contains(letter, graph.DroppedTopic("")+"/")
		return !isKept || strings.HasPrefix(letter, graph.DroppedTopic(j.c.Application)+"/")
	}
	_, entersAtNode := header(current.ReentryHeader)
	isOwn := j.spanned[p].Meta.Source.Readings.Of(of.Offset) == of.Reading
	isUnknown := j.replays.isDenied || isOwn && of.At > j.Env.Replays.Newest()
	// The savepoint has the original's id, so a deduplication would drop the copy.
	return isUnknown || entersAtNode && j.Start != nil && of.Offset < j.StartOf(p)
}

// LackedCopies returns the repartition topics to which records were replayed that a run does not
// count. Call it after the run: it reads the ledger again.
func (j *Job) LackedCopies() (topics []string) {
	note := func(r *replayed.Replay) {
		if r.Deferral == nil {
			return
		}
		topic := j.c.Application + r.Deferral.Topic
		isLacked := r.Original.At > j.Env.Replays.Newest() || !j.Graph.IsOrdered
		if saved := j.replays.saved[topic]; saved != nil {
			start := j.Start.Created.UnixMilli()
			isLacked = r.Original.At > start && (isLacked || r.Deferral.Time <= start && !saved.Repeated[r.Key])
		}
		if isLacked && j.Inputs[topic] != nil && !slices.Contains(topics, topic) {
			topics = append(topics, topic)
		}
	}
	if err := j.readLedger(note); err != nil { // what was read at first still holds
		for _, r := range j.replays.all {
			note(r)
		}
	}
	return topics
}

// forgetReplayedLosses takes the records that a run does not lose, since it repeats their replays,
// out of the application's totals.
func (j *Job) forgetReplayedLosses(at Position) {
	type loss struct {
		sub       *graph.Sub
		partition int32
	}
	counts := make(map[loss]map[string]int64)
	for _, r := range j.replays.all {
		of, in := r.Original, j.Inputs[r.Original.Topic]
		if in == nil || !r.IsRepeated() || !j.Env.Replays.IsOfPresentTopic(of) {
			continue
		}
		readings := at[local.Partition{Topic: of.Topic, Number: of.Partition}].Meta.Source.Readings
		if !in.Repartition && readings.Of(of.Offset) != of.Reading { // the totals have begun again since
			continue
		}
		if in.SortedBy != nil {
			in = in.SortedBy
		}
		task := loss{j.flow.Sub[in.Node], of.Partition}
		if counts[task] == nil {
			counts[task] = make(map[string]int64)
		}
		counts[task][r.Reason]++
	}
	for p, c := range at {
		for reason, count := range counts[loss{j.flow.Sub[j.Inputs[p.Topic].Node], p.Number}] {
			if total, ok := c.Meta.Lost[reason]; ok {
				total.Records = max(total.Records-count, 0)
				c.Meta.Lost = maps.Clone(c.Meta.Lost)
				c.Meta.Lost[reason] = total
				at[p] = c
			}
		}
	}
}

// watchLateReplays notes the nodes for which a replayed record is too late. The run gives it the
// place of its replay in all branches, also in a window that was added since.
func (r *Reach) watchLateReplays(h *local.Hooks) {
	j := r.job
	if len(j.replays.all) == 0 {
		return
	}
	type record struct {
		local.Partition
		offset int64
	}
	movedAt := make(map[record]*graph.Node) // the source from which on a record has that place
	for _, x := range j.replays.all {
		of := x.Original
		if in := j.Inputs[of.Topic]; in != nil && !x.IsInternal && j.Env.Replays.IsOfPresentTopic(of) {
			movedAt[record{local.Partition{Topic: of.Topic, Number: of.Partition}, *x.CopyOffset}] = in.Node
		}
	}
	sent, dropped := h.Sent, h.Dropped
	h.Sent = func(to *graph.Input, rec engine.Record, from local.Origin) {
		if from.Partition != nil && j.Env.Replays.HasDeferrals() &&
			j.Env.Replays.PlaceOf(j.c.Application, to.Full(j.c.Application), rec.Key, rec.Value, rec.Time) > 0 {
			movedAt[record{*from.Partition, from.Offset}] = to.Node
		}
		if sent != nil {
			sent(to, rec, from)
		}
	}
	h.Dropped = func(d drops.Drop, from local.Origin) {
		isTooLate := d.Reason == reasonLate || d.Reason == reasonExpired
		if all := r.drops[d.Node]; all != nil && isTooLate && from.Partition != nil && !from.IsKept {
			source := movedAt[record{*from.Partition, from.Offset}]
			isDropper := func(n *graph.Node) bool { return n.Name == d.Node }
			if source != nil && slices.ContainsFunc(r.Downstream(nil, source), isDropper) {
				all.hasLateReplay = true
			}
		}
		dropped(d, from)
	}
}
