package reconcile

import (
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/cluster/control"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/tools/diff"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
)

// target is a store or an output topic. The id of a row is its key in the log. A version, and an
// event without a window, have their time appended: a version with all bits flipped, so that the
// newest comes first. For slots, see slotID.
type target struct {
	Shape
	number     uint16
	name       string      // as "store totals"
	log        string      // the topic with its rows
	store      *text.Store // nil for a topic
	key, value *text.Codec
	ends       []*graph.Node // the writers or the sinks
	upstream   nodes
	isByTime   bool   // ids have a time appended
	isByValue  bool   // events have no times: see walk
	unfit      string // why it cannot be compared
	isGap      bool   // unfit leaves results unchecked
	compaction string // why it has the last values of the target before it; else empty

	selects func(diff.Row) bool // the rows that are compared; nil for all

	otherWriters string // why the topic may have records of others
	isShared     bool   // they may replace the rows of a table
	otherRuns    string // why it may have records of a run before a reset
}

func (t *target) hasWindows() bool { return t.tail > 0 || t.store != nil && t.store.IsWindowed() }
func (t *target) hasTimes() bool   { return t.Shape.HasTimes() || t.hasWindows() }

func (t *target) hasVersions() bool {
	return t.store != nil && t.store.Decl.Layout.Form == state.ByVersion
}

// time returns the start of a row's window, or the time of an event.
func (t *target) time(id []byte) (at int64) {
	switch {
	case t.isByTime || t.HasSlots:
		at = int64(binary.BigEndian.Uint64(id[len(id)-8:]))
	case t.store != nil:
		_, at, _, _ = t.store.Decl.Split(id)
	default:
		at, _ = t.WindowStart(t.key, id)
	}
	if t.isByTime && t.hasVersions() {
		return ^at
	}
	return at
}

// row decodes an id. What cannot be decoded stays raw.
func (t *target) row(id []byte) (r diff.Row) {
	switch n := len(id); {
	case t.HasSlots:
		if r.Key = slices.Clone(id[:n-16]); t.hasWindows() {
			r.Start, r.End = text.Time(t.time(id)), text.Time(int64(binary.BigEndian.Uint64(id[n-16:])))
		}
	case t.isByTime:
		r.Key, _ = t.key.JSON(id[:n-8])
		r.Start = text.Time(t.time(id))
	default:
		r = t.decode(id)
	}
	return r
}

// decode decodes a key of the log.
func (t *target) decode(key []byte) diff.Row {
	if t.store == nil {
		name, _ := t.key.JSON(key)
		return t.Split(name)
	}
	r, _ := t.store.Row(key, nil, -1)
	return diff.Row{Key: r.Key, Element: r.Element, Start: r.Start, End: r.End}
}

// slotID appends the id that all slots of a key and a window share: the JSON of the key, the
// end and the start.
func (t *target) slotID(dst, key []byte) (id []byte, slot uint16) {
	r := t.decode(key)
	r.Key, slot = cutSlot(r.Key)
	id = binary.BigEndian.AppendUint64(append(dst, r.Key...), uint64(r.End.UnixMilli()))
	return binary.BigEndian.AppendUint64(id, uint64(r.Start.UnixMilli())), slot
}

func (j *job) allTargets() (all []*target) {
	for _, s := range j.catalog.Stores() {
		writers := j.Writers[s.Decl.Name]
		t := &target{name: "store " + s.Decl.Name, log: s.Changelog, store: s, key: s.Key, value: s.Value,
			ends: writers, upstream: j.upstream(writers...)}
		switch {
		case s.Decl.Layout.IsInternal:
			t.unfit = "it is an internal store, which is checked through the results downstream"
		case s.Decl.Source != "":
			t.unfit = "its input is its changelog"
		case !j.is(rowByRow):
			t.isByTime, t.HasSlots = t.hasVersions(), j.hasLooseSlots(writers...)
		case s.Element != nil:
			t.unfit = "it has many rows for each key"
		case t.hasVersions():
			t.unfit = "it has many versions of each row"
		}
		all = append(all, t)
	}
	for _, out := range j.graph.Outputs() {
		isCopy := graph.RealTopic(j.Env.App, out.Name) != out.Name // a dual run writes the real topic too
		isKnown := slices.ContainsFunc(all, func(t *target) bool { return t.name == "topic "+out.Name })
		if !out.Repartition && !out.Dynamic && !isCopy && !isKnown {
			all = append(all, j.topicTarget(out.Name))
		}
	}
	return all
}

// Shared is the excuse for records that only a topic of SharedOutputs has.
var Shared = sharedOutput.say()

