package progress_test

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/progress"
)

// partition is what the brokers say of a partition.
type partition progress.Partition

type partitions map[string][]partition

// reads returns a partition with more records to read, which is committed up to a time.
func reads(at int64) partition {
	return partition{Next: 5, End: 9, Limit: math.MaxInt64,
		Meta: &meta.Meta{PartitionTime: at}}
}

// ended returns a partition that was read to its end.
func ended(at int64) partition { return reads(at).at(9, 9) }

func (p partition) at(next, end int64) partition { p.Next, p.End = next, end; return p }
func (p partition) paused() partition            { p.Limit = p.Next; return p }
func (p partition) uncommitted() partition       { p.Next, p.Meta = -1, nil; return p }

func (p partition) times(all meta.Times) partition { p.Meta.Times = all; return p }
func (p partition) owed(at int64) partition        { return p.times(meta.Times{Owed: meta.Some(at)}) }

// due adds the hold that 598abfd has for a store before a Regroup.
func (p partition) due(store string, at int64) partition {
	p.Meta.SetClock(meta.OperatorClock(":due:"+store), at)
	return p
}

// between makes it an offset that was committed between two steps.
func (p partition) between(done int64, from meta.Number) partition {
	p.Meta.Step = meta.Step{Done: meta.Some(done), From: from}
	return p.times(meta.Times{Stream: meta.Some(done)})
}

func (p partition) marks() *meta.Marks {
	if p.Meta.Marks == nil {
		p.Meta.Marks = new(meta.Marks)
	}
	return p.Meta.Marks
}

func (p partition) mark(key meta.Mark, at int64) partition { p.marks().Set(key, at); return p }
func (p partition) firstCall(at int64) partition           { p.marks().FirstCall = meta.Some(at); return p }
func (p partition) advanced(at int64) partition            { p.marks().Advanced = meta.Some(at); return p }

// holds adds the hold of the sink of a repartition topic.
func (p partition) holds(topic string, at int64) partition {
	return p.mark(meta.Hold.Of(graph.Topic{Name: topic, Repartition: true}.Full("")), at)
}

func (p partition) watermark(at int64) partition { p.marks().Watermark = meta.Some(at); return p }

var start = time.UnixMilli(1_700_000_000_000)

func (p planned) look(by *progress.Surveyor, of partitions, now time.Time) *progress.Survey {
	var all []progress.Partition
	for _, in := range p.Inputs() {
		for i, x := range of[in.Name] {
			x.Topic, x.Partition, x.Input = in.Name, int32(i), in
			all = append(all, progress.Partition(x))
		}
	}
	return by.Survey(all, now)
}

func (p planned) survey(of partitions) *progress.Survey {
	return p.look(&progress.Surveyor{Plan: p.Plan}, of, start)
}

// watermark returns that of a topic and its cause, as in "300 a/1". Sources at their ends take the
// newest time of its lenders.
func (p planned) watermark(s *progress.Survey, topic string) string {
	lent := int64(-1)
	for _, l := range p.OfInput(&graph.Input{Node: p.node(topic)}).Lenders(false) {
		at, _ := s.Newest(l, 0)
		lent = max(lent, at)
	}
	m := s.Watermark(p.node(topic), lent)
	text := fmt.Sprint(m.At)
	if m.By.Topic != "" {
		text += fmt.Sprintf(" %s/%d", m.By.Topic, m.By.Partition)
	}
	if m.By.Holder != nil {
		text += " " + m.By.Holder.Name
	}
	return text
}

