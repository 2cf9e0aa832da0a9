package reconcile

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"hash/maphash"
	"maps"
	"math"
	"slices"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/tools/grown"
)

// After partitions were added to an input, the records of a key lie in two of them. An application
// that reads both has two states for the key, and so has the recomputation. That they agree then
// proves nothing.

// homes has the partitions of the inputs' keys.
type homes struct {
	keys   *ledger // its targets are the inputs, its places partitions, and its values times
	inputs map[string]*keyedInput
	err    error
}

type keyedInput struct {
	target
	source *graph.Input
	users  []*graph.Node   // that keep state under these keys
	newest map[int32]int64 // time so far, by partition
	// fetched has the last fetch of each partition, whose records the source may still drop.
	fetched map[int32][]sighting

	split      []byte // of the keys in two partitions, the one that was there last
	partitions [2]int32
	until      int64 // no later than this time
}

// sighting is a record of an input. Its key is nil if it reaches no state under one.
type sighting struct {
	key            []byte
	offset, newest int64
}

func (j *job) newHomes() (h *homes, err error) {
	h = &homes{inputs: make(map[string]*keyedInput)}
	for topic, in := range j.inputs {
		if in.IsInternal() || !in.ChecksPartitions || in.HasPartitioner || j.c.Topics.Count(topic) < 2 {
			continue
		}
		leaves := func(n *graph.Node) bool { return n.Keys == graph.OtherKeys || j.Output[n] != nil }
		users := slices.DeleteFunc(j.Downstream(leaves, in.Node), func(n *graph.Node) bool {
			return callsOut(n) || n.WrittenStore == "" && len(n.Stores)+len(n.Lookups) == 0
		})
		if len(users) > 0 {
			h.inputs[topic] = &keyedInput{target: target{number: uint16(len(h.inputs))}, source: in, users: users,
				newest: make(map[int32]int64), fetched: make(map[int32][]sighting), until: math.MinInt64}
		}
	}
	h.keys, err = j.newLedger()
	return h, err
}

// longestKey keeps the keys within the sorter's limit.
const longestKey = 1024

func (h *homes) see(p local.Partition, recs []engine.Record) {
	in := h.inputs[p.Topic]
	if in == nil {
		return
	}
	h.keep(in, p.Number)
	newest, all := in.newest[p.Number], in.fetched[p.Number][:0]
	for i := range recs {
		newest = max(newest, recs[i].Time)
		all = append(all, sighting{recs[i].Key, recs[i].Offset, newest})
	}
	in.newest[p.Number], in.fetched[p.Number] = newest, all
}

// forget leaves out a record that its source drops, such as one that cannot be decoded.
func (h *homes) forget(d drops.Drop) {
	if in := h.inputs[d.Topic]; in != nil && d.Node == in.source.Node.Name {
		all := in.fetched[d.Partition]
		byOffset := func(s sighting, offset int64) int { return cmp.Compare(s.offset, offset) }
		if i, ok := slices.BinarySearchFunc(all, d.Offset, byOffset); ok {
			all[i].key = nil
		}
	}
}

// keep notes the keys of a partition's last fetch.
func (h *homes) keep(in *keyedInput, partition int32) {
	value := make([]byte, 8)
	for _, s := range in.fetched[partition] {
		if len(s.key) > longestKey {
			s.key = fmt.Appendf(s.key[:longestKey:longestKey], "... %x", maphash.Bytes(hashSeed, s.key))
		}
		if s.key != nil && h.err == nil {
			binary.BigEndian.PutUint64(value, uint64(s.newest))
			h.err = h.keys.put(&in.target, want, s.key, uint64(partition)<<16, value)
		}
	}
	clear(in.fetched[partition])
}

func (h *homes) findSplits(ctx context.Context) error {
	inputs := make([]*keyedInput, len(h.inputs))
	for _, in := range h.inputs {
		inputs[in.number] = in
		for partition := range in.fetched {
			h.keep(in, partition)
		}
	}
	if h.err != nil {
		return h.err
	}
	timeOf := func(c cell) int64 { return int64(binary.BigEndian.Uint64(c.value)) }
	return h.keys.groups(ctx, func(g *group) error {
		in, cells := inputs[g.target()], g.cells[want]
		slices.SortFunc(cells, func(a, b cell) int { return cmp.Compare(timeOf(b), timeOf(a)) })
		if len(cells) > 1 && timeOf(cells[1]) > in.until {
			a, b := cells[0].partition(), cells[1].partition()
			in.split, in.partitions, in.until = slices.Clone(g.id()), [2]int32{min(a, b), max(a, b)}, timeOf(cells[1])
		}
		return nil
	})
}

// noteGrown samples the inputs of the targets. If a key has no records from after the change, homes
// finds nothing, although a join may look for its row in another task.
func (j *job) noteGrown(v *view) (notes []string) {
	for _, topic := range slices.Sorted(maps.Keys(j.inputs)) {
		in := j.inputs[topic]
		if in.IsInternal() || !slices.ContainsFunc(j.targets, func(t *target) bool { return t.upstream[in.Node] }) {
			continue
		}
		var ranges []changelog.Range
		for n := range j.c.Topics.Count(topic) {
			r := v.Ranges[local.Partition{Topic: topic, Number: n}]
			ranges = append(ranges,
				changelog.Range{Topic: topic, Partition: n, ID: j.c.Topics.ID(topic), From: r.From, End: r.End})
		}
		for _, note := range grown.Note(j.ctx, j.c, ranges) {
			notes = append(notes, note+" The recomputation repeats such faults, and --file does not.")
		}
	}
	return notes
}

// splitBefore says why a target may be wrong on both sides, or nothing.
func (w *witness) splitBefore(t *target) string {
	for _, topic := range slices.Sorted(maps.Keys(w.homes.inputs)) {
		in := w.homes.inputs[topic]
		i := slices.IndexFunc(in.users, func(n *graph.Node) bool { return t.upstream[n] })
		if i < 0 || in.split == nil {
			continue
		}
		reach, isLimited := w.reach(in.source.Node, t)
		isLimited = isLimited && !t.upstream.has(func(n *graph.Node) bool { return n.IsProcessor || joinsTable(n) })
		if isLimited && !in.source.HasOwnTime && !w.Since.IsZero() && in.until+reach < w.Since.UnixMilli() {
			continue
		}
		codecs, _ := w.catalog.Topic(topic)
		key, _ := codecs.Key.JSON(in.split)
		return splitKey.say(topic, key, in.partitions[0], in.partitions[1], in.users[i].Label())
	}
	return ""
}

// reach returns for how many ms a record of a source can change the rows of a target. ok is false
// if there is no limit.
func (f *facts) reach(source *graph.Node, t *target) (ms int64, ok bool) {
	for n := range t.upstream {
		if d := f.StoreOf(n); f.upstream(n)[source] && d.Name != "" {
			if d.Layout.Form != state.ByWindow || n.IsProcessor {
				return 0, false
			}
			ms += d.Retention
		}
	}
	return ms, t.hasTimes()
}
