//go:build scenarios

package simulator

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/testing/catalog"
)

// Some results depend on the order of records, so two versions of one build can differ and both be
// right. After a cut-over the outputs then begin with the results of one version, and go on with
// what follows from those of the other. No model explains that. So the oracle then gets the heir's
// own results, from its trial topics, in place of the giver's.
//
// What a cut-over itself loses or repeats is only on one side. So a topic with such a difference
// stays as it is, and is judged. Only the nodes behind it are not.

// versions is what is known of the applications that have written the outputs. Only commands
// change the fields after the first two, and they have ended before the first verdict.
type versions struct {
	writers     sync.Map            // the application, by producer id
	corrections sync.Map            // the signatures of what cut-overs have sent
	checked     map[partition]int64 // of the outputs: how far checkTables has read
	next        map[partition]int64 // of trial topics: where the last cut-over has left them
	excused     []string            // output topics
}

// handover is what the cut-overs of one dual run have shown.
type handover struct {
	trial string              // the new version
	since map[partition]int64 // the ends of the outputs at its savepoint; nil if it has none

	given     map[tableKey][]byte // the rows that the old version has left at the first cut-over
	former    []*kgo.Record       // the results of the old version at the first cut-over
	own       []*kgo.Record       // those of the heir at the last one
	seen      int                 // how many records of the outputs were read by then
	sides     map[string]int      // by topic: the most versions with a result or an order of their own
	onWayBack []string            // the topics that differed while the new version was live
}

// writer notes the producer ids of an application.
type writer struct {
	*versions
	application string
}

// OnProduceRecordUnbuffered implements kgo.HookProduceRecordUnbuffered.
func (w writer) OnProduceRecordUnbuffered(r *kgo.Record, err error) {
	if _, isKnown := w.writers.Load(r.ProducerID); err == nil && !isKnown {
		w.writers.Store(r.ProducerID, w.application)
	}
}

func (v *versions) writerOf(r *kgo.Record) any {
	application, _ := v.writers.Load(r.ProducerID)
	return application
}

// savedEnds returns where the topics ended at a savepoint.
func savedEnds(dir string) (map[partition]int64, error) {
	var manifest struct {
		Topics []struct {
			Name       string
			Partitions []struct{ End int64 }
		}
	}
	text, err := os.ReadFile(filepath.Join(dir, "manifest.json"))
	if err = errors.Join(err, json.Unmarshal(text, &manifest)); err != nil {
		return nil, fmt.Errorf("read the savepoint in %s: %w", dir, err)
	}
	ends := make(map[partition]int64)
	for _, t := range manifest.Topics {
		for i, p := range t.Partitions {
			ends[partition{topic: t.Name, number: int32(i)}] = p.End
		}
	}
	return ends, nil
}

// compareVersions compares what the heir has sent to its trial topics with the real results of the
// same input.
func (s *run) compareVersions(h *handover, heir string) error {
	tried, err := s.readTrial(heir)
	if _, readErr := s.read(s.outputs); err != nil || readErr != nil {
		return errors.Join(err, readErr)
	}
	if err := s.checkTables(h, heir, tried); err != nil {
		return err
	}
	byTrial := func(r *kgo.Record) bool { return s.versions.writerOf(r) == h.trial }
	given, _ := split(s.outputs.records, byTrial)
	byNew, taken := split(s.outputs.records[h.seen:], byTrial)
	if heir != h.trial {
		h.own = h.former
	} else {
		h.sides, h.former, taken = make(map[string]int), taken, byNew
		h.own, given = split(h.former, func(r *kgo.Record) bool {
			return h.since != nil && r.Offset < h.since[partition{topic: r.Topic, number: r.Partition}]
		})
	}
	h.own, h.seen = slices.Concat(h.own, tried, taken), len(s.outputs.records)
	for _, topic := range s.topics(isOutput) {
		if onlyReal, onlyTrial := difference(topic, given, tried); onlyReal+onlyTrial > 0 {
			s.tell("  %s has %d results that the trial topic lacks, and lacks %d", topic, onlyReal, onlyTrial)
			h.sides[topic] = max(h.sides[topic], min(onlyReal, 1)+min(onlyTrial, 1))
			if heir != h.trial {
				h.onWayBack = append(h.onWayBack, topic)
			}
		} else if h.sides[topic] == 0 && !hasSameOrder(topic, given, tried) {
			// An operator behind it may then have a result in one version alone, as a Sequence does.
			s.tell("  %s has the results of the trial topic in another order", topic)
			h.sides[topic] = 2
		}
	}
	return nil
}

