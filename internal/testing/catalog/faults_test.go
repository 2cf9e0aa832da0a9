//go:build scenarios

package catalog

import (
	"cmp"
	"slices"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/testing/tier"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

// summed has two results of each of its last two nodes.
const summed, addends = "Builder.Stream Stream.GroupByKey Grouped.Reduce", "0/a@1 0/a@2"

func TestCheckExactAcceptsOnlyTheResultsOfTheReference(t *testing.T) {
	c, o := orderedExample(t, summed, addends)
	c.isWatched, c.MaxDelay = true, time.Second
	if err := c.CheckExact(o.Outputs, nil, nil, 0, nil); err != nil {
		t.Fatal(err)
	}
	last := len(o.Outputs) - 1
	for name, outputs := range map[string][]Record{
		"lost":     o.Outputs[:last],
		"repeated": append(slices.Clone(o.Outputs), o.Outputs[last]),
		"swapped":  append(slices.Clone(o.Outputs[:last-1]), o.Outputs[last], o.Outputs[last-1]),
	} {
		if c.CheckExact(outputs, nil, nil, 0, nil) == nil {
			t.Errorf("a %s result passes", name)
		}
	}
	if c.CheckExact(o.Outputs, nil, []Alert{{"operator n02", "it has dropped a late record"}}, 0, nil) == nil {
		t.Error("a false alert passes")
	}
}

func TestCheckExactFindsAResultThatIsNotDue(t *testing.T) {
	c, o := orderedExample(t, "Builder.Stream Stream.ProcessValues/timers", "0/a@1")
	atEnd := c.referenceFor(0).results["out-n01"][0].Record
	if err := c.CheckExact(o.Outputs, nil, nil, 0, nil); err != nil {
		t.Fatal(err)
	}
	if c.CheckExact(append(o.Outputs, atEnd), nil, nil, 0, nil) == nil {
		t.Error("a timer may fire before its time")
	}
}

// The unmatched record of c keeps the window of b open in one log, but not in a task without c.
// The input has not passed the window of d, so no task may close that.
func TestWindowBehindTheHoldOfAnotherTaskMayClose(t *testing.T) {
	const joined = "Builder.Stream Builder.Stream Stream.OuterJoin Stream.GroupByKey Grouped.Windowed " +
		"Windowed.Count WindowTable.Final"
	one := example(joined, "0/b@5.5 1/b@5.8 0/c@6.1 0/d@9.2 1/d@9.5", func(c []choice) { c[4].span = 1000 })
	for c, want := range map[*Case]string{one: "", inTwoPartitions(one): "bc"} {
		c.IsStrict = true
		ref, err := c.referenceWithoutEnd(0)
		if err != nil {
			t.Fatal(err)
		}
		due, early := ref.dueAndEarly("out-n06")
		keys := ""
		for _, r := range early {
			keys += c.nodes[6].decoded(r).key
		}
		if len(due) > 0 || keys != want {
			t.Errorf("%d partitions: %d results are due, and those of %q may come; want 0 and %q",
				c.partitions, len(due), keys, want)
		}
	}
}

func TestWindowsAfterHeldUpdatesAreExact(t *testing.T) {
	const throttled = "Builder.Table Table.Throttle Table.Stream "
	for rest, want := range map[string]bool{
		"Stream.GroupByKey Grouped.Windowed Windowed.Count":                    true,
		"Stream.GroupByKey Grouped.Windowed Windowed.Count WindowTable.Filter": true,
		"Stream.GroupByKey Grouped.Windowed Windowed.Count WindowTable.Stream": false,
		"Stream.Sequence": false,
	} {
		c := example(throttled+rest, "0/a@1")
		c.IsStrict = true
		top, err := c.Build(Hooks{})
		if err != nil {
			t.Fatal(err)
		}
		if got := c.hasExactShape(top); got != want {
			t.Errorf("%s: exact is %v, want %v", rest, got, want)
		}
	}
}

// The second grouping closes a cycle, so the sessions get their records as these arrive.
func TestSessionsInACycleAreExactUnlessTheyAreCut(t *testing.T) {
	for sessions, want := range map[string]bool{"Cogrouped.Sessions": true, "Cogrouped.Sessions/MaxLength": false} {
		cycle := example("Builder.Stream Stream.GroupByKey Grouped.Cogroup "+sessions+
			" SessionCogroup.Aggregate WindowTable.Final", "0/a@1", func(c []choice) { c[3].shape = session }).draft().choices
		regrouped := example("Builder.Stream Stream.GroupBy", "0/a@1").draft().choices[1]
		cycle = slices.Insert(cycle, 3, regrouped, choice{entry: entryNamed("Cogrouped.And"), from: []int{2, 3}})
		for i := range cycle {
			cycle[i].id = nodeID(i)
			if i > 4 {
				cycle[i].from = []int{i - 1}
			}
		}
		c := &Case{partitions: 1, IsStrict: true}
		c.link(cycle)
		top, err := c.Build(Hooks{})
		if err != nil {
			t.Fatal(err)
		}
		if got := c.hasExactShape(top); got != want {
			t.Errorf("%s: exact is %v, want %v", sessions, got, want)
		}
		if !want && !outputsNamedByPlan(top)["out-n07"] {
			t.Errorf("%s: plan does not name the final results", sessions)
		}
	}
}

func TestCheckRepeatedAcceptsRepeatsAndFindsLosses(t *testing.T) {
	c, o := orderedExample(t, summed, addends)
	last := o.Outputs[len(o.Outputs)-1]
	withSum := func(by int64) []Record {
		r := last
		r.Value = bytesOf(decode(last).value + by)
		return append(slices.Clone(o.Outputs), r)
	}
	for name, x := range map[string]struct {
		outputs []Record
		passes  bool
	}{
		"once":          {o.Outputs, true},
		"twice":         {slices.Concat(o.Outputs, o.Outputs), true},
		"a larger sum":  {withSum(1), true},
		"a smaller sum": {withSum(-1), false},
		"other marks":   {withSum(1 << 60), false},
		"a lost record": {o.Outputs[1:], false},
	} {
		if err := c.CheckRepeated(Observed{Outputs: x.outputs}); (err == nil) != x.passes {
			t.Errorf("%s: the verdict is %v", name, err)
		}
	}
}

func TestCheckRepeatedDemandsAllVersionsInAnyOrder(t *testing.T) {
	c, o := orderedExample(t, "Builder.VersionedTable", "0/a@1 0/a@2")
	older, newer := o.Outputs[0], o.Outputs[1]
	if err := c.CheckRepeated(Observed{Outputs: []Record{newer, older}}); err != nil {
		t.Errorf("the older version comes last: %v", err)
	}
	if c.CheckRepeated(Observed{Outputs: []Record{newer}}) == nil {
		t.Error("a lost version passes")
	}
}

func TestUnmatchedRecordsOfASlowProducerMayComeInAnotherOrder(t *testing.T) {
	for lag, want := range map[int64]likeness{0: sameSequence, 3000: sameResults} {
		c := example("Builder.Stream Builder.Stream Stream.LeftJoin", "0/a@1 1/a@1")
		c.IsStrict, c.isLive, c.Bursts = true, true, append([]Burst{{}}, c.Bursts...)
		c.Bursts[1].Records[0].Time, c.Bursts[1].Records[1].Time = liveEpoch-lag, liveEpoch
		if got := c.newJudge(Observed{}).likeness(c.nodes[2], &reference{}); got != want {
			t.Errorf("with a lag of %d ms the likeness is %d, want %d", lag, got, want)
		}
	}
}

// Most faults of the oracle need no fault of the cluster, and topologytest finds them sooner than
// the simulator.
func TestCheckExactAcceptsTheDriver(t *testing.T) {
	for i := range uint64(cmp.Or(*cases, tier.Pick(10, 50))) {
		c := DrawWithBadRecords(*firstSeed + i)
		err := checkAtArrival(c)
		if err != nil && *shrinks {
			c, err = smallest(c, err, checkAtArrival)
		}
		if err != nil {
			t.Errorf("seed %d: %v\n%v", *firstSeed+i, err, c)
		}
	}
}

// checkAtArrival leaves wrong dates and their alert to the simulator: the driver would judge a date
// before the rest of its burst has come.
func checkAtArrival(c *Case) error {
	outputs, kept, err := runAtArrival(c)
	if err != nil {
		return err
	}
	var alerts []Alert
	if bad := c.badSource(); bad != nil {
		alerts, kept = []Alert{{Problem: bad.input()}}, append(kept, keptWrongDates(c, bad)...)
	}
	return c.CheckExact(outputs, kept, alerts, 0, nil)
}

// keptWrongDates returns what an application would keep of a wrong clock.
func keptWrongDates(c *Case, source *node) (kept []Kept) {
	c.eachOnWire(func(_ int, forms []Record) {
		for _, r := range slices.DeleteFunc(forms, func(r Record) bool { return !hasWrongDate(r) }) {
			headers := map[string]string{"kolk.node": source.declaredTopic() + "-source", "kolk.reason": "ahead"}
			kept = append(kept, Kept{r.Key, r.Value, headers})
		}
	})
	return kept
}

// runAtArrival sends each burst at its moment.
func runAtArrival(c *Case) (outputs []Record, kept []Kept, err error) {
	// Unlike an application, the driver takes a timer's key in an unexpected partition for a mistake.
	top, err := c.Build(Hooks{DeclaresPartitioners: true})
	if err != nil {
		return nil, nil, err
	}
	var failure firstFailure
	defer failure.close()
	d := c.newDriver(&failure, top, topologytest.StartAt(LiveStart), topologytest.MaxIdle(c.MaxIdle),
		topologytest.MaxAhead(ms(strictMaxAhead)))
	for i, b := range c.Bursts {
		d.Advance(b.Pause)
		for _, r := range c.OnWire(i) {
			if !hasWrongDate(r) {
				sendTo(d, r)
			}
		}
	}
	for range 8 { // each holder waits for a nudge of its own
		d.Advance(c.Patience / 4)
	}
	for _, r := range d.DeadLetters("app-dropped-topic") {
		k := Kept{Key: r.Key, Value: r.Value, Headers: map[string]string{}}
		for name, value := range r.Headers.All() {
			k.Headers[name] = string(value)
		}
		kept = append(kept, k)
	}
	outputs = observe(c, d).Outputs
	return outputs, kept, failure.err
}
