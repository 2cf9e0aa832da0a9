package reconcile

import (
	"hash/maphash"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/tools/diff"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
	"github.com/kolkstreams/kolk/processor"
)

// The application may have counted the record of a dead letter never, once or twice. Behind a new
// key or a deduplication, the graph does not say which rows that concerns. Two more recomputations
// do. The first finds the input records that lead to the letters, and the second skips those. Only
// the keys whose rows then change are in doubt.

// trail follows dead letters and their replayed copies. A letter has the topic, the key and the
// value of its record, and so does a copy.
type trail struct {
	// awaited has the hashes of these records. A value is true until one in a repartition topic is
	// found. One that a user's topic lacks is before the start, or has a doubt of its own.
	awaited map[uint64]bool
	origins []string        // the input records, by engine.RecordName
	reached map[uint64]bool // hashes of targets and keys; nil until the trail is followed to its end
	isLost  bool            // some letter cannot be followed, so the doubts stay as they are
}

// mostLetters bounds the records to skip. A task compares each of its records with all of them.
const mostLetters = 1000

var hashSeed = maphash.MakeSeed()

func recordHash(topic string, key, value []byte) uint64 {
	return maphash.Comparable(hashSeed,
		[3]uint64{maphash.String(hashSeed, topic), maphash.Bytes(hashSeed, key), maphash.Bytes(hashSeed, value)})
}

func keyHash(t *target, r diff.Row) uint64 {
	return maphash.Comparable(hashSeed, [2]string{t.name, text.Plain(r.Key)})
}

// add notes a letter or a copy. in is the input of its topic; nil if it names none.
func (t *trail) add(in *graph.Input, topic string, key, value []byte) {
	if in == nil || len(t.awaited) >= mostLetters {
		t.lose()
		return
	}
	if t.awaited == nil {
		t.awaited = make(map[uint64]bool)
	}
	t.awaited[recordHash(topic, key, value)] = in.Repartition
}

func (t *trail) lose() { t.isLost = true }

// see notes the origin of a record, if it is that of a letter.
func (t *trail) see(topic string, r *engine.Record, from local.Origin) {
	hash := recordHash(topic, r.Key, r.Value)
	if _, ok := t.awaited[hash]; !ok {
		return
	}
	if from.Partition == nil || from.IsKept || len(t.origins) >= mostLetters {
		t.lose()
		return
	}
	t.awaited[hash] = false
	t.origins = append(t.origins, current.RecordName(from.Topic, from.Number, from.Offset))
}

// watch returns a pass that looks for the origins.
func (t *trail) watch(f *facts, p recompute.Pass) recompute.Pass {
	p.Fetched = func(from local.Partition, recs []engine.Record) {
		for i := range recs {
			t.see(from.Topic, &recs[i], local.Origin{Partition: &from, Offset: recs[i].Offset})
		}
	}
	topics := make(map[*graph.Input]string)
	for topic, in := range f.inputs {
		topics[in] = topic
	}
	p.Hooks.Sent = func(to *graph.Input, r engine.Record, from local.Origin) { t.see(topics[to], &r, from) }
	p.Hooks.Dropped = func(d drops.Drop, _ local.Origin) {
		// Skipping a record that is dropped anyway changes nothing. But its copy in a repartition
		// topic, which no recomputation has, may have passed.
		_, isLetter := t.awaited[recordHash(d.Topic, d.Key, d.Value)]
		if isLetter && f.inputs[d.Topic].Repartition && d.Reason != string(processor.Duplicate) {
			t.lose()
		}
	}
	return p
}

func (t *trail) hasAllOrigins() bool {
	for _, isAwaited := range t.awaited {
		if isAwaited {
			return false
		}
	}
	return !t.isLost
}

// mayReach reports whether a letter may have changed a row.
func (t *trail) mayReach(of *target, r diff.Row) bool {
	return t.reached == nil || t.reached[keyHash(of, r)]
}

// mayReachOtherKeys reports whether the letters of a doubt may reach keys of a target that neither
// recomputation changes. That needs a new key behind a total or a lookup. For example, a count is 3
// with a record and its copy, and 1 without them, but the application has grouped it under 2. And
// a copy in a repartition topic may have joined a later row than its original does.
func (f *facts) mayReachOtherKeys(d *doubt, t *target) bool {
	mayHaveThirdValue := func(n *graph.Node) bool {
		aggregates := n.Sends == graph.Updates && n.WrittenStore != "" && !n.ReplacesRows
		joinsLater := d.kind == replayedInside && (joinsTable(n) || len(n.Globals) > 0)
		return (aggregates || joinsLater || n.IsProcessor) && f.upstream(n)[d.node]
	}
	return t.upstream.has(func(n *graph.Node) bool { return !hasOwnKeys(n) && f.upstream(n).has(mayHaveThirdValue) })
}

// follow finds the keys of a job's targets that the letters reach.
func (t *trail) follow(j *job, v *view) error {
	if t.isLost {
		return nil
	}
	l, err := j.newLedger()
	if err != nil {
		return err
	}
	defer l.Discard()
	advance := func(r *recompute.Run) error { return r.Advance(j.lastGoal(v)) }
	with, err := j.passInto(l, want, v)
	if err == nil {
		err = j.source.Replay(t.watch(j.facts, with), advance)
	}
	if err != nil || !t.hasAllOrigins() {
		return err
	}
	without, err := j.passInto(l, got, v)
	if err != nil {
		return err
	}
	without.Skips = t.origins
	if err := j.source.Replay(without, advance); err != nil {
		return err
	}
	reached, room := make(map[uint64]bool), int(j.Memory/128)
	err = j.walk(l, func(g *group) error {
		of := j.targets[g.target()]
		_, rest := g.match(false, slices.Equal)
		if hasChanged := len(rest) > 0 || g.isCut; hasChanged && len(reached) <= room {
			reached[keyHash(of, of.row(g.id()))] = true
		}
		return nil
	})
	if len(reached) <= room {
		t.reached = reached
	}
	return err
}

// passInto returns a recomputation whose rows are one side of a ledger.
func (j *job) passInto(l *ledger, s side, v *view) (recompute.Pass, error) {
	keeps := j.keeps()
	hooks, err := j.recomputed(func(t *target, partition int32, key, value []byte, at int64) error {
		return l.take(t, s, partition, key, value, at, keeps)
	})
	return recompute.Pass{Span: v.Span, Order: j.source.Live(), Hooks: hooks}, err
}

// needsTrail reports whether rows differ, and a dead letter is an excuse for any key.
func (t *tally) needsTrail() bool {
	return t.Unknown > 0 && slices.ContainsFunc(t.doubts, func(d doubt) bool { return d.isByTrail })
}

// followed is tallies, with the doubts about dead letters narrowed to the keys that they reach.
func (c *comparison) followed() ([]*tally, error) {
	all, err := c.tallies()
	if err != nil || !slices.ContainsFunc(all, (*tally).needsTrail) {
		return all, err
	}
	if err := c.trail.follow(c.job, c.view); err != nil {
		return nil, err
	}
	return c.tallies()
}