func (j *job) topicTarget(name string) *target {
	sinks := sinksOf(j.graph, name)
	topic, isKnown := j.catalog.Topic(name)
	if !isKnown && len(sinks) == 1 {
		topic, _ = j.catalog.Topic(j.Output[sinks[0]].Name)
	}
	t := &target{Shape: j.shapeOf(sinks), name: "topic " + name, log: name, key: topic.Key, value: topic.Value,
		ends: sinks, upstream: j.upstream(sinks...)}
	if slices.Contains(j.Tables, name) || j.is(rowByRow) && t.followsRows {
		t.Shape = t.AsTable()
		t.isMixed = t.isMixed && (!t.followsRows || j.IsSecondLook) // else the user takes the last event for the row
	}
	t.isByTime, t.HasSlots = t.HasEvents && t.tail == 0, t.HasSlots && !j.is(rowByRow)
	if t.isShared = slices.Contains(j.SharedOutputs, name); t.isShared {
		t.otherWriters = Shared
	} else if j.heir != "" {
		t.otherWriters, t.isShared = takenOver.say(j.heir), true
	} else if !isKnown {
		t.otherWriters = chosenOutput.say()
	}
	if j.reset != nil && j.reset.Ends[name].Offsets == nil && j.Start == nil {
		t.otherRuns = Repeated
	}
	switch {
	case j.isTrial:
		t.unfit, t.isGap = "a dual run does not write it before the cut-over; use `dualrun compare`", true
	case t.isMixed && j.is(rowByRow):
		t.unfit = "it has updates of a table under other keys, or among other records"
	case !isKnown && (j.Start != nil || j.End != nil):
		t.unfit, t.isGap = "records choose it, so no savepoint says where it ended", true
	case t.isByTime && j.source.WhyOtherTimes(name) != "":
		t.isByTime, t.isByValue = false, true
		if j.hasPeriod() || j.is(rowByRow) {
			t.unfit, t.isGap = j.source.WhyOtherTimes(name), true
		}
	}
	return t
}

// choose sets the targets.
func (j *job) choose() error {
	for _, name := range j.Tables {
		if sinksOf(j.graph, name) == nil {
			return misuse("--table names %q, which the topology does not write", name)
		}
	}
	var asked, names []string
	for _, name := range j.Stores {
		asked = append(asked, "store "+name)
	}
	all := j.allTargets()
	for _, name := range j.Topics {
		asked = append(asked, "topic "+name)
		if !slices.ContainsFunc(all, func(t *target) bool { return t.name == "topic "+name }) &&
			sinksOf(j.graph, name) != nil && !j.is(rowByRow) {
			j.source.Describe(name)
			all = append(all, j.topicTarget(name))
		}
	}
	for _, t := range all {
		names = append(names, t.name)
		if isAsked := slices.Contains(asked, t.name); isAsked || len(asked) == 0 {
			if j.add(t); isAsked && t.unfit != "" {
				return misuse("%s cannot be compared: %s", t.name, t.unfit)
			}
		}
	}
	for _, name := range asked {
		if !slices.Contains(names, name) {
			return misuse("the topology writes no %s; it has %s", name, strings.Join(names, ", "))
		}
	}
	return nil
}

// add makes a target one of those that are compared, or of those that are left out.
func (j *job) add(t *target) {
	if t.unfit == "" && !t.hasTimes() && j.hasPeriod() {
		t.unfit = "it has no windows, so --since and --until do not apply"
		if t.isGap = t.store == nil && slices.Contains(j.Tables, t.log); t.isGap {
			t.unfit += " to its last values; leave out --table, or the period"
		}
	}
	if t.unfit != "" {
		j.leftOut = append(j.leftOut, t)
		return
	}
	t.number, j.targets = uint16(len(j.targets)), append(j.targets, t)
	// Compaction explains no other last value, and equal events in another order leave other rows.
	why := t.WhyLast(Compaction(j.source.Settings(t.log)))
	if why != "" && t.HasEvents && !j.is(rowByRow) && (t.hasWindows() || !j.hasPeriod()) {
		last := *t
		last.Shape, last.isByTime, last.isByValue, last.compaction = t.AsTable(), false, false, why
		last.isShared = t.otherWriters != ""
		j.add(&last)
	}
}

// choosesTopics reports whether topics are to be compared that only a recomputation can name.
func (f *facts) choosesTopics() bool {
	return len(f.Stores)+len(f.Topics) == 0 && slices.ContainsFunc(f.graph.Outputs(), isDynamic)
}

