// Package keysample reads some keys of an application's inputs, to learn how their producers
// partition them. Queries and Send follow the result. A start, a running instance and plan refuse
// inputs whose keys are proven not to meet. A sample that fails or proves nothing refuses nothing.
//
// kolk does not repartition by itself: topics are often empty at a first start, and stored rows
// cannot move later. So topics that fill later give wrong results until a sample has the proof.
package keysample

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/keycheck"
	"github.com/kolkstreams/kolk/serde"
)

const (
	perPartition   = 100 // offsets at the end of a partition, and at its beginning if that is unread
	mostPartitions = 16
)

// input is a topic with keys that must meet.
type input struct {
	graph.Placing
	topic      string
	partitions int32
	reading    *graph.Reading // nil if kolk places the keys
	hasRows    bool
	hasStart   bool // the application may never read its first records
}

// group has the inputs whose equal keys must meet.
type group []input

// groupsOf returns the groups that have a user's topic, by graph.Placing.Group.
func groupsOf(c *cluster.Cluster) map[int]group {
	all := make(map[int]group)
	for _, in := range c.Resolved().Inputs() {
		isUsers := !in.IsInternal() && in.ChecksPartitions
		isPlacedByKolk := in.Repartition && in.Sorts == nil // a sorting topic keeps the partitions of its input
		if in.Node.Placing == nil || !isUsers && !isPlacedByKolk {
			continue
		}
		x := input{Placing: in.Node.Placing(c.Application), topic: in.Full(c.Application), hasRows: in.HasRows,
			hasStart: in.Start != graph.Start{}}
		x.partitions = c.Topics.Count(x.topic)
		if isUsers {
			x.reading = in.Node.Serdes.Reading
		}
		all[x.Group] = append(all[x.Group], x)
	}
	for id, g := range all {
		if len(g.users()) == 0 {
			delete(all, id)
		}
	}
	return all
}

// users returns the topics that other programs write.
func (g group) users() (topics []string) {
	for _, in := range g {
		if in.reading != nil {
			topics = append(topics, in.topic)
		}
	}
	return topics
}

func (g group) hasOnePartition() bool {
	return slices.ContainsFunc(g, func(in input) bool { return in.partitions == 1 })
}

// hasFunction reports whether a function of the user partitions the topics.
func (g group) hasFunction() bool {
	return slices.ContainsFunc(g, func(in input) bool { return in.ByKey != nil || in.IsByValue })
}

// isUndeclared reports whether the topology leaves the hash to the producers.
func (g group) isUndeclared() bool { return len(g) > 0 && g[0].TakesAnyHash }

// mayConflict reports whether a sample could refuse the group.
func (g group) mayConflict() bool {
	needsOneTask := len(g) > 1 || g[0].IsKeyed && !g[0].IsTable
	return needsOneTask && !g.hasOnePartition() && !g.hasFunction()
}

// sample is what was read of a group.
type sample struct {
	keys   keycheck.Group
	checks []keycheck.PartitionCheck // of the user's topics
	began  positions                 // from which on keys are pending
	// past has old keys that the application will not read. They prove nothing, since their producers
	// may be gone, but stores may have them.
	past graph.HashFit
	// pastErr is why the hashes of earlier runs could not be read with it.
	pastErr error
}

// place is a partition of a topic.
type place struct {
	topic     string
	partition int32
}

// position is where the application begins to read a partition.
type position struct {
	next int64
	// skips is set if a start position may leave out the records before next, so they are not done.
	skips bool
}

// positions has those of a group's streams. A partition without one is read from its beginning.
type positions map[place]position

// positionsAt returns the present positions.
func (g group) positionsAt(ranges []changelog.Range, committed cluster.GroupOffsets) positions {
	all := make(positions)
	for _, in := range g {
		for _, r := range ranges {
			if r.Topic != in.topic || in.IsTable {
				continue
			}
			at := position{next: committed.At(r.Topic, r.Partition).Next}
			if at.next < 0 && in.hasStart {
				at = position{next: r.End, skips: true}
			}
			all[place{r.Topic, r.Partition}] = at
		}
	}
	return all
}

// conflict returns nil unless the sample proves that keys do not meet.
func (s *sample) conflict() *changelog.TopicError {
	if found := s.keys.Conflict(); found != nil {
		return &changelog.TopicError{Topic: found.Topic, Problem: found.Problem, Remedy: found.Remedy}
	}
	return nil
}

