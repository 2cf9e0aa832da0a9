package savepoint

import (
	"context"
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/replayed"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/order"
	"github.com/kolkstreams/kolk/internal/tools/dlq"
)

// A record may reach a repartition topic before a savepoint, and be replayed to it afterwards. No
// task then sends the original again, and the savepoint lacks the copy. So whoever starts from the
// savepoint adds the copy to the unread records.

// Replays are those of the records that one repartition topic has had at a savepoint.
type Replays struct {
	// Repeated has the keys in the ledger of those that Unread repeats, and Letters their letters.
	Repeated map[string]bool
	Letters  []string
	// Lost is the number of the others, whose letters are gone or cannot be read.
	Lost int

	postponed map[place]int64 // the originals that still wait
	copies    []sentCopy
}

type place struct {
	partition int32
	offset    int64
}

type sentCopy struct {
	partition int32
	record    engine.Record
}

// FindReplays chooses among all replays. t is the saved topic of an input, and may be nil.
func (s *Savepoint) FindReplays(ctx context.Context, c *cluster.Cluster, all []*replayed.Replay, t *Topic,
	to *graph.Input) (*Replays, error) {
	x := &Replays{Repeated: make(map[string]bool), postponed: make(map[place]int64)}
	across := slices.DeleteFunc(slices.Clone(all), func(r *replayed.Replay) bool { return !isAcross(r, t, to) })
	if len(across) == 0 || s.Replaces != "" { // a recomputation has repeated the replays, and has other offsets
		return x, nil
	}
	waiting := make(map[place]bool)
	err := s.Unread(t, to)(ctx, func(partition int32, r *engine.Record) error {
		waiting[place{partition, r.Offset}] = true
		return nil
	})
	if err != nil {
		return nil, err
	}
	var keys []string
	for _, r := range across {
		keys = append(keys, r.Key)
	}
	sent, err := dlq.ReadSent(ctx, c, keys)
	if err != nil {
		return nil, err
	}
	for _, r := range across {
		at, copied := place{r.Original.Partition, r.Original.Offset}, sent[r.Key]
		switch {
		case waiting[at]:
			x.postponed[at] = lastPlace(all, r)
		case copied.Letter != "":
			x.addCopy(at.partition, copied.Record, to, lastPlace(all, r))
		default:
			x.Lost++
			continue
		}
		x.Repeated[r.Key], x.Letters = true, append(x.Letters, copied.Letter)
	}
	return x, nil
}

// isAcross reports whether a saved topic has had the original of a replay, but not its copy.
func isAcross(r *replayed.Replay, t *Topic, to *graph.Input) bool {
	of := r.Original
	isOfTopic := r.IsInternal && r.CopyOffset != nil && of.Partition < t.Count() && t.ID == fmt.Sprintf("%x", of.TopicID)
	// A deduplication would drop a copy for one node. Without ordering, the row would come too late.
	mayCount := !r.HasEntered && (r.Deferral == nil || to.IsSorted)
	return isOfTopic && mayCount && of.Offset < t.Partitions[of.Partition].End &&
		t.Partitions[of.Partition].End <= *r.CopyOffset
}

// lastPlace returns the place of the last replay of a record, whose copies may have failed too.
func lastPlace(all []*replayed.Replay, r *replayed.Replay) int64 {
	for _, next := range all { // they are in the order of their times
		of := next.Original
		isOfCopy := of.TopicID == r.Original.TopicID && of.Partition == r.Original.Partition && of.Offset == *r.CopyOffset
		if isOfCopy && next.CopyOffset != nil {
			r = next
		}
	}
	return r.Original.Place
}

func (x *Replays) addCopy(partition int32, r engine.Record, to *graph.Input, at int64) {
	if to.IsSorted {
		stamp := order.Unordered()
		if at > 0 {
			stamp.Flags = 0
			stamp.Defer(at)
		}
		r.Headers = append(r.Headers, engine.Header{Key: order.Header, Value: stamp.Append(nil)})
	}
	x.copies = append(x.copies, sentCopy{partition, r})
}

// Unread adds the replays to the result of Savepoint.Unread.
func (x *Replays) Unread(rows Rows) Rows {
	rows = rows.Through(func(partition int32, r *engine.Record, emit Emit) error {
		last, at := len(r.Headers)-1, x.postponed[place{partition, r.Offset}]
		if at > 0 && last >= 0 && r.Headers[last].Key == order.Header {
			stamp, _ := order.ParseStamp(r.Headers[last].Value)
			stamp.Defer(at)
			r.Headers = append(r.Headers[:last:last], engine.Header{Key: order.Header, Value: stamp.Append(nil)})
		}
		return emit(partition, r)
	})
	return func(ctx context.Context, emit Emit) error {
		err := rows(ctx, emit)
		for i := 0; i < len(x.copies) && err == nil; i++ {
			r := x.copies[i].record
			err = emit(x.copies[i].partition, &r)
		}
		return err
	}
}

// addReplays adds the replays since the savepoint to the records of the repartition topics.
func (p *Plan) addReplays(ctx context.Context) error {
	s := p.Savepoint
	if s.Application == "" {
		return nil
	}
	all, err := replayed.ReadOf(ctx, p.Client.Cluster, s.Application)
	if cluster.IsDenied(err) {
		return Refuse("%w", err)
	} else if err != nil {
		return err
	}
	converts := slices.ContainsFunc(p.Fills, func(f *Fill) bool { return f.Reader != nil && f.Reader != f.Decl })
	for _, f := range p.Fills {
		if f.Input == nil || !f.Input.Input.Repartition {
			continue
		}
		x, err := s.FindReplays(ctx, p.Client.Cluster, all, f.Saved, f.Input.Input)
		if err != nil {
			return err
		}
		if f.Was == f.Partitions && !f.Input.IsRerouted && !converts { // else their partitions or types may be old
			f.Rows, p.Resent = x.Unread(f.Rows), append(p.Resent, x.Letters...)
		}
		if sources := p.sortedInto(f); len(sources) == 1 && f.Input.Input.Sorts == nil {
			f.Rows = p.withoutReplayed(f.Rows, sources[0], all)
		}
		if x.Lost > 0 {
			p.Note("%d records were replayed to %s after the savepoint, and cannot be sent again: their letters are "+
				"gone, or may not be read. Use a later savepoint, or produce them again.", x.Lost, f.Saved.Name)
		}
	}
	return nil
}

// withoutReplayed removes the records of a former sorting topic whose copies a replay has appended
// to its input. Only the reader of a sorting topic leaves them out itself, so both would count.
func (p *Plan) withoutReplayed(rows Rows, input *Position, all []*replayed.Replay) Rows {
	originals := make(map[place]bool)
	for _, r := range all {
		of := r.Original
		if r.IsInternal || input.Saved.ID != fmt.Sprintf("%x", of.TopicID) || !p.KeepsOffsets(input, of.Partition) {
			continue
		}
		// The task skips the copy of a record that has failed in another pass, so its original stays.
		readings := input.Saved.Committed(of.Partition).Meta.Source.Readings.Continued()
		originals[place{of.Partition, of.Offset}] = !readings.Repeats(of.Offset, of.Reading)
	}
	return rows.Through(func(partition int32, r *engine.Record, emit Emit) error {
		if origin, ok := originIn(r); ok && originals[origin] {
			return nil
		}
		return emit(partition, r)
	})
}