// readTrial returns the new records of a version's trial topics, as if the real topics had them
// before all others.
func (s *run) readTrial(application string) (records []*kgo.Record, err error) {
	all, err := s.admin.ListTopics(s.ctx)
	var topics []string
	for _, name := range s.topics(isOutput) {
		if trial := graph.TrialTopic(application, name); all.Has(trial) {
			topics = append(topics, trial)
		}
	}
	if err != nil || topics == nil {
		return nil, err
	}
	o, err := s.newReader(topics)
	if err != nil {
		return nil, err
	}
	defer o.client.Close()
	_, err = s.read(o)
	for _, r := range o.records {
		if r.Offset >= s.versions.next[partition{topic: r.Topic, number: r.Partition}] {
			r.Topic, r.Offset, r.ProducerID = graph.RealTopic(application, r.Topic), -1, -1
			records = append(records, r)
		}
	}
	for p, next := range s.versions.next {
		o.next[p] = max(o.next[p], next)
	}
	s.versions.next = o.next
	return records, err
}

func split(all []*kgo.Record, is func(*kgo.Record) bool) (yes, no []*kgo.Record) {
	for _, r := range all {
		if is(r) {
			yes = append(yes, r)
		} else {
			no = append(no, r)
		}
	}
	return yes, no
}

// difference counts the results in a topic that only one of two lists has.
func difference(topic string, a, b []*kgo.Record) (onlyA, onlyB int) {
	balance := make(map[string]int)
	for side, records := range [][]*kgo.Record{a, b} {
		for _, r := range records {
			if r.Topic == topic {
				balance[fmt.Sprint(r.Key, r.Value, r.Timestamp.UnixMilli())] += 1 - 2*side
			}
		}
	}
	for _, n := range balance {
		onlyA, onlyB = onlyA+max(0, n), onlyB+max(0, -n)
	}
	return onlyA, onlyB
}

// hasSameOrder reports whether each key of a topic has the same sequence of results in two lists.
func hasSameOrder(topic string, a, b []*kgo.Record) bool {
	byKey := func(records []*kgo.Record) map[string][]string {
		all := make(map[string][]string)
		for _, r := range records {
			if r.Topic == topic {
				key := fmt.Sprint(r.Partition, r.Key)
				all[key] = append(all[key], fmt.Sprint(r.Value, r.Timestamp.UnixMilli()))
			}
		}
		return all
	}
	return maps.EqualFunc(byKey(a), byKey(b), slices.Equal)
}

// followHeir decides what the oracle gets after a dual run.
func (s *run) followHeir(h *handover) {
	replaced, excused := h.judge(s.topics(isOutput), s.Case.IsBehind)
	excused = append(excused, h.readers(replaced, s.Case.ReadersOf)...)
	s.versions.excused = append(s.versions.excused, excused...)
	if len(replaced) > 0 {
		s.tell("  the oracle gets the heir's own results of %s", strings.Join(replaced, ", "))
		isReplaced := func(r *kgo.Record) bool { return slices.Contains(replaced, r.Topic) }
		own, _ := split(h.own, isReplaced)
		_, rest := split(s.outputs.records[:h.seen], isReplaced)
		s.outputs.records = slices.Concat(own, rest, s.outputs.records[h.seen:])
	}
}

// judge returns the topics for which the heir's own results stand, and those that are not judged.
func (h *handover) judge(topics []string, isBehind func(topic, other string) bool) (replaced, excused []string) {
	var kept []string
	var hasOwnOrder bool
	for _, topic := range topics {
		follows := func(other string) bool { return h.sides[other] == 2 && isBehind(topic, other) }
		switch {
		case slices.ContainsFunc(kept, func(other string) bool { return isBehind(topic, other) }):
			excused = append(excused, topic)
		case h.sides[topic] == 1 && !slices.ContainsFunc(topics, follows):
			kept = append(kept, topic)
		default:
			replaced, hasOwnOrder = append(replaced, topic), hasOwnOrder || h.sides[topic] == 2
		}
	}
	if !hasOwnOrder {
		replaced = nil
	}
	for _, topic := range replaced {
		// A savepoint lacks the topics of ToEach. So it is not known which results came before it.
		if h.since != nil && catalog.IsOfToEach(topic) {
			excused = append(excused, topic)
		}
	}
	return replaced, excused
}

// readers returns the outputs of the nodes that the old version's own results do not explain. While
// it was retired, they have read from a topic what the new version had written.
func (h *handover) readers(replaced []string, readersOf func(topic string) []string) (all []string) {
	for _, topic := range h.onWayBack {
		if slices.Contains(replaced, topic) {
			all = append(all, readersOf(topic)...)
		}
	}
	return all
}

// explains reports whether a verdict is about the results of a node that is not judged. The topics
// end with the names of their nodes.
func (v *versions) explains(verdict error) bool {
	node, _, isOfResults := strings.Cut(verdict.Error(), " = ")
	return isOfResults && slices.ContainsFunc(v.excused, func(topic string) bool { return strings.HasSuffix(topic, node) })
}