// read samples a group. It returns nil if the topics have fewer than atLeast offsets. ctx must be
// one for serdes. If began is nil, the application begins now.
func (g group) read(
	ctx context.Context, c *cluster.Cluster, began positions, atLeast int64, withPast bool,
) (*sample, error) {
	ranges, err := c.Ranges(ctx, cluster.Stable, g.users()...)
	if err != nil {
		return nil, err
	}
	var offsets int64
	for _, r := range ranges {
		offsets += r.End - r.From
	}
	if offsets < atLeast {
		return nil, nil
	}
	var committed cluster.GroupOffsets
	needsOffsets := offsets > perPartition || began == nil && offsets >= keycheck.FewestKeys
	if needsOffsets && g[0].Group != 0 { // a global table has no offsets
		if committed, err = c.Committed(ctx, false); err != nil {
			return nil, err
		}
	}
	if began == nil {
		began = g.positionsAt(ranges, committed)
	}
	found := &sample{began: began}
	for _, in := range g {
		keys := &keycheck.Sample{Placing: in.Placing, Topic: in.topic, IsInternal: in.reading == nil,
			Partitions: in.partitions}
		found.keys = append(found.keys, keys)
		if in.reading == nil {
			continue
		}
		check := keycheck.PartitionCheck{Topic: in.topic, Hash: in.Hash, TakesAnyHash: in.TakesAnyHash, HasRows: in.hasRows}
		for _, other := range g {
			if other.topic != in.topic {
				check.With = append(check.With, other.topic)
			}
		}
		present, past := in.choose(ranges, committed)
		records, err := readRanges(ctx, c, present)
		var old []record
		if err == nil && withPast {
			old, err = readRanges(ctx, c, past)
		}
		if err != nil {
			return nil, fmt.Errorf("sample the keys of %s: %w", in.topic, err)
		}
		for _, r := range old {
			found.past.Add(in.reading.Hashed(r.key), r.partition, in.partitions)
		}
		keys.Keys = in.keysOf(ctx, records, began, &check)
		found.checks = append(found.checks, check)
	}
	for i, in := range g {
		if in.BindKey != nil && offsets >= keycheck.FewestKeys {
			found.keys[i].Encode = tryBind(func() (func(any) []byte, error) { return in.BindKey(ctx) })
		}
	}
	return found, nil
}

// tryBind returns nil if a serde cannot be bound. That of a source need not encode, and without it
// the sample only proves less.
func tryBind[F any](bind func() (F, error)) (f F) {
	var err error
	defer current.Catch(&err)
	bound, err := bind()
	if err != nil {
		return f
	}
	return bound
}

// choose returns the ranges of an input to sample: the end of each partition, and its beginning.
// That is past if the application will not read it.
func (in input) choose(ranges []changelog.Range, committed cluster.GroupOffsets) (present, past []changelog.Range) {
	partitions := 0
	for _, r := range ranges {
		if r.Topic != in.topic || r.From >= r.End || partitions == mostPartitions {
			continue
		}
		partitions++
		first, last := r, r
		last.From = max(r.From, r.End-perPartition)
		first.End = min(r.From+perPartition, last.From)
		switch {
		case first.From == first.End:
		case in.hasStart || committed.At(r.Topic, r.Partition).Next > r.From:
			past = append(past, first)
		default:
			present = append(present, first)
		}
		present = append(present, last)
	}
	return present, past
}

// record is the key of a record, and where it is.
type record struct {
	key       []byte
	partition int32
	offset    int64
}

// readRanges reads ranges concurrently. It leaves out tombstones, which may have been sent to
// remove misplaced rows.
func readRanges(ctx context.Context, c *cluster.Cluster, ranges []changelog.Range) ([]record, error) {
	found, errs := make([][]record, len(ranges)), make([]error, len(ranges))
	var reads sync.WaitGroup
	for i, r := range ranges {
		reads.Go(func() {
			err := c.Read(ctx, r, func(x changelog.Record) error {
				if x.Key != nil && x.Value != nil {
					found[i] = append(found[i], record{bytes.Clone(x.Key), r.Partition, x.Offset})
				}
				return nil
			})
			if !errors.Is(err, changelog.ErrTruncated) { // retention was faster
				errs[i] = err
			}
		})
	}
	reads.Wait()
	return slices.Concat(found...), cmp.Or(errs...)
}

// keysOf returns the different keys of some records, and counts all records in check.
func (in input) keysOf(
	ctx context.Context, records []record, began positions, check *keycheck.PartitionCheck,
) (keys []keycheck.Key) {
	var decoder graph.Decoder
	if in.Group != 0 && len(records) >= keycheck.FewestKeys {
		decoder = tryBind(func() (graph.Decoder, error) { return in.reading.Bind(ctx, in.topic, serde.Reads) })
	}
	type placedKey struct {
		key       string
		partition int32
	}
	indexes := make(map[placedKey]int) // in keys
	for _, r := range records {
		hashed := in.reading.Hashed(r.key)
		readable := func() string { return keycheck.Readable(string(r.key)) }
		check.Count(hashed, in.partitions, r.partition, in.Hash.Partition(hashed, in.partitions), r.offset, readable)
		at := placedKey{string(hashed), r.partition}
		if _, isSeen := indexes[at]; !isSeen {
			indexes[at] = len(keys)
			keys = append(keys, keycheck.Key{Hashed: hashed, Decoded: decodeKey(decoder, r.key), Partition: r.partition})
		}
		switch k, from := &keys[indexes[at]], began[place{in.topic, r.partition}]; {
		case r.offset >= from.next:
			k.IsPending = true
		case !from.skips:
			k.IsDone = true
		}
	}
	return keys
}

// decodeKey returns nil for a key that cannot be decoded.
func decodeKey(decoder graph.Decoder, key []byte) any {
	if decoder == nil {
		return nil
	}
	var err error
	defer current.Catch(&err)
	decoded, _, err := decoder(key, nil, nil)
	return decoded
}
