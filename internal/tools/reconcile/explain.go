package reconcile

import (
	"bytes"
	"context"
	"encoding/json/jsontext"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/tools/diff"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
)

// Explanation says how a key has got its value in a recomputation.
type Explanation struct {
	Store   string         `json:"store"`
	Key     jsontext.Value `json:"key"`
	Changes int64          `json:"changes"`
	Drops   int64          `json:"drops"`
	Steps   []Step         `json:"steps"` // the last ones
	// Differences are the rows that the application has otherwise, and Doubts the possible reasons.
	Differences []diff.Row `json:"differences"`
	Doubts      []string   `json:"doubts"`
	IsCompared  bool       `json:"compared"` // with the store or with Sent, and no row was left out
	// NotCompared says why rows were left out.
	NotCompared []string `json:"not_compared"`
	// Expired counts the windows that have left the store. Sent compares their results in the output
	// topics, and Unsent counts those that have none there.
	Expired int           `json:"expired"`
	Sent    []diff.Report `json:"sent"`
	Unsent  int           `json:"unsent"`
	// Unlisted counts the drops of the recomputation that may not have happened. LacksRows is set if
	// the reason for some is that a joined table has lost rows, and not the application's totals.
	Unlisted  int64 `json:"unlisted"`
	LacksRows bool  `json:"lacks_rows,omitzero"`
	// MayHaveDrops is set if the application's totals allow for some of the recomputation's drops,
	// whether they are listed or not.
	MayHaveDrops bool `json:"-"`
}

func (x *Explanation) hasDifferences() bool {
	return len(x.Differences) > 0 || slices.ContainsFunc(x.Sent, func(r diff.Report) bool { return len(r.Rows) > 0 })
}

// IsConfirmed reports whether the application has the recomputed values, or has sent their results.
func (x *Explanation) IsConfirmed() bool {
	return x.IsCompared && !x.hasDifferences() && len(x.Doubts) == 0
}

// Step is a change of a row, or a record that was dropped.
type Step struct {
	// Record is the record of the user's topic. It is empty if a timer, expiry or a watermark was the
	// cause. If IsReleased, it has only released what had waited in an operator.
	Record     string         `json:"record,omitzero"`
	IsReleased bool           `json:"released,omitzero"`
	Time       time.Time      `json:"time"`
	Input      jsontext.Value `json:"input,omitzero"` // the value as the task has read it
	Start      time.Time      `json:"start,omitzero"`
	End        time.Time      `json:"end,omitzero"`
	Old        jsontext.Value `json:"old,omitzero"`
	New        jsontext.Value `json:"new,omitzero"`
	Dropped    string         `json:"dropped,omitzero"` // the reason
	Node       string         `json:"node,omitzero"`    // that has dropped it
	Label      string         `json:"-"`                // of Node

	site dropSite
}

// place names a row of the key.
type place struct {
	id        string
	partition int32
}

type explainer struct {
	*job
	Explanation
	target  *target
	key     []byte
	plain   string
	rows    map[place][]byte
	moved   map[place]bool       // nil until the recomputation is at the first position
	isKeyed map[string]bool      // by topic: its records have the keys of the store
	times   map[place]int64      // the event time of each row
	drops   map[dropSite][]int64 // their event times
}

// Explain recomputes one key of the only store in o.Stores. key is as on a command line.
func Explain(ctx context.Context, c *admin.Client, o Options, key string) (Explanation, error) {
	x := &explainer{rows: make(map[place][]byte), isKeyed: make(map[string]bool)}
	err := withJob(ctx, c, o, oneKey, func(j *job) error {
		s, err := j.catalog.Store(o.Stores[0])
		if err != nil {
			return MisuseError{err}
		}
		if err := j.readRole(); err != nil {
			return err
		}
		x.job, x.target = j, j.allTargets()[slices.Index(j.catalog.Stores(), s)]
		if s.Decl.Layout.IsInternal || len(x.target.upstream) == 0 {
			return misuse("%s is a global table, or an internal store; explain a store downstream", x.target.name)
		}
		if s.Element != nil {
			return misuse("%s has many rows for each key; explain a store downstream, or use `state get`", x.target.name)
		}
		if x.key, err = s.Key.ParseText(key); err != nil {
			return misuse("read the key %q: %w", key, err)
		}
		x.Key, _ = s.Key.JSON(x.key)
		x.Store, x.plain, x.IsCompared = s.Decl.Name, text.Plain(x.Key), x.target.unfit == ""
		for topic, in := range j.inputs {
			x.isKeyed[topic] = j.keepsKeys(in.Node, x.target.upstream)
		}
		return x.run()
	})
	return x.Explanation, err
}

