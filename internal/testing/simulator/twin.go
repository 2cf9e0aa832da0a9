//go:build scenarios

package simulator

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/operator/buffer"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/catalog"
	"github.com/kolkstreams/kolk/internal/tools/reconcile"
)

// The oracle of the simulation Bugs is a twin: another application on the same inputs, which never
// has the bug, and which no fault or command reaches.

const twinSuffix = "-twin" // of the topics that it writes

// twin is that application, and what the oracle needs to know of the repair.
type twin struct {
	instance *apptest.Instance
	graph    *graph.Graph
	stores   []*state.Decl
	// repairedAt is when the instances were stopped for the first restore; zero if there was none.
	repairedAt time.Time
	gets       map[string]string // what the repair has said that each output gets
}

func (t *twin) noteRepair(c *call) {
	if !t.repairedAt.IsZero() {
		return
	}
	t.repairedAt, t.gets = time.Now(), make(map[string]string)
	for _, match := range outputLine.FindAllStringSubmatch(c.text, -1) {
		t.gets[match[1]] = match[2]
	}
}

func (s *run) twinName() string { return s.Prefix + "twin" }

// startTwin does nothing in the other simulations.
func (s *run) startTwin() error {
	if s.Simulation != Bugs {
		return nil
	}
	for _, t := range s.Case.Topics {
		if t.IsInput {
			continue
		}
		t.Name += twinSuffix
		if err := s.createTopic(t); err != nil {
			return err
		}
	}
	hooks := catalog.Hooks{Suffix: twinSuffix}
	s.plantBug(&hooks, false)
	top, err := s.Case.Build(hooks)
	if err != nil {
		return err
	}
	s.twin.graph = graph.GraphOf(top)
	s.twin.stores = s.twin.graph.Stores()
	for _, d := range s.twin.stores {
		d.InMemory = true
	}
	c := s.config(s.twinName(), "twin")
	c.Workers, c.Standbys, c.CommitEvery = 1, 0, 0
	s.twin.instance, err = apptest.Launch(top, c, s.Dial, nil)
	if err != nil {
		return err
	}
	s.background.Go(func() {
		select {
		case <-s.ctx.Done():
			s.twin.instance.Stop()
		case <-s.twin.instance.Ended():
			s.check(fmt.Errorf("the twin has ended: %v", s.twin.instance.Stop()))
		}
	})
	return nil
}

// isCorrection reports whether a command has sent a record of an output, and no instance.
func (s *run) isCorrection(r *kgo.Record) bool { return s.times.sentAt(r).IsZero() }

// corrections counts those in the outputs.
func (s *run) corrections() (count int) {
	_, err := s.read(s.outputs)
	s.check(err)
	for _, r := range s.outputs.records {
		if s.isCorrection(r) {
			count++
		}
	}
	return count
}

// compareWithTwin is the verdict. Without a repair, it leaves out the nodes that the bug reaches.
// Either application may still be at work, so each difference is an ErrMissing.
func (s *run) compareWithTwin() error {
	if s.ctx.Err() != nil {
		return nil
	}
	theirs, err := s.readTwinOutputs()
	if err != nil {
		return err
	}
	o := s.observed()
	o.Outputs, o.Drops, o.Timing = plain(theirs), nil, nil
	all, err := s.Case.Comparisons(o, s.bugs()...)
	if err != nil {
		return err
	}
	isRepaired := !s.twin.repairedAt.IsZero()
	for _, x := range all {
		if x.Output == "" || !x.IsDecided || x.IsAffected && !isRepaired {
			continue
		}
		if err := s.compareOutput(x, inTopic(s.outputs.records, x.Output), inTopic(theirs, x.Output)); err != nil {
			return fmt.Errorf("%w: %s %w", catalog.ErrMissing, x.Output, err)
		}
	}
	if !isRepaired {
		return nil
	}
	return s.compareStores(all)
}

// readTwinOutputs gives the records the names of the application's topics.
func (s *run) readTwinOutputs() ([]*kgo.Record, error) {
	topics := s.topics(isOutput)
	for i := range topics {
		topics[i] += twinSuffix
	}
	records, err := s.readAll(topics)
	for _, r := range records {
		r.Topic = strings.TrimSuffix(r.Topic, twinSuffix)
	}
	return records, err
}

func inTopic(all []*kgo.Record, topic string) []*kgo.Record {
	in, _ := split(all, func(r *kgo.Record) bool { return r.Topic == topic })
	return in
}