func TestWatermarkOfATopic(t *testing.T) {
	const one, two, holder = "a > @t; t > window", "a > @r; r > @t; t > window", "a > hold > @t; t > window"
	const cycle = "a > hold > @r, t > hold2 > @s; r > hold3 > @t; s > window"
	const never = progress.Never
	for name, c := range map[string]struct {
		graph string
		of    partitions
		want  string
	}{
		"the slowest partition":    {one, partitions{"a": {reads(500), reads(300), reads(400)}}, "300 a/1"},
		"read partitions":          {one, partitions{"a": {reads(500), ended(300), ended(-1)}}, "500 a/0"},
		"nothing is left":          {one, partitions{"a": {ended(500), ended(300)}}, "500"},
		"an empty partition":       {one, partitions{"a": {ended(500), reads(0).at(0, 0).uncommitted()}}, "500"},
		"nothing is committed":     {one, partitions{"a": {reads(500), reads(0).uncommitted()}}, "-1 a/1"},
		"no leader":                {one, partitions{"a": {ended(500), ended(300).at(9, -1)}}, "300 a/1"},
		"a topic is not known yet": {one, partitions{}, "-1"},
		"a pause":                  {one, partitions{"a": {ended(500), reads(300).paused()}}, "300 a/1"},
		"a time of the future": {one,
			partitions{"a": {ended(9e12).times(meta.Times{Trusted: meta.Some(200)}), ended(300)}}, "300"},
		"a topic with few records": {"a > @t, b > @t; t > window",
			partitions{"a": {reads(500)}, "b": {reads(300)}}, "300 b/0"},
		"sources of other sinks": {"a > @t, b > @r, c > @r; t > window; r > window2",
			partitions{"a": {ended(500)}, "b": {reads(300)}, "c": {ended(900)}}, "500"},
		"a user's topic": {"a > !t; t > window", partitions{"a": {reads(500), reads(300)}}, "300 a/1"},
		"a processor has chosen a later time": {"a > timer > @t; t > window",
			partitions{"a": {ended(500).holds("t", never).mark(meta.SentTime.Of("timer"), 800)}}, "800"},

		"two hops: the task between is slower": {two,
			partitions{"a": {reads(500)}, "r": {reads(450).watermark(200), reads(300)}}, "200 r/0"},
		"two hops: the source is slower": {two, partitions{"a": {reads(100)}, "r": {ended(90), ended(90)}}, "100 a/0"},
		"two hops: an idle task need not commit": {two,
			partitions{"a": {ended(500)}, "r": {ended(400).watermark(250), ended(-1)}}, "500"},

		"a hold":       {holder, partitions{"a": {ended(500).holds("t", never), ended(90).holds("t", 80)}}, "80 a/1 @t"},
		"no hold":      {holder, partitions{"a": {ended(500).holds("t", never)}}, "500"},
		"a later hold": {holder, partitions{"a": {reads(500).holds("t", 600)}}, "500 a/0"},
		"a grace":      {"a > final > @t; t > window", partitions{"a": {reads(500).holds("t", never)}}, "490 a/0"},
		"a grace behind a hold": {"a > hold > @r; r > final > @t; t > window",
			partitions{"a": {ended(500).holds("r", 200)}, "r": {ended(100).holds("t", never)}}, "190 a/0 @r"},
		"a cycle does not wait for itself": {cycle, partitions{"a": {ended(500).holds("r", never)},
			"r": {ended(9).holds("t", never)}, "t": {ended(9).holds("s", 5).owed(6)}}, "500"},
		"a cycle waits for its source": {cycle, partitions{"a": {reads(300).holds("r", never)},
			"r": {ended(9).holds("t", never)}, "t": {reads(9).holds("s", 5)}}, "300 a/0"},

		"598abfd may hold for all its wait": {holder, partitions{"a": {reads(500), ended(600).holds("t", never)}}, "470 a/0"},
		"598abfd has calls under way": {"a > call > @t; t > window",
			partitions{"a": {ended(500).owed(201)}}, "200 a/0"},
		"598abfd has windows to regroup": {"a > final > regroup > @t; t > window",
			partitions{"a": {ended(500), ended(90).due("w", 90)}}, "80 a/1"},
		"598abfd is held back": {"a > @r; r > hold > @t; t > window",
			partitions{"a": {ended(500)}, "r": {ended(400).times(meta.Times{Stream: meta.Some(250)})}}, "220 r/0"},
		"598abfd is between two steps": {holder, partitions{"a": {ended(500).between(500, meta.Some(100))}}, "70 a/0"},
	} {
		if p := plan(c.graph, 2); p.watermark(p.survey(c.of), "t") != c.want {
			t.Errorf("%s: %q, want %q", name, p.watermark(p.survey(c.of), "t"), c.want)
		}
	}
}

// For a cut-over, sources that a pause has ended hold nothing back. Holds and other sources still do.
func TestPausedSourcesCanBeLeftOut(t *testing.T) {
	p := plan("a > hold > @t; t > window", 2)
	for want, of := range map[int64][]partition{
		progress.Never: {reads(100).paused().holds("t", progress.Never), ended(50).holds("t", progress.Never)},
		200:            {reads(100).paused().holds("t", progress.Never), reads(200).holds("t", progress.Never)},
		70:             {reads(100).paused().holds("t", 70)},
	} {
		if got := p.survey(partitions{"a": of}).Watermark(p.node("t"), progress.Never).At; got != want {
			t.Errorf("%d, want %d", got, want)
		}
	}
}

func TestSurveyKnowsWhetherAProcessorHasTimers(t *testing.T) {
	p := plan("a > @r; r > timer, b > timer", 2)
	has := ended(5).watermark(5)
	has.Meta.Marks.HasTimers = true
	for name, c := range map[string]struct {
		of   []partition
		want bool
	}{
		"none has":          {[]partition{ended(5).watermark(5)}, false},
		"one has":           {[]partition{ended(5).watermark(5), has}, true},
		"one does not tell": {[]partition{ended(5).watermark(5), ended(5)}, true},
	} {
		// The offsets of sources never tell.
		if got := p.survey(partitions{"r": c.of, "b": {ended(5)}}).HasTimers(p.node("timer")); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
