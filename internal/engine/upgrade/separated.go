package upgrade

import (
	"context"
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/serde"
)

// Rows never move. So a repartition topic that a deploy inserts upstream of a store must give each
// key the partition that the former input gave it.
//
// Declarations alone do not tell. Most programs declare no partitioner, and a Repartition is right
// if it restores the placement after the producers have changed theirs. So the newest rows decide.
// The start is refused if the topic would send their keys elsewhere, and the reason is known.
// Without a reason, the rows may just have other bytes than the keys of the records.
//
// Only a start compares, and only until a task has committed with the topic. After that, rows are
// in both places, and a refusal would repair nothing.
//
// These cases are not detected, and their keys silently start from zero:
//
//   - The topic does not declare its partitioner, and the store has fewer than provingKeys keys, or
//     the producers have their own function or serialized form of keys.
//   - The partitioner is a function of PartitionedBy, or WithKey changes the serde, and the keys
//     are neither strings nor integers, or the store belongs to a processor.
//   - The keys have a schema id, which can be another one in the repartition topic.
//   - The rows have other keys than the records, as the ids of Deduplicate can, or an operator
//     upstream of the new topic may change keys.
//   - RepartitionBy has the wrong function, or a deploy changes the partitioner of an existing
//     repartition topic.
//   - Kafka Streams has made the last commit.

const (
	// sampledKeys is the number of keys after which no further partition is read.
	sampledKeys = 200
	// provingKeys is the number of keys that show a partitioner which is not declared. Even with two
	// partitions, they fit it by chance less than once in 100,000 times.
	provingKeys = 30
)

// insertion is a repartition topic between a store and the inputs that have fed it directly.
type insertion struct {
	store      *state.Decl
	topic      *graph.Input
	partitions int32
	now        graph.Placing
	former     []graph.Placing
	// hasTopicKeys is set if the rows surely have the keys of the topic's records.
	hasTopicKeys bool
}

// findSeparated returns the stores whose rows a new repartition topic would separate from their
// keys.
func (r *comparison) findSeparated(ctx context.Context, counts map[string]int32) (found []*finding, err error) {
	for _, x := range r.insertions(counts) {
		keys, err := r.sampleKeys(ctx, x, counts)
		if err != nil {
			return nil, fmt.Errorf("store %q: read its newest rows: %w", x.store.Name, err)
		}
		if refusal := x.refusal(keys); refusal != nil {
			found = append(found, &finding{kind: isSeparated, store: x.store, refusal: refusal})
		}
	}
	return found, nil
}

// insertions returns those that hash unchanged keys to several partitions.
func (r *comparison) insertions(counts map[string]int32) (all []*insertion) {
	for _, s := range r.graph.Subs {
		for _, in := range s.Inputs {
			partitions := counts[in.Full(r.app)]
			if !in.Repartition || in.HasPartitioner || in.Follows != nil || in.Sorts != nil || partitions < 2 {
				continue
			}
			for slot, d := range s.Stores {
				if !in.Feeds(slot) || d.Placement != "" { // the format has the Placement
					continue
				}
				if former := r.formerPlacings(d, counts, in); len(former) > 0 {
					all = append(all, &insertion{d, in, partitions, in.Node.Placing(r.app), former, hasInputKeys(s, d)})
				}
			}
		}
	}
	return all
}

// hasInputKeys is false if the rows of a store may have keys that no partitioner has placed: those
// of a processor, or of an operator that changes keys.
func hasInputKeys(s *graph.Sub, d *state.Decl) bool {
	flow := graph.NewFlow(graph.Parents, s)
	choosesKeys := func(n *graph.Node) bool { return n.Keys == graph.OtherKeys }
	return d.KeyPartitioner != nil && !slices.ContainsFunc(flow.Upstream(nil, flow.Writers[d.Name]...), choosesKeys)
}

// formerPlacings returns the placings of the inputs that have fed a store directly, and now do so
// through repartition topics that no task has committed with. way leads back from the store to the
// topic whose writers are looked at.
func (r *comparison) formerPlacings(d *state.Decl, counts map[string]int32, way ...*graph.Input) (all []graph.Placing) {
	topic := way[len(way)-1]
	changesKeys := func(n *graph.Node) bool { return n.Keys != graph.SameKeys }
	for _, s := range r.graph.Subs {
		i := slices.IndexFunc(s.Outputs, func(o *graph.Output) bool { return o.Topic == topic.Topic })
		if i < 0 {
			continue
		}
		upstream := s.Outputs[i].Node.Upstream()
		var offsets []meta.Committed
		for partition := range s.Tasks(r.app, counts) {
			offsets = append(offsets, r.past.Task(s, partition)...)
		}
		// The same deploy may add other stores downstream of the topic.
		toStore := &graph.Output{Topic: topic.Topic, Fills: []string{d.Full()}}
		wasSorting := slices.ContainsFunc(offsets, func(c meta.Committed) bool { // it has kept the partitions
			return c.Meta.Sorting.Topic == topic.Full("")
		})
		if slices.ContainsFunc(upstream, changesKeys) {
			continue
		}
		isNew := isNewToWriter(toStore, offsets) || wasSorting
		for _, in := range s.Inputs {
			switch {
			case !slices.Contains(upstream, in.Node):
			case isNew:
				all = append(all, in.Node.Placing(r.app))
			case in.Repartition && !slices.Contains(way, in) && meta.RouteOver(topic.Topic).IsNewTo(offsets...):
				// The same deploy may have added that topic too, so its reader has no offsets.
				all = append(all, r.formerPlacings(d, counts, append(slices.Clip(way), in)...)...)
			}
		}
	}
	return all
}

// placedKey is the key of some rows, as a partitioner gets it, with the partition of these rows.
type placedKey struct {
	key       string
	partition int32
}