func (x *explainer) isOwn(id []byte) bool {
	key, start, _, _ := x.target.store.Decl.Split(id)
	return bytes.Equal(key, x.key) && (!x.target.hasWindows() || x.inPeriod(start))
}

func (x *explainer) into(rows map[place][]byte) visitor {
	return func(partition int32, id, value []byte, _ int64) error {
		if x.isOwn(id) {
			rows[place{string(id), partition}] = bytes.Clone(value)
		}
		return nil
	}
}

func (x *explainer) run() error {
	theirs := make(map[place][]byte)
	v, err := x.look(func(v *view) error {
		if !x.IsCompared {
			return nil
		}
		return x.readTarget(v, x.target, func(side) visitor { return x.into(theirs) })
	})
	if err == nil {
		err = x.findRanges(v)
	}
	if err == nil {
		err = x.source.ReadSaved(x.Start, x.target.log, x.into(x.rows))
	}
	if err != nil {
		return err
	}
	return x.recompute(v, theirs)
}

// recompute lists the steps of the key, and compares its rows with those of the application.
func (x *explainer) recompute(v *view, theirs map[place][]byte) error {
	x.Explanation = Explanation{Store: x.Store, Key: x.Key, IsCompared: x.target.unfit == "",
		Steps: []Step{}, Differences: []diff.Row{}, Doubts: []string{}}
	x.times, x.drops = make(map[place]int64), make(map[dropSite][]int64)
	for p := range theirs {
		if _, isSaved := x.rows[p]; !isSaved {
			x.rows[p] = nil
		}
	}
	w := v.newWitness()
	step := func(t *local.Task, rec *engine.Rec, from local.Origin) error { return x.step(v, t, rec, from) }
	if err := x.replay(w, local.Hooks{Step: step, Dropped: x.dropped}, func(r *recompute.Run) error {
		if err := x.approach(w, r); err != nil {
			return err
		}
		x.moved = make(map[place]bool)
		if err := r.Advance(x.lastGoal(v)); err != nil {
			return err
		}
		return x.finish(w, r)
	}); err != nil {
		return err
	}
	if x.target.unfit != "" {
		x.skip(x.target.name + ": " + x.target.unfit)
	} else if err := x.compareKey(v, theirs); err != nil {
		return err
	}
	x.unlistDrops(v)
	return nil
}

// compareKey compares the key with the store, and its expired windows with the outputs.
func (x *explainer) compareKey(v *view, theirs map[place][]byte) error {
	t, gone := x.compareRows(v, theirs)
	if t.needsTrail() {
		j, own := x.subJob(), *x.target
		own.selects = func(r diff.Row) bool { return text.Plain(r.Key) == x.plain }
		j.targets = []*target{&own}
		if !own.hasWindows() { // the period only selects the steps
			j.Since, j.Until = time.Time{}, time.Time{}
		}
		if err := v.trail.follow(j, v); err != nil {
			return err
		}
		t, gone = x.compareRows(v, theirs)
	}
	x.Doubts = append(x.Doubts, t.Doubts...)
	x.Differences = append(x.Differences, t.report().Rows...)
	return x.compareSent(v, gone)
}

// skip says why rows are not compared.
func (x *explainer) skip(why string) {
	x.IsCompared = false
	if !slices.Contains(x.NotCompared, why) {
		x.NotCompared = append(x.NotCompared, why)
	}
}

// compareRows compares the key with the store, and returns the windows that have left it.
func (x *explainer) compareRows(v *view, theirs map[place][]byte) (t *tally, gone []expiredWindow) {
	t = v.newTally(x.target, "recomputed")
	t.options = &Options{Tolerance: x.Tolerance, Show: -1}
	for p, value := range x.rows {
		row := t.row([]byte(p.id))
		row.Partition, row.Want, row.Got = &p.partition, t.json(value), t.json(theirs[p])
		at, isRecomputed := x.times[p] // else it is from before the start
		switch {
		case x.moved[p]:
			x.skip("rows that the application changed meanwhile; pause it, or give --end a savepoint")
		case t.same(value, theirs[p]):
		case !v.mayBeDeleted(x.target, row) || !v.hasExpired(x.target, row):
			t.count(row, t.excuse(row))
		case isRecomputed:
			gone = append(gone, expiredWindow{start: row.Start, end: row.End, last: text.Time(at)})
		}
	}
	return t, gone
}