// TopicsByHash returns the names of the topics that may be described, by meta.NameHash.
func TopicsByHash(ctx context.Context, c *admin.Client) (map[uint32]string, error) {
	topics, err := c.Admin.ListTopics(ctx)
	if err != nil {
		return nil, fmt.Errorf("list the topics, to name those that records have chosen: %w", err)
	}
	names := make(map[uint32]string)
	for name := range topics {
		names[meta.NameHash(name)] = name
	}
	return names, nil
}

// noteChosen notes the topics that the application has chosen. Another build may choose others.
func (j *job) noteChosen(at recompute.Position) error {
	if !j.choosesTopics() {
		return nil
	}
	names, err := TopicsByHash(j.ctx, j.c)
	if err != nil {
		return err
	}
	for name := range j.written {
		names[meta.NameHash(name)] = name
	}
	earlier, _, err := control.EarlierChosen(j.ctx, j.c.Cluster)
	if err != nil {
		return err
	}
	hashes, lack := j.chosenIn(at, earlier)
	for _, hash := range hashes {
		if name, exists := names[hash]; exists {
			j.written[name] = true
		} else {
			j.add(&target{name: fmt.Sprintf("topic with the hash %08x", hash), isGap: true,
				unfit: "the application has chosen it, and it is deleted or may not be described; " + chooseOthers})
		}
	}
	if lack != "" {
		j.add(&target{name: "topics that only an earlier run may have chosen with ToEach", isGap: true,
			unfit: lack + "; name all that is to be compared with --store and --topic"})
	}
	return nil
}

const chooseOthers = "choose the others with --store and --topic"

// chosenIn returns the hashes of the chosen topics in some offsets and before them, and why they
// may not be all.
func (f *facts) chosenIn(at recompute.Position, earlier *meta.Chosen) (hashes []uint32, lack string) {
	var since, from int64
	if f.reset != nil && !at.IsRestored() { // the results from before it do not count
		from = f.reset.Time.Unix()
	}
	if earlier != nil {
		for hash, last := range earlier.Last {
			if last > from {
				hashes = append(hashes, hash)
			}
		}
		if earlier.Since > from {
			since = earlier.Since
		}
	}
	hasList := make(map[string]bool) // by task; only one of its offsets has the list
	for p, c := range at {
		sub := f.Sub[f.inputs[p.Topic].Node]
		if list := c.Meta.Chosen; list != nil {
			hashes, since = slices.AppendSeq(hashes, maps.Keys(list.Last)), max(since, list.Since)
			hasList[sub.TaskID(p.Number)] = true
		} else if task := sub.TaskID(p.Number); c.Meta.PartitionTime >= 0 && !hasList[task] &&
			slices.ContainsFunc(sub.Outputs, isDynamic) {
			hasList[task] = false
		}
	}
	if slices.Contains(slices.Collect(maps.Values(hasList)), false) {
		lack = "the offsets of some tasks have no list of them"
	} else if since > 0 {
		lack = "their list is complete only from " + time.Unix(since, 0).UTC().Format(time.RFC3339) + " on"
	} else if earlier == nil && (at.IsRestored() || f.wasResent && f.heir == "") && !f.isTrial {
		lack = "no reset or handover has noted those of the run before"
	}
	slices.Sort(hashes)
	return slices.Compact(hashes), lack
}

func isDynamic(out *graph.Output) bool { return out.Dynamic }

// addChosen adds the topics that records have chosen, and reports whether there is more to compare.
func (j *job) addChosen() bool {
	before := len(j.targets)
	for _, name := range slices.Sorted(maps.Keys(j.written)) {
		isKnown := func(t *target) bool { return t.log == name && t.store == nil }
		if j.choosesTopics() && !slices.ContainsFunc(slices.Concat(j.targets, j.leftOut), isKnown) &&
			!slices.Contains(j.letterTopics(), name) {
			j.source.Describe(name)
			t := j.topicTarget(name)
			if _, err := j.c.Ranges(j.ctx, cluster.Written, name); cluster.IsGone(err) {
				t.unfit, t.isGap = "records choose it, and it does not exist; "+chooseOthers, true
			} else if err != nil {
				t.unfit, t.isGap = err.Error(), true
			}
			j.add(t)
		}
	}
	return len(j.targets) > before
}

func (o *Options) hasPeriod() bool { return !o.Since.IsZero() || !o.Until.IsZero() }

// keeps returns the filter for ledger.take.
func (o *Options) keeps() func(int64) bool {
	if o.hasPeriod() {
		return o.inPeriod
	}
	return nil
}

// inPeriod reports whether a time lies between Since and Until.
func (o *Options) inPeriod(at int64) bool {
	return (o.Since.IsZero() || at >= o.Since.UnixMilli()) && (o.Until.IsZero() || at < o.Until.UnixMilli())
}