// sampleKeys returns the keys of some of the newest rows. It returns none if all these rows have
// expired, because no key has anything to lose then.
func (r *comparison) sampleKeys(
	ctx context.Context, x *insertion, counts map[string]int32,
) (map[placedKey]bool, error) {
	d, keys, hasLiveRow := x.store, make(map[placedKey]bool), false
	for partition := range x.partitions {
		if hasLiveRow && len(keys) >= sampledKeys {
			break
		}
		hasRecord, err := r.past.HasRecord(ctx, d, partition)
		if err != nil {
			return nil, err
		}
		if !hasRecord {
			continue
		}
		isPresent := make(map[string]bool)
		err = r.past.Newest(ctx, d, partition, sampleSize, func(name, value []byte) {
			isPresent[string(name)] = value != nil
		})
		if err != nil {
			return nil, err
		}
		streamTime := r.streamTime(d, partition, counts)
		for name := range isPresent {
			if key, ok := hashedKey(d, []byte(name)); ok && isPresent[name] {
				keys[placedKey{string(key), partition}] = true
				hasLiveRow = hasLiveRow || !hasExpired(d, []byte(name), streamTime)
			}
		}
	}
	if !hasLiveRow {
		return nil, nil
	}
	return keys, nil
}

// streamTime returns the latest committed stream time of a store's operator in a partition, or -1.
func (r *comparison) streamTime(d *state.Decl, partition int32, counts map[string]int32) int64 {
	latest := int64(-1)
	for _, s := range r.graph.Subs {
		if partition >= s.Tasks(r.app, counts) {
			continue
		}
		for _, c := range r.past.Task(s, partition) {
			if part := c.Meta.Part(meta.NameHash(d.Full())); part != nil {
				latest = max(latest, part.StreamTime())
			}
		}
	}
	return latest
}

// hasExpired reports whether a row is a window or a session of an aggregation that is past its
// retention. The changelog has no tombstone for such a row.
func hasExpired(d *state.Decl, name []byte, streamTime int64) bool {
	isAggregation := d.IsLate != nil && !d.Layout.IsByID && d.Layout.Form.Tail() > 0
	if !isAggregation {
		return false
	}
	_, start, end, err := d.Split(name)
	return err == nil && span.Add(d.Layout.Form.ExpiresBy(start, end), span.Add(d.Retention, d.Beyond)) <= streamTime
}

// hashedKey returns the bytes by which a partitioner would place a row. ok is false for a row that
// belongs to no key.
func hashedKey(d *state.Decl, name []byte) (key []byte, ok bool) {
	if d.IsAuxiliary(name) || d.Layout.Stays != nil && d.Layout.Stays(name) {
		return nil, false
	}
	key, err := d.Owner(name)
	if err == nil {
		key, err = state.Cut(key, 0, span.TailOf(d.OwnerSerde()))
	}
	return key, err == nil
}

// fits reports whether a hash gives the keys their partitions. A few stray records do not count.
func (x *insertion) fits(keys map[placedKey]bool, hash graph.KeyHash) bool {
	misplaced := 0
	for k := range keys {
		if hash.Partition([]byte(k.key), x.partitions) != k.partition {
			misplaced++
		}
	}
	return misplaced <= len(keys)/10
}

// refusal returns nil unless the topic is known to send the keys elsewhere.
func (x *insertion) refusal(keys map[placedKey]bool) error {
	if x.fits(keys, x.now.Hash) {
		return nil
	}
	line := x.keepingLine(keys)
	if line == "" {
		return nil
	}
	return &Refusal{Err: ErrIncompatible, Subject: StoreSubject(x.store),
		Cause: fmt.Sprintf("the new repartition topic %q would send keys to other partitions than their rows",
			x.topic.Name),
		Step: "keep their partitions with " + line,
		Page: "docs/keys.md#a-new-repartition-can-separate-keys-from-their-state"}
}

// keepingLine returns the code that places the keys as before. It is empty if nothing explains
// where they are.
func (x *insertion) keepingLine(keys map[placedKey]bool) string {
	isDeclared := func(hash graph.KeyHash) bool {
		return hash != graph.Java && slices.ContainsFunc(x.former, func(p graph.Placing) bool { return p.Hash == hash })
	}
	for _, hash := range graph.KeyHashes {
		if x.fits(keys, hash) && (isDeclared(hash) || len(keys) >= provingKeys) {
			return x.lineWith(hash)
		}
	}
	name := serde.Name(x.now.Key)
	if !x.hasTopicKeys || serde.Name(x.store.OwnerSerde()) != name {
		return ""
	}
	hasBytesOfRows := slices.Contains([]string{"string", "int64", "int32", "int16"}, name)
	for _, was := range x.former {
		hasFunction := was.ByKey != nil || was.IsByValue
		switch {
		case hasBytesOfRows && hasFunction:
			return fmt.Sprintf("RepartitionBy(%q, f, topology.Partitions(%d)), where f is the input's partitioner",
				x.topic.Name, x.partitions)
		case hasBytesOfRows && serde.Name(was.Key) != name:
			return x.lineWith(was.Hash) + " before WithKey"
		case isDeclared(was.Hash) && was.Hash != x.now.Hash: // the producers spell the keys otherwise
			return x.lineWith(was.Hash)
		}
	}
	return ""
}

func (x *insertion) lineWith(hash graph.KeyHash) string {
	if hash == graph.Java {
		return fmt.Sprintf("Repartition(%q, topology.Partitions(%d))", x.topic.Name, x.partitions)
	}
	return fmt.Sprintf("RepartitionAs(%q, %s, topology.Partitions(%d))", x.topic.Name, hash.Code(), x.partitions)
}