// add keeps a step, with the value of its record. value is nil without one.
func (x *explainer) add(s Step, from local.Origin, topic string, value []byte, headers []engine.Header) {
	if from.Partition != nil {
		s.Record, s.IsReleased = current.RecordName(from.Topic, from.Number, from.Offset), from.IsKept
	}
	if t, ok := x.catalog.Topic(topic); ok && value != nil {
		s.Input, _ = t.Value.JSON(value, headers...)
	}
	if x.Steps = append(x.Steps, s); x.Show >= 0 && len(x.Steps) > x.Show {
		x.Steps = x.Steps[1:]
	}
}

func (x *explainer) step(v *view, t *local.Task, rec *engine.Rec, from local.Origin) error {
	if t.Stores().Named(x.Store) == nil {
		return nil
	}
	var steps []Step
	err := t.Flush(func(d *state.Decl, id, value []byte, at int64) error {
		if v.seeRow != nil { // the replay no longer gets the rows that are flushed here
			if err := v.seeRow(t.Partition, d, id, value, at); err != nil {
				return err
			}
		}
		if d != x.target.store.Decl || !x.isOwn(id) {
			return nil
		}
		p, row := place{string(id), t.Partition}, x.target.row(id)
		s := Step{Time: text.Time(rec.Time), Start: row.Start, End: row.End, Old: x.target.json(x.rows[p]),
			New: x.target.json(value)}
		x.rows[p], x.times[p] = bytes.Clone(value), at
		if x.moved != nil {
			x.moved[p] = true
		}
		if x.target.hasWindows() || x.inPeriod(rec.Time) {
			steps = append(steps, s)
		}
		return nil
	})
	if x.target.store.Decl.Layout.Form == state.BySession {
		steps = withGrownSession(steps)
	}
	for _, s := range steps {
		x.Changes++
		topic := t.Current().Topic(rec)
		from.IsKept = from.IsKept || x.isKeyed[topic] && !x.hasKey(topic, rec.RawKey, rec.Headers)
		x.add(s, from, topic, rec.RawValue, rec.Headers)
	}
	return err
}

// withGrownSession makes one step of a session that a record deletes and writes again with other
// bounds. Further sessions that it takes in stay steps of their own.
func withGrownSession(steps []Step) []Step {
	to := slices.IndexFunc(steps, func(s Step) bool { return s.Old == nil && s.New != nil })
	from := slices.IndexFunc(steps, func(s Step) bool {
		return to >= 0 && s.New == nil && !s.Start.Before(steps[to].Start) && !s.End.After(steps[to].End)
	})
	if from < 0 {
		return steps
	}
	steps[to].Old = steps[from].Old
	return slices.Delete(steps, from, from+1)
}

func (x *explainer) hasKey(topic string, key []byte, headers []engine.Header) bool {
	t, _ := x.catalog.Topic(topic)
	name, _ := t.Key.JSON(key, headers...)
	return text.Plain(name) == x.plain
}

func (x *explainer) dropped(d drops.Drop, from local.Origin) {
	if !x.target.upstream[x.named(d.Node)] || !x.inPeriod(d.Time) {
		return
	}
	if x.hasKey(d.Topic, d.Key, d.Headers) || !x.isKeyed[d.Topic] && x.mentionsKey(d) {
		site, at := dropSite{taskLoss{d.Task, d.Reason}, x.named(d.Node)}, max(d.Time, 0)
		x.Drops++
		x.drops[site] = append(x.drops[site], at)
		x.add(Step{Time: text.Time(at), Dropped: d.Reason, Node: d.Node, Label: site.node.Label(), site: site},
			from, d.Topic, d.Value, d.Headers)
	}
}

// mentionsKey reports whether a record has the key, or all its members, anywhere. A record that is
// dropped before the key is chosen never gets one.
func (x *explainer) mentionsKey(d drops.Drop) bool {
	t, _ := x.catalog.Topic(d.Topic)
	key, _ := t.Key.JSON(d.Key, d.Headers...)
	value, err := t.Value.JSON(d.Value, d.Headers...)
	has := append(scalars(key), scalars(value)...)
	return !slices.ContainsFunc(scalars(x.Key), func(s string) bool {
		return !slices.Contains(has, s) && (err == nil || !bytes.Contains(d.Value, []byte(s)))
	})
}

// scalars returns the strings and numbers of a JSON value, without the names of members.
func scalars(v jsontext.Value) (all []string) {
	for d := jsontext.NewDecoder(bytes.NewReader(v)); ; {
		token, err := d.ReadToken()
		if err != nil {
			return all
		}
		in, count := d.StackIndex(d.StackDepth())
		if (token.Kind() == '"' || token.Kind() == '0') && (in != '{' || count%2 == 0) {
			all = append(all, token.String())
		}
	}
}
