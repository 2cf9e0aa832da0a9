//go:build scenarios

package reconcile

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/tools/diff"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
	"github.com/kolkstreams/kolk/internal/tools/sheet"
	"github.com/kolkstreams/kolk/topology"
)

// scene is a comparison without an application: a test sets its facts. Each topic has two
// partitions, and the store "apart" has an input of its own.
type scene struct {
	*witness
	t        *testing.T
	isBehind bool
	sheet    sheet.Sheet
	leeway   Leeway
	onTally  func(*tally) // sets facts about the target
}

// probe is a row. The zero probe is the key "a" of the store "r", with different values.
type probe struct {
	of, key string
	hour    int64 // of its window
	edit    func(*group)
}

const hourMs = 3_600_000

var firstWords = local.Partition{Topic: "words"}

func missing(g *group) { g.cells[got], g.places[got] = nil, 0 }
func extra(g *group)   { g.cells[want], g.places[want] = nil, 0 }
func agreed(g *group)  { g.cells[got] = slices.Clone(g.cells[want]) }

func newScene(t *testing.T, m mode, declare func(*topology.Builder)) *scene {
	b := topology.NewUnordered()
	declare(b)
	b.Stream(topic("others")).GroupByKey().Count("apart", few)
	s := &scene{witness: witnessOf(t, b), t: t, onTally: func(*tally) {}}
	s.mode, s.homes = m, new(homes)
	s.before, s.after, s.Ranges = recompute.Position{}, recompute.Position{}, map[local.Partition]local.Range{}
	for name := range s.inputs {
		s.counts[name] = 2
		for _, at := range []recompute.Position{s.atStart, s.before, s.after} {
			m := meta.Meta{PartitionTime: -1, Marks: new(meta.Marks)}
			if s.graph.IsOrdered {
				m.Marks.Order.Place = meta.Some(0)
			}
			at[local.Partition{Topic: name}] = meta.Committed{Known: true, Meta: m}
		}
	}
	for _, name := range recompute.UserInputs(s.graph) {
		s.Ranges[local.Partition{Topic: name}] = local.Range{}
	}
	for _, sub := range s.graph.Subs {
		s.tasks = append(s.tasks, taskFacts{sub: sub})
	}
	s.asOf = s.newAsOfJoins(s.tables)
	return s
}

// commit changes the application's offset of the topic "words".
func (s *scene) commit(change func(*meta.Meta)) {
	c := s.after[firstWords]
	change(&c.Meta)
	s.after[firstWords] = c
}

// lack says what one topic lacks.
func (v *view) lack(topic string, m recompute.Missing) {
	all := map[string]recompute.Missing{topic: m}
	v.missingOf = func(topic string) recompute.Missing { return all[topic] }
}

// limit says that all that follows from the topic "words" can be recomputed only from a time on.
func (s *scene) limit(k recompute.Kind, from int64) {
	source, bound := s.inputs["words"].Node, recompute.Bound{From: from}
	s.limitsOf = func(of ...*graph.Node) recompute.Limits {
		if !s.upstream(of...)[source] {
			return nil
		}
		return recompute.Limits{{Cause: &recompute.Cause{Kind: k, Topic: "words", Node: source}, Starts: bound, Times: bound}}
	}
}

// advance sets the clock of the store "r" in the application.
func (s *scene) advance(hour int64) {
	part := meta.Part{Name: meta.NameHash(s.StoreOf(s.node()).Full()), Since: -1, Left: -1,
		Format: meta.FormatHash(meta.StoreFormat(s.StoreOf(s.node())))}
	part.Clocks[meta.TimeClock] = hour * hourMs
	s.commit(func(m *meta.Meta) { m.Parts = []meta.Part{part} })
	s.before = s.after
}

func (s *scene) node() *graph.Node { return s.Writers["r"][0] }

func (s *scene) task() *taskFacts {
	return &s.tasks[slices.IndexFunc(s.tasks, func(t taskFacts) bool { return t.sub == s.Sub[s.node()] })]
}

// derive raises the doubts that follow from the facts.
func (s *scene) derive() *scene {
	s.doubtInFlight()
	s.conclude()
	s.doubtCopies()
	return s
}

// verdict judges a row, and returns the kinds of doubt that the report names.
func (s *scene) verdict(p probe) (diff.Verdict, []string) {
	j, name := &job{facts: s.facts, source: new(recompute.Job)}, cmp.Or(p.of, "store r")
	all := append(j.allTargets(), j.topicTarget("chosen"))
	t := s.newTally(all[slices.IndexFunc(all, func(t *target) bool { return t.name == name })], "")
	if name != "store apart" {
		s.onTally(t)
	}
	g := s.groupOf(t.target, p)
	switch s.mode {
	case withVersion:
		row := t.row(g.id())
		row.Want, row.Got = []byte("1"), []byte("2")
		s.leeway.tallies = map[string]*tally{name: t}
		t.count(row, s.leeway.Excuse(name, row))
	case withFile:
		f := &fileJob{job: j, t: t.target, sheet: &s.sheet, last: math.MaxInt64,
			ids: fields{{path: "key"}}, values: fields{{path: "value"}}}
		if t.hasWindows() {
			f.clock = &field{path: "start"}
		}
		if err := f.judge(s.view, t, s.isBehind)(g); err != nil {
			s.t.Fatal(err)
		}
		f.doubtColumns(t)
	default:
		s.doubtCoverage(t, s.isBehind)
		s.judge(t, g)
	}
	var out Result
	var names []string
	s.addReports(&out, []*tally{t})
	for _, r := range out.Reports {
		names = append(names, KindsIn(strings.Join(r.Doubts, "\n"))...)
	}
	return diff.Overall(out.Reports), names
}

func (s *scene) groupOf(t *target, p probe) *group {
	key, at := []byte(cmp.Or(p.key, "a")), p.hour*hourMs
	id, _ := new(ledger).idOf(t, 0, key, at)
	value := func(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }
	if s.is(withFile) {
		id = fmt.Appendf(value(uint64(at)), "%q\n", key)
		value = func(n uint64) []byte { return fmt.Appendln(nil, n) }
	} else if t.hasWindows() {
		id = t.store.Decl.Join(key, at, at+hourMs)
	}
	g := &group{head: append(make([]byte, headSize), id...), places: [sides]int{want: 1, got: 1},
		cells: [sides][]cell{want: {{value: value(1)}}, got: {{value: value(2)}}}}
	if p.edit != nil {
		p.edit(g)
	}
	return g
}
