//go:build scenarios

package catalog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/processor"
)

// example makes a case of one partition. Each operator follows the one before. A source begins a
// new chain, and an operator with two inputs takes both chains. All spans are 10 s, and sources lag
// by 1 s. The records read source/key@seconds, and their sums are 1, 2, 4 and so on.
func example(operators, records string, change ...func(choices []choice)) *Case {
	var choices []choice
	other := 0
	for i, name := range strings.Fields(operators) {
		name, option, _ := strings.Cut(name, "/")
		ch := choice{entry: entryNamed(name), id: nodeID(i), span: 10_000, expires: option == "TTL"}
		if ch.from = [][]int{nil, {i - 1}, {other, i - 1}}[len(ch.in)]; ch.from == nil {
			other, ch.span = max(i-1, 0), 1000
		}
		for choices = append(choices, ch); ; choices[i].salt++ {
			c := &Case{partitions: 1}
			if c.link(choices); strings.Join(c.nodes[i].options, "") == option && !c.nodes[i].chance("untapped", 2) &&
				c.nodes[i].earlier() > 0 && c.nodes[i].slots() == 1 && c.nodes[i].pick("ttl", 1, 2, 5) == 1 {
				break
			}
		}
	}
	for _, f := range change {
		f(choices)
	}
	c := &Case{partitions: 1, end: epoch + 1000_000, Bursts: []Burst{{}}}
	c.link(choices)
	for i, field := range strings.Fields(records) {
		var source int
		var key rune
		var seconds float64
		fmt.Sscanf(field, "%d/%c@%f", &source, &key, &seconds)
		c.Bursts[0].Records = append(c.Bursts[0].Records, Record{Topic: c.nodes[source].input(), Key: []byte{byte(key)},
			Value: binary.BigEndian.AppendUint64(nil, 1<<i), Time: epoch + int64(seconds*1000)})
	}
	c.derive()
	return c
}

// inTwoPartitions spreads the records of an example as their producers would.
func inTwoPartitions(one *Case) *Case {
	c := &Case{partitions: 2, end: one.end, Bursts: []Burst{{}}}
	c.link(one.draft().choices)
	one.eachRecord(func(source *node, _ int, r Record) {
		r.Partition = int32(c.nodes[source.index].inputOf(string(r.Key)))
		c.Bursts[0].Records = append(c.Bursts[0].Records, r)
	})
	c.derive()
	return c
}

// predicted returns what the last model expects if the nodes before it have sent all.
func predicted(t *testing.T, c *Case) string {
	j := c.newJudge(observe(c, drive(t, c)))
	for _, n := range c.nodes {
		j.judgeNode(n)
	}
	e := j.facts[len(c.nodes)-1].expected[whole]
	if len(e.rows) > 0 {
		e.events = e.rows
	}
	var all []string
	for _, w := range e.events {
		for i := range w.options {
			w.options[i].value = int64(sumOf(w.options[i].value))
		}
		all = append(all, strings.ReplaceAll(w.String(), "#0", ""))
	}
	return strings.Join(all, ", ")
}