func (s *run) compareOutput(x catalog.Comparison, got, want []*kgo.Record) error {
	if !x.IsAffected {
		if err := s.checkEarlyResults(got, want); err != nil {
			return err
		}
	}
	gets := s.twin.gets[x.Output]
	// The final result of a window with the right value is not sent again for its timestamp.
	hasFinals := x.HasWindows && reconcile.ShapeOf(s.twin.graph, x.Output+twinSuffix).HasOnePerKey
	switch {
	case !x.IsAffected && hasFinals && !x.HasSameUpdates: // order decides their timestamps
		return compareCounts(countValues(got), countValues(want))
	case !x.IsAffected && (x.HasSameUpdates || !x.IsTable && !x.MayShowRows):
		return compareCounts(countEvents(got), countEvents(want))
	case x.IsTable, !x.IsAffected:
		return s.compareRows(got, want)
	case x.MayShowRows && gets == "the values that change":
		// A stream of updates has no deletes, so the keys that only the wrong function has sent stay.
		got, _ = split(got, func(r *kgo.Record) bool {
			isRight := slices.ContainsFunc(want, func(w *kgo.Record) bool { return bytes.Equal(w.Key, r.Key) })
			return isRight || s.isCorrection(r) || !s.times.sentAt(r).Before(s.twin.repairedAt)
		})
		return s.compareRows(got, want)
	case strings.HasPrefix(gets, "nothing: its events cannot be matched"): // the dry run has said so
		return nil
	}
	count := countEvents
	if hasFinals {
		count = countValues
	}
	// No repair takes an event back, so those of the wrong function stay.
	before, _ := split(got, func(r *kgo.Record) bool {
		return !s.isCorrection(r) && s.times.sentAt(r).Before(s.twin.repairedAt)
	})
	allowed := count(want)
	for event, n := range count(before) {
		allowed[event] = max(allowed[event], n)
	}
	if !hasFinals {
		for _, event := range overwritten(before, want) {
			allowed[event]++
		}
	}
	return compareCounts(count(got), allowed)
}

// checkEarlyResults checks the corrections of an output that was right. A repair may send a result
// that was still waiting in the pause, but only one that the twin has, and no more often.
func (s *run) checkEarlyResults(got, want []*kgo.Record) error {
	sent, wanted := countEvents(got), countEvents(want)
	for _, r := range got {
		if event := eventOf(r); s.isCorrection(r) && sent[event] > wanted[event] {
			return fmt.Errorf("was right, but has got the correction %s", event)
		}
	}
	return nil
}

// overwritten returns the right events after which the wrong function has sent another one with the
// same key and time. A reader that upserts has the wrong value, so it needs them again.
func overwritten(sent, want []*kgo.Record) (events []string) {
	for _, right := range want {
		isAlike := func(r *kgo.Record) bool { return bytes.Equal(r.Key, right.Key) && r.Timestamp.Equal(right.Timestamp) }
		wanted, _ := split(want, isAlike)
		group, _ := split(sent, isAlike)
		if len(wanted) == 1 && countEvents(group)[eventOf(right)] > 0 && eventOf(group[len(group)-1]) != eventOf(right) {
			events = append(events, eventOf(right))
		}
	}
	return events
}

// isAheadOfTwin reports whether the bug has let the clock of a store pass that of the twin. Windows
// that the twin has yet to close were sent then, and would come again.
func (s *run) isAheadOfTwin() bool {
	clocksOf := func(app string) map[string]int64 {
		offsets, err := s.admin.FetchOffsets(s.ctx, app)
		s.check(err)
		all := make(map[string]int64)
		for _, o := range offsets.Sorted() {
			m, _ := meta.DecodeMeta(o.Metadata)
			for _, d := range s.twin.stores {
				name := fmt.Sprint(d.Name, "/", o.Partition)
				all[name] = max(all[name], m.StoreTime(d))
			}
		}
		return all
	}
	twins := clocksOf(s.twinName())
	for name, at := range clocksOf(s.application()) {
		if at > twins[name] {
			return true
		}
	}
	return false
}

func eventOf(r *kgo.Record) string {
	return fmt.Sprintf("%q=%x@%d", r.Key, r.Value, r.Timestamp.UnixMilli())
}

func countEvents(records []*kgo.Record) map[string]int {
	all := make(map[string]int)
	for _, r := range records {
		all[eventOf(r)]++
	}
	return all
}

func countValues(records []*kgo.Record) map[string]int {
	all := make(map[string]int)
	for _, r := range records {
		all[fmt.Sprintf("%q=%x", r.Key, r.Value)]++
	}
	return all
}

func compareCounts(got, want map[string]int) error {
	if event, differs := firstDifference(got, want); differs {
		return fmt.Errorf("has %s %d times, want %d", event, got[event], want[event])
	}
	return nil
}

// firstDifference takes a key that is missing for one with the zero value.
func firstDifference[V comparable](a, b map[string]V) (key string, differs bool) {
	for _, key := range slices.Sorted(slices.Values(slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b)))) {
		if a[key] != b[key] {
			return key, true
		}
	}
	return "", false
}

