//go:build scenarios

package simulator

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/testing/catalog"
)

// Some histories go on after their verdict, when all rows and results are known to be right. Their
// inputs age, and commands run on them. See repairs.go for the commands, and harm.go for the rule.

// Aged stands for that part where a move can be forced or chosen.
const Aged = "aged"

// barAging are the moves after which a recomputation may differ, or the verdict does not hold.
var barAging = []string{"reset", "dual run", correctionMove}

// drawAged returns a history that ages, with few faults. Its savepoint serves --start.
func drawAged(seed uint64) *History {
	c := drawCase(seed)
	if seed%5 > 0 || c.CloseIdle > 0 {
		c = catalog.DrawRepairable(seed)
	}
	return drawAgedAround(c, seed, barAging)
}

// drawAgedAround is drawAround for a history that ages. It leaves some kinds of moves out.
func drawAgedAround(c *catalog.Case, seed uint64, barred []string) *History {
	h := drawAround(c, seed, "savepoint")
	h.Ages, h.Settings.Callers = true, false
	others := 0
	h.Moves = slices.DeleteFunc(h.Moves, func(m Move) bool {
		if m.Kind == "savepoint" {
			return false
		}
		others++
		return others > 2 || slices.Contains(barred, m.Kind)
	})
	return h
}

// drawAging lets some histories age. That is no move, so the names of shrunk histories do not
// depend on it. With CloseIdle, results would come without a command.
func (h *History) drawAging() {
	hasOtherEnd := h.endsInput() || h.Settings.Callers
	isBarred := h.Case.CloseIdle > 0 || slices.ContainsFunc(barAging, h.has)
	h.Ages = !hasOtherEnd && !isBarred && rand.New(rand.NewPCG(h.Seed, 1<<35+81)).IntN(4) == 0
}

// losses say from which input topics records are gone.
type losses struct {
	cut       map[string]int64 // the event time of the newest record that retention has removed
	compacted map[string]bool
}

// isCut reports whether retention has removed a record from a topic.
func (l losses) isCut(topic string) bool {
	_, isCut := l.cut[topic]
	return isCut
}

// ageInputs lets retention cut most streams, and compacts most tables. No instance may run.
func (s *run) ageInputs(r *rand.Rand) (losses, error) {
	lost := losses{make(map[string]int64), make(map[string]bool)}
	var streams, tables []string
	for _, l := range s.Case.Lineages() {
		streams, tables = append(streams, l.Streams...), append(tables, l.Tables...)
	}
	for _, topic := range s.topics(isInput) {
		isStream := slices.Contains(streams, topic)
		showsCompactionAlone := isStream && len(tables) > 0 && r.IntN(3) == 0
		// A processor's state needs all its input, so few backfills through one would succeed.
		isSpared := s.Case.IsService() && r.IntN(3) == 0
		if showsCompactionAlone || isSpared || r.IntN(8) == 0 {
			continue
		}
		records, err := s.readAll([]string{topic})
		if err == nil && isStream {
			err = lost.cutPartitions(s, r, records)
		} else if err == nil {
			err = lost.compact(s, topic, records)
		}
		if err != nil {
			return lost, fmt.Errorf("age topic %s: %w", topic, err)
		}
	}
	return lost, nil
}

// cutPartitions removes another number of records from each partition of a topic.
func (l losses) cutPartitions(s *run, r *rand.Rand, records []*kgo.Record) error {
	byPartition := make(map[int32][]*kgo.Record)
	for _, record := range records {
		byPartition[record.Partition] = append(byPartition[record.Partition], record)
	}
	var firsts kadm.Offsets
	for _, p := range slices.Sorted(maps.Keys(byPartition)) {
		beginnings := s.Case.Beginnings(plain(byPartition[p]))
		if len(beginnings) == 0 || r.IntN(6) == 0 {
			continue
		}
		b := beginnings[min(r.IntN(len(beginnings)), r.IntN(len(beginnings)))]
		first := byPartition[p][b.Index]
		s.tell("retention removes %d of %d records of %s/%d, until %d", b.Index, len(byPartition[p]), first.Topic, p,
			b.NewestRemoved)
		firsts.AddOffset(first.Topic, p, first.Offset, -1)
		l.cut[first.Topic] = max(l.cut[first.Topic], b.NewestRemoved)
	}
	if len(firsts) == 0 {
		return nil
	}
	deleted, err := s.admin.DeleteRecords(s.ctx, firsts)
	return errors.Join(err, deleted.Error())
}

// compact leaves the last record of each key in a topic, which has these records.
func (l losses) compact(s *run, topic string, records []*kgo.Record) error {
	// Kafka does not clean the active segment, which has the last record of a partition. kfake spares
	// only the commit marker after it, so no later record would show what a tombstone has deleted.
	if endsWithTombstone(records) {
		forever := []kadm.AlterConfig{{Name: "delete.retention.ms", Value: new("3155760000000")}}
		if _, err := s.admin.AlterTopicConfigs(s.ctx, forever, topic); err != nil {
			return err
		}
	}
	if err := s.Compact(topic); err != nil {
		return err
	}
	left, err := s.readAll([]string{topic})
	s.tell("compaction removes %d of %d records of %s", len(records)-len(left), len(records), topic)
	l.compacted[topic] = len(left) < len(records)
	return err
}

// endsWithTombstone reports whether the last record of any partition has no value.
func endsWithTombstone(records []*kgo.Record) bool {
	last := make(map[int32]*kgo.Record)
	for _, r := range records {
		last[r.Partition] = r
	}
	return slices.ContainsFunc(records, func(r *kgo.Record) bool { return r.Value == nil && r == last[r.Partition] })
}

func plain(records []*kgo.Record) (all []catalog.Record) {
	for _, r := range records {
		all = append(all, catalog.Record{Topic: r.Topic, Partition: r.Partition, Key: r.Key, Value: r.Value,
			Time: r.Timestamp.UnixMilli()})
	}
	return all
}

const agedNote = "on aged topics, "

// AgedCommands says how many commands have run on aged topics, and how many were refused, by cause.
func (c *Coverage) AgedCommands() string {
	var all, refused int
	var lines string
	for _, note := range slices.Sorted(maps.Keys(c.aged)) {
		all += c.aged[note]
		if strings.Contains(note, refusedFor) {
			refused += c.aged[note]
		}
		lines += fmt.Sprintf("%6d %s\n", c.aged[note], note)
	}
	return fmt.Sprintf("%d histories with %d commands on aged topics; %d commands were refused\n%s",
		c.agedHistories, all, refused, lines)
}

// addAged counts the commands of a history on aged topics, and returns its other notes.
func (c *Coverage) addAged(notes []string) (others []string) {
	for _, note := range notes {
		if outcome, isAged := strings.CutPrefix(note, agedNote); isAged {
			c.aged.add([]string{outcome})
		} else {
			others = append(others, note)
		}
	}
	if len(others) < len(notes) {
		c.agedHistories++
	}
	return others
}