func TestModelsAgreeWithExamples(t *testing.T) {
	const grouped = "Builder.Stream Stream.GroupByKey "
	for _, x := range []struct {
		operators, records string
		shape              shape
		want               string
	}{
		{grouped + "Grouped.Windowed Windowed.Reduce WindowTable.Final", "0/a@1 0/a@10 0/a@9.5 0/b@11", tumbling,
			"a[0,10]=5@9.5, a[10,20]=2@10, b[10,20]=8@11"},
		{grouped + "Grouped.Windowed Windowed.Count", "0/a@1 0/a@5", hopping,
			"a[-8,2]=1@1, a[-4,6]=2@5, a[0,10]=2@5, a[4,14]=1@5"},
		{grouped + "Grouped.Windowed Windowed.Reduce", "0/a@10 0/a@20", sliding,
			"a[0,10]=1@10, a[10,20]=3@20, a[10.001,20.001]=2@20"},
		{grouped + "Grouped.Sessions Sessions.Reduce", "0/a@0 0/a@10 0/a@20.5", session,
			"a[0,10]=3@10, a[20.5,20.5]=4@20.5"},
		{"Builder.Stream Builder.Stream Stream.OuterJoin", "0/a@0 0/b@1 1/a@10 1/a@10.5", tumbling,
			"a=5@10, b=2@1, a=8@10.5"},
		{grouped + "Grouped.Windowed Windowed.Reduce", "0/a@39.999 0/a@40 0/a@50", calendar, // months, in Berlin
			"a[-2.67836e+06,40]=1@39.999, a[40,2.41924e+06]=6@50"},
		{"Builder.Stream Stream.Deduplicate", "0/a@0 0/a@10 0/a@12", tumbling, "a=1@0, a=4@12"},
		{"Builder.Stream Stream.ProcessValues/timers", "0/a@3", tumbling, "a=1@13"},
		// The TTL is 11.5 s. With a lag of 1 s, a gap of 11 s may or may not end an aggregate.
		{grouped + "Grouped.Reduce/TTL", "0/a@0 0/a@30 0/a@41", tumbling, "a=4 or a=6"},
		{grouped + "Last/TTL Ranking.Lists", "0/a@0 0/a@3", tumbling, "a=2"},
	} {
		c := example(x.operators, x.records, func(choices []choice) {
			for i := range choices {
				choices[i].shape = x.shape
			}
		})
		if got := predicted(t, c); got != x.want {
			t.Errorf("%s of %s:\ngot  %s\nwant %s", x.operators, x.records, got, x.want)
		}
	}
}

// without returns the outputs without the last record of a topic.
func without(o Observed, topic string) Observed {
	o.Outputs = slices.Clone(o.Outputs)
	for i, r := range slices.Backward(o.Outputs) {
		if r.Topic == topic {
			o.Outputs = slices.Delete(o.Outputs, i, i+1)
			break
		}
	}
	return o
}

func TestOnlyWhatIsDueMustHaveCome(t *testing.T) {
	const final = " Stream.GroupByKey Grouped.Windowed Windowed.Count WindowTable.Final"
	for _, x := range []struct {
		operators, records string
		isDue              bool
	}{
		{"Builder.Stream" + final, "0/a@1 0/b@10.999", false},
		{"Builder.Stream" + final, "0/a@1 0/b@11", true},
		{"Builder.Stream Stream.Repartition" + final, "0/a@1", false},
		{"Builder.Stream Stream.Repartition" + final, "0/a@1 0/b@1000", true},
	} {
		c := example(x.operators, x.records)
		err := c.Check(without(observe(c, drive(t, c)), c.nodes[len(c.nodes)-1].output()))
		if errors.Is(err, ErrMissing) != x.isDue || !x.isDue && err != nil {
			t.Errorf("%s of %s: %v", x.operators, x.records, err)
		}
	}
}

func TestLateRecordMustBeCounted(t *testing.T) {
	c := example("Builder.Stream Stream.GroupByKey Grouped.Windowed Windowed.Reduce WindowTable.Final",
		"0/a@1 0/a@15 0/a@2")
	o := observe(c, drive(t, c))
	if err := c.Check(o); err != nil || len(o.Drops) != 1 {
		t.Fatalf("%v, with the drops %v", err, o.Drops)
	}
	if o.Drops = nil; c.Check(o) == nil {
		t.Error("a record is lost without a drop")
	}
	c = example("Builder.Stream Stream.InOrder", "0/a@1")
	o = observe(c, drive(t, c))
	if o.Drops = []Drop{{"n01", processor.Late, epoch}}; c.Check(o) == nil {
		t.Error("a record is late without an exception")
	}
	c.CloseIdle, c.closesAll, o.Took = time.Minute, true, time.Minute
	if err := c.Check(o); !errors.Is(err, ErrMissing) {
		t.Errorf("after an outage as long as CloseIdle: %v", err)
	}
}