// compareRows demands the same last value of each key, and that each correction has changed one.
func (s *run) compareRows(got, want []*kgo.Record) error {
	rows, wanted := make(map[string]string), make(map[string]string)
	for _, r := range got {
		if s.isCorrection(r) && rows[string(r.Key)] == string(r.Value) {
			return fmt.Errorf("has got the correction %s, which changes nothing", eventOf(r))
		}
		rows[string(r.Key)] = string(r.Value)
	}
	for _, r := range want {
		wanted[string(r.Key)] = string(r.Value)
	}
	if key, differs := firstDifference(rows, wanted); differs {
		return fmt.Errorf("ends with %q=%x, want %x", key, rows[key], wanted[key])
	}
	return nil
}

// compareStores compares what a restore from the changelogs would give both applications.
func (s *run) compareStores(nodes []catalog.Comparison) error {
	var topics []string
	stores := slices.DeleteFunc(slices.Clone(s.twin.stores), func(d *state.Decl) bool {
		node := catalog.NodeOfStore(d.Name)
		// The ranking of a stream puts each record into the slot that is free when it comes.
		hasSlots := !strings.HasSuffix(d.Name, "-lists") && slices.ContainsFunc(s.twin.stores, func(index *state.Decl) bool {
			return index.Name == node+"-index" && index.Layout.Scores != nil && index.Layout.Value == nil
		})
		isOpen := func(x catalog.Comparison) bool {
			return (!x.IsDecided || hasSlots && !x.HasSameUpdates) && (node == "" || node == x.Node)
		}
		return d.Source != "" || slices.ContainsFunc(nodes, isOpen)
	})
	for _, d := range stores {
		topics = append(topics, graph.LogTopic(s.application(), d), graph.LogTopic(s.twinName(), d))
	}
	if len(topics) == 0 {
		return nil
	}
	records, err := s.readAll(topics)
	if err != nil {
		return err
	}
	for i, d := range stores {
		got, want := s.rowsOf(d, inTopic(records, topics[2*i])), s.rowsOf(d, inTopic(records, topics[2*i+1]))
		if err := compareCounts(got, want); err != nil {
			return fmt.Errorf("%w: store %s %w", catalog.ErrMissing, d.Name, err)
		}
	}
	return nil
}

// rowsOf counts the rows of a changelog, each with its partition and its value.
func (s *run) rowsOf(d *state.Decl, records []*kgo.Record) map[string]int {
	last := make(map[item]*kgo.Record)
	for _, r := range records {
		at := item{row: row{partition: r.Partition, key: string(r.Key)}}
		if d.Layout.Form == state.ByVersion {
			at.time = r.Timestamp.UnixMilli()
		}
		last[at] = r
	}
	rows := make(map[string]int)
	for at, r := range last {
		if r.Value == nil && d.Layout.Form != state.ByVersion || s.mayHaveExpired(d, r) {
			continue
		}
		key, value := withoutOrigin(d, r.Key, r.Value)
		rows[fmt.Sprintf("%q=%x@%d in partition %d", key, value, at.time, at.partition)]++
	}
	return rows
}

// withoutOrigin removes running numbers from a row, and the topic and offset of its record.
func withoutOrigin(d *state.Decl, name, row []byte) (key, value []byte) {
	const number = 4
	l := d.Layout
	switch {
	case l.IsByID, strings.HasSuffix(d.Name, "-tracked-rows"): // their values are offsets
		return name, nil
	case strings.HasSuffix(d.Name, "-subscription-store"): // its instruction depends on the left row before
		return name, slices.Delete(slices.Clone(row), 1, 2)
	case strings.HasPrefix(d.Key, "awaiting("):
		if waiting, err := buffer.ParseValue(row); err == nil {
			return name, fmt.Appendf(nil, "%d %x", waiting.Time, waiting.New)
		}
		return name, row
	case l.IsAppended:
		return name[:len(name)-number], row
	case !l.IsInternal || l.Rewrite == nil:
		return name, row
	}
	tail := 0
	if l.Margins != nil {
		_, tail = l.Margins(name)
	}
	_, err := l.Rewrite(row, func(v *[]byte) error {
		value = append(value, *v...)
		return nil
	})
	if err != nil {
		return name, row
	}
	return name[:len(name)-tail], value
}

// mayHaveExpired reports whether a window may have left its store, which writes no tombstone.
func (s *run) mayHaveExpired(d *state.Decl, r *kgo.Record) bool {
	if d.Layout.Form.Tail() == 0 {
		return false
	}
	_, start, end, err := d.Split(r.Key)
	return err == nil && d.Layout.Form.ExpiresBy(start, end)+d.Retention <= s.Case.Newest()
}

// wasDisturbed reports whether a fault may have had an effect since a time.
func (t *timetable) wasDisturbed(since time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.ContainsFunc(t.disturbed, func(p period) bool { return p.to.After(since) })
}
