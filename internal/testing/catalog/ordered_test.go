//go:build scenarios

package catalog

import (
	"flag"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/testing/tier"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

var (
	firstSeed = flag.Uint64("seed", 1, "the first seed of the tests that draw cases")
	cases     = flag.Int("cases", 0, "how many seeds they run; 0 means the fixed set")
	shrinks   = flag.Bool("shrink", true, "whether it shrinks and tells the cases that fail")
)

// atRandomSpeeds runs a case with its partitions, through aborts and crashes. The seed decides
// whether it is read burst by burst, as a backlog, or with downtimes.
func atRandomSpeeds(c *Case, seed uint64, hooks Hooks) (Observed, error) {
	top, err := c.Build(hooks)
	if err != nil {
		return Observed{}, err
	}
	var failure firstFailure
	defer failure.close()
	d := c.newDriver(&failure, top, topologytest.RandomSpeeds(seed))
	backlog := 0
	if seed%3 == 0 || c.isLive { // the driver does not wait for slow producers
		backlog = len(c.Bursts) - 1
	}
	for i, b := range c.Bursts {
		isDown := i < backlog || i > 0 && seed%3 == 1 && hash("down", seed, uint64(i/2))%2 == 0
		if i > backlog && !isDown {
			d.Advance(b.Pause)
		}
		for _, r := range c.OnWire(i) {
			sendTo(d, r)
		}
		if !isDown {
			d.CatchUp()
		}
	}
	for range 8 { // each holder waits for a nudge of its own
		d.CatchUp()
		d.Advance(c.Patience / 4)
	}
	d.CatchUp()
	o := observe(c, d)
	o.Backlog = backlog
	if failure.err != nil {
		return o, failure.err
	}
	return o, c.Check(o)
}

// smallest returns a case that fails at the same node and cannot be shrunk further.
func smallest(c *Case, failure error, run func(*Case) error) (*Case, error) {
	node, _, _ := strings.Cut(failure.Error(), " ")
	for s := range c.Smaller() {
		if err := run(s); err != nil && strings.HasPrefix(err.Error(), node) {
			return smallest(s, err, run)
		}
	}
	return c, failure
}

func TestDrawnCasesAtRandomSpeeds(t *testing.T) {
	count, compared, stateful := *cases, 0, 0
	if count == 0 {
		count = tier.Pick(20, 300)
	}
	for i := range uint64(count) {
		seed := *firstSeed + i
		c := Draw(seed)
		o, err := atRandomSpeeds(c, seed, Hooks{})
		if err != nil && *shrinks {
			c, err = smallest(c, err, func(s *Case) error {
				_, err := atRandomSpeeds(s, seed, Hooks{})
				return err
			})
			t.Fatalf("seed %d: %v\n%v", seed, err, c)
		} else if err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
		some, all := c.Strictness(o)
		compared, stateful = compared+some, stateful+all
	}
	t.Logf("with NewStrict, %d of %d nodes with state were compared with the reference", compared, stateful)
}

// orderedExample is example with NewStrict, and what topologytest makes of it.
func orderedExample(t *testing.T, operators, records string) (*Case, Observed) {
	t.Helper()
	c := example(operators, records)
	c.IsStrict = true
	o, err := atRandomSpeeds(c, 0, Hooks{})
	if err != nil {
		t.Fatal(err)
	}
	return c, o
}

const (
	priced = "Builder.Stream Stream.Repartition Builder.Table Stream.JoinTable"
	prices = "0/a@2 2/a@1 2/a@3"
)

// withLastPrice returns the outputs as if the record had found the later row.
func withLastPrice(o Observed) Observed {
	o.Outputs = slices.Clone(o.Outputs)
	o.Outputs[len(o.Outputs)-1].Value = bytesOf(innerEnrich(1, 4))
	return o
}

func TestLaterRowIsWrongOnlyWithNewStrict(t *testing.T) {
	c, o := orderedExample(t, priced, prices)
	o = withLastPrice(o)
	if err := c.Check(o); err == nil || !strings.Contains(err.Error(), "where one log gives") {
		t.Errorf("with NewStrict: %v", err)
	}
	o.WasUnordered = true
	if err := c.Check(o); err != nil {
		t.Errorf("without it: %v", err)
	}
}

func TestModelsRejectAReferenceWithALaterRow(t *testing.T) {
	c, _ := orderedExample(t, priced, prices)
	ref := c.referenceFor(0)
	ref.results["out-n03"][0].Value = bytesOf(innerEnrich(1, 4))
	if c.asOneLog(0).judgeReference(ref, nil) == nil {
		t.Error("they accept it")
	}
}

func TestResultMustComeInTime(t *testing.T) {
	c, o := orderedExample(t, "Builder.Stream Stream.ProcessValues/timers", "0/a@1 0/b@11")
	deadline := func(_ int, held time.Duration, _ int) time.Time { return LiveStart.Add(held) }
	for took, isInTime := range map[time.Duration]bool{15 * time.Second: true, 16 * time.Second: false} {
		o.Timing = &Timing{SentAt: make([]time.Time, len(o.Outputs)), Deadline: deadline}
		o.Timing.SentAt[len(o.Outputs)-1] = LiveStart.Add(took)
		if err := c.Check(o); (err == nil) != isInTime {
			t.Errorf("after %v: %v", took, err)
		}
	}
}

func TestLogKeepsTheOrderOfAPartitionAndPutsRowsFirst(t *testing.T) {
	var got []int64
	for _, x := range example(priced, "0/a@2 0/a@1 0/a@4 2/a@1.5 2/a@2 2/a@3").merged(0) {
		got = append(got, decode(x.Record).value)
	}
	if want := []int64{8, 16, 1, 2, 32, 4}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// The time of a final distinct count depends on the order in which held results arrive.
func TestExceptionCoversAnAggregateWithoutATopic(t *testing.T) {
	const operators = "Builder.Stream Stream.GroupByKey Grouped.Windowed Windowed.Reduce WindowTable.Throttle " +
		"WindowTable.Regroup GroupedWindowTable.CountDistinct WindowTable.Final"
	c := example(operators, "0/a@1 0/b@2", func(choices []choice) {
		for hash("untapped", choices[6].salt)%2 != 0 {
			choices[6].salt++
		}
	})
	count, final := c.nodes[6], c.nodes[7]
	if count.isTapped {
		t.Fatalf("%v has a topic", count)
	}
	ref := &reference{excepted: map[string]bool{final.output(): true}}
	if got := c.newJudge(Observed{}).likeness(final, ref); got != unlike {
		t.Errorf("the likeness is %d, want unlike", got)
	}
}

// A merge of a stream with its own repartition topic makes that topic close a cycle.
func TestOrderIsOpenOnlyWhereRecordsOfACycleMeetOthers(t *testing.T) {
	const operators = "Builder.Stream Stream.Repartition Builder.Stream Stream.Merge Stream.SelectKey Stream.Repartition"
	for mergedSource, want := range map[int]likeness{0: sameResults, 2: sameSequence} {
		c := example(operators, "0/a@1 0/b@2", func(choices []choice) {
			choices[3].from, choices[4].from = []int{1, mergedSource}, []int{1}
		})
		for i, want := range map[int]likeness{1: sameSequence, 3: want, 5: want} {
			if got := c.newJudge(Observed{}).likeness(c.nodes[i], c.referenceFor(0)); got != want {
				t.Errorf("with %v, the likeness of %v is %d, want %d", c.nodes[3], c.nodes[i], got, want)
			}
		}
	}
}

func TestAddedFinalWindowsMayTakeTheEndPastAnExpiry(t *testing.T) {
	c, o := orderedExample(t, "Builder.Table/TTL", "0/a@0")
	expiry := epoch + 2*c.nodes[0].ttl
	o.Outputs = append(o.Outputs, Record{Topic: "out-n00", Key: []byte("a"), Time: expiry})
	finals := []Extra{{Kind: FinalCounts}}
	for name, test := range map[string]struct {
		extras  []Extra
		endedAt int64
		isRight bool
	}{
		"final windows":      {finals, expiry, true},
		"after the end":      {finals, expiry - 1, false},
		"no further windows": {[]Extra{{Kind: CountWindows}}, expiry, false},
	} {
		o.Extras, o.EndedAt = test.extras, test.endedAt
		if err := c.Check(o); (err == nil) != test.isRight {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestExpiryAheadOfAStreamMakesNoWindowOfAnotherTaskDue(t *testing.T) {
	checkOnlyEventsMakeWindowsDue(t, "Stream.GroupByKey Grouped.CountDistinct/TTL Table.Changes", "0/a@1 0/d@2 0/a@5 ",
		"out-n10")
}

func TestTimerAheadOfAStreamMakesNoWindowOfAnotherTaskDue(t *testing.T) {
	checkOnlyEventsMakeWindowsDue(t, "Stream.Process/timers", "0/a@1 0/d@2 0/a@15 ", "out-n08")
}

// checkOnlyEventsMakeWindowsDue puts some operators between a join and final windows. It removes
// the windows of key d from the outputs. The oracle must miss them after an event, and not after a
// row.
func checkOnlyEventsMakeWindowsDue(t *testing.T, between, events, finals string) {
	operators := "Builder.Stream Builder.Table Stream.LeftJoinTable " + between +
		" Stream.Repartition Stream.GroupByKey Grouped.Windowed Windowed.Reduce WindowTable.Final"
	for _, row := range []struct {
		name, last string
		isDue      bool
	}{
		{"a row", "1/a@30", false},
		{"an event", "0/a@30", true},
	} {
		c := inTwoPartitions(example(operators, events+row.last))
		for i := range c.Bursts[0].Records { // with distinct members, the first expiry is an update
			c.Bursts[0].Records[i].Value = bytesOf(valueOf(1<<i, 1))
		}
		c.IsStrict = true
		o, err := atRandomSpeeds(c, 0, Hooks{})
		if err != nil {
			t.Fatalf("%s: %v", row.name, err)
		}
		if sent := c.referenceFor(0).results[finals]; len(sent) < 2 || sent[1].burst < 0 {
			t.Fatalf("%s: the reference has not closed the windows of both keys: %v", row.name, sent)
		}
		o.Outputs = slices.DeleteFunc(o.Outputs, func(r Record) bool { return r.Topic == finals && r.Key[0] == 'd' })
		if err := c.newJudge(o).judgeOrder(); (err != nil) != row.isDue {
			t.Errorf("%s: the verdict is %v", row.name, err)
		}
	}
}