func TestExceptionCoversOnlyOldRecordsAndTheNodesBehindThem(t *testing.T) {
	const counted = "Builder.Stream Stream.Repartition Stream.GroupByKey Grouped.Windowed Windowed.Count "
	c := example(counted+counted, "0/a@1 0/a@15 0/a@2 5/a@2")
	o := observe(c, drive(t, c))
	for d, isAllowed := range map[Drop]bool{
		{"n04", processor.Late, epoch + 2000}:     true,
		{"n04", processor.Late, epoch + 1000}:     false,
		{"n09", processor.Late, epoch + 2000}:     false,
		{"n09", processor.Closed, epoch + 2000}:   false,
		{"n04", processor.Overflow, epoch + 2000}: false,
	} {
		o.Drops = []Drop{{"n04", processor.Late, epoch + 2000}, d}
		if err := c.Check(o); (err == nil) != isAllowed {
			t.Errorf("%v: %v", d, err)
		}
	}
}

func TestOutputShowsTheOrderOfForeignKeysOnlyWithinAPartition(t *testing.T) {
	c := inTwoPartitions(example("Builder.Stream Stream.GroupByKey Grouped.Windowed Windowed.Count", "0/a@1"))
	n := c.nodes[3]
	n.isForeign, n.getsOld, c.old = true, true, []int64{epoch}
	for _, row := range []struct {
		name                        string
		sharesTask, sharesPartition bool
		isNewerFirst, isAllowed     bool
	}{
		{"before it", true, true, true, true},
		{"behind it", true, true, false, false},
		{"in another partition", true, false, false, true},
		{"in another task", false, true, true, false},
	} {
		other := slices.IndexFunc(keys, func(key string) bool {
			sharesTask := c.taskOf(n, key) == c.taskOf(n, "a")
			sharesPartition := partitionOf(key, 2) == partitionOf("a", 2)
			return sharesTask == row.sharesTask && sharesPartition == row.sharesPartition
		})
		events := []rec{{name: name{key: "a"}, time: epoch}, {name: name{key: keys[other]}, time: epoch + 15_000}}
		if row.isNewerFirst {
			slices.Reverse(events)
		}
		b := &batch{node: n, judge: c.newJudge(Observed{})}
		b.parent(0).events[sent] = events
		if got := b.mayDrop(Drop{n.id, processor.Late, epoch}); got != row.isAllowed {
			t.Errorf("with the newer record %s, mayDrop is %v", row.name, got)
		}
	}
}

func TestLookUpMustFindTheRowsBeforeItsRecord(t *testing.T) {
	for _, x := range []struct {
		operators, records, want string
	}{
		{"Builder.Stream Builder.Table Stream.JoinTable", "0/a@1 0/a@3 1/a@2", "a@1 or none, a@3"},
		{"Builder.Stream Stream.ToTable Stream.JoinTable", "0/a@1 0/a@3", "a@1, a@3"},
	} {
		c := example(x.operators, x.records)
		if got := regexp.MustCompile(`=\d+`).ReplaceAllString(predicted(t, c), ""); got != x.want {
			t.Errorf("%s of %s:\ngot  %s\nwant %s", x.operators, x.records, got, x.want)
		}
	}
}

func TestSessionsMayBeCutOnlyWhereTheyAreTooLong(t *testing.T) {
	c := example("Builder.Stream Stream.GroupByKey Grouped.Sessions/MaxLength Sessions.Count", "0/a@0 0/a@9 0/a@18 0/a@27")
	b := &batch{node: c.nodes[3], judge: c.newJudge(Observed{})}
	b.windows = windows{shape: session, size: 10_000, longest: 20_000}
	for cuts, isRight := range map[string]bool{ // start, end and count
		"0-18:3 27-27:1": true, "0-9:2 18-27:2": true,
		"0-27:4": false, "0-9:2 18-18:1 27-27:1": false, "0-18:3": false, "0-18:3 18-27:2": false, "0-9:3 18-27:1": false,
	} {
		var sessions []rec
		for field := range strings.FieldsSeq(cuts) {
			var start, end, n int64
			fmt.Sscanf(field, "%d-%d:%d", &start, &end, &n)
			start, end = epoch+start*1000, epoch+end*1000
			sessions = append(sessions, rec{name: name{"a", start, end}, value: n, time: end})
		}
		if err := b.checkCuts(count, sessions, c.written(c.nodes[0])); (err == nil) != isRight {
			t.Errorf("%s: %v", cuts, err)
		}
	}
}

func TestAnswerCompletesOneMatchWithoutOverlap(t *testing.T) {
	for operator, want := range map[string]string{"Sequence": "a=5@3", "Sequence/Overlap": "a=5@3, a=6@3"} {
		c := example("Builder.Stream Stream."+operator, "0/a@1 0/a@2 0/a@3 0/a@4")
		for i, r := range c.Bursts[0].Records { // two open, and two answer
			for mark := uint32(1); mark == 1 || opens(decode(r).value) != (i < 2); mark++ {
				binary.BigEndian.PutUint32(r.Value, mark)
			}
		}
		if got := predicted(t, c); got != want {
			t.Errorf("%s: got %s, want %s", operator, got, want)
		}
	}
}

func TestEachUpdateOfAWindowAddsOneRecord(t *testing.T) {
	c := example("Builder.Stream Stream.GroupByKey Grouped.Windowed Windowed.Reduce", "0/a@1 0/a@2 0/a@3")
	o := observe(c, drive(t, c))
	second := len(o.Outputs) - 2
	if o.Outputs = slices.Delete(o.Outputs, second, second+1); c.Check(o) == nil {
		t.Error("an update may be left out")
	}
}

func TestOperatorsAgreeWithTheirModels(t *testing.T) {
	for i, e := range entries {
		for _, c := range samples(&entries[i], allGoOn) {
			o := observe(c, drive(t, c))
			if err := c.Check(o); err != nil {
				t.Errorf("%s: %v\n%v", e.name, err, c)
			}
		}
	}
}

func TestWrongResultsAreFound(t *testing.T) {
	for i, e := range entries {
		planted := 0
		for _, c := range samples(&entries[i], allGoOn) {
			o, n := observe(c, drive(t, c)), c.nodes[len(c.nodes)-1]
			last := len(o.Outputs) - 1
			if last < 0 || o.Outputs[last].Topic != n.output() || o.Outputs[last].Value == nil {
				continue
			}
			planted++
			r := o.Outputs[last]
			// A row may enter several slots, and a record those of several windows.
			entersTwice := n.windows.shape == hopping || !n.isSource() && n.parents[0].name == "WindowTableTop"
			isSlots := n.name == "Ranking.Slots" || n.name == "WindowRanking.Slots" && entersTwice
			if n.name == "WindowStream.Merge" { // one copy of a window's last update may be its final result
				o.Outputs = append(o.Outputs, r)
			}
			if o.Outputs = append(o.Outputs, r); !n.out.isTable() && c.Check(o) == nil && !isSlots {
				t.Errorf("%s: %v may come twice\n%v", e.name, decode(r), c)
			}
			o.Outputs[last].Value = binary.BigEndian.AppendUint64(nil, ^uint64(decode(r).value))
			if o.Outputs = o.Outputs[:last+1]; c.Check(o) == nil {
				t.Errorf("%s: %v may have another value\n%v", e.name, decode(r), c)
			}
		}
		if planted == 0 {
			t.Errorf("%s has no sample with results", e.name)
		}
	}
}

func TestOnlyAnOuterJoinExcusesAnEarlyUpdateOfASession(t *testing.T) {
	updates := []rec{{value: 2, time: 2499}, {value: 1, time: 2499}, {isDelete: true, time: 2499}}
	for parent, isRight := range map[string]bool{"WindowTable.OuterJoin": true, "Sessions.Count": false} {
		n := &node{entry: entryNamed("WindowTable.Throttle"), parents: []*node{{entry: entryNamed(parent)}}}
		n.span, n.windows.shape, n.windows.size = 3000, session, 5000
		b := &batch{node: n, judge: &judge{facts: []facts{{seen: updates}}}}
		if err := b.checkWaits(updates[:1]); (err == nil) != isRight {
			t.Errorf("behind %s: %v", parent, err)
		}
	}
}
