//go:build scenarios

package catalog

import (
	"math/rand/v2"
	"testing"

	"github.com/kolkstreams/kolk/processor"
)

// DrawExtra passes over a kind that Build rejects, so no history would fail for that.
func TestEachBackfilledKindCanBeDrawn(t *testing.T) {
	c := example("Builder.Stream Stream.ToTable", "0/a@1")
	for _, kind := range backfilledKinds {
		if x := c.DrawExtra(rand.New(rand.NewPCG(1, 2)), nil, kind); x.Kind != kind {
			t.Errorf("%s is never drawn", kind)
		}
	}
}

func TestBackfilledFinalsMustBeCompleteAndComeOnce(t *testing.T) {
	input := []rec{{name: name{key: "a"}, time: extraWindow}, {name: name{key: "a"}, time: extraWindow + 1}}
	final := func(key string, count int64) Record {
		return Record{Key: append([]byte(key), bytesOf(extraWindow)...), Value: bytesOf(count)}
	}
	for _, c := range []struct {
		name    string
		results []Record
		closed  int64
		isRight bool
	}{
		{"open", nil, 2*extraWindow - 1, true},
		{"missing", nil, 2 * extraWindow, false},
		{"short", []Record{final("a", 1)}, 0, false},
		{"corrected", []Record{final("a", 1), final("a", 2)}, 0, true},
		{"repeated", []Record{final("a", 2), final("a", 2)}, 0, false},
		{"surplus", []Record{final("a", 2), final("b", 1)}, 0, false},
	} {
		err := Extra{Kind: FinalCounts}.checkRows(c.results, input, c.closed)
		if (err == nil) != c.isRight {
			t.Errorf("%s: the verdict is %v", c.name, err)
		}
	}
}

func TestWindowsOfAnExtraMayDropOnlyTheOldRecordsOfAnIdlePartition(t *testing.T) {
	const early, late = epoch + 7000, epoch + 88_000
	input := func(partition int32, key string, at int64) Record {
		return Record{Topic: "in-n00", Partition: partition, Key: []byte(key), Value: bytesOf(1), Time: at}
	}
	first, ahead, behind := input(0, "a", epoch), input(1, "b", late), input(0, "a", early)
	idle := []Burst{{Records: []Record{first, ahead}}, {Records: []Record{behind}}}
	for _, row := range []struct {
		name    string
		kind    ExtraKind
		bursts  []Burst
		dropped int64
		isRight bool
	}{
		{"idle", CountWindows, idle, early, true},
		{"idle, ranked", RankWindows, idle, early, true},
		{"another record", CountWindows, idle, epoch, false},
		{"in its own task", FinalCounts, idle, early, false},
		{"backlog", CountWindows, []Burst{{Records: []Record{first, ahead, behind}}}, early, false},
	} {
		c := &Case{partitions: 2, Bursts: row.bursts}
		c.link(example("Builder.Stream", "0/a@1").draft().choices)
		c.derive()
		x := Extra{Kind: row.kind, Name: "extra0", At: "n00"}
		o := Observed{Extras: []Extra{x}, Drops: []Drop{{x.Name, processor.Late, row.dropped}}}
		if err := c.newJudge(o).judgeLosses(); (err == nil) != row.isRight {
			t.Errorf("%s: the verdict is %v", row.name, err)
		}
	}
}

func TestFinalsOfAnExtraWaitForTheRecordsOfTheirOwnTask(t *testing.T) {
	const early, late = epoch + 1000, epoch + 60_000
	for _, row := range []struct {
		name             string
		passed           []int64 // the times of the records that the filter has let through
		isOrdered, isDue bool
	}{
		{"no later record", []int64{early}, false, false},
		{"a later record", []int64{early, late}, false, true},
		{"NewStrict", []int64{early}, true, true},
	} {
		c := example("Builder.Stream Stream.Filter Builder.Stream Stream.LeftJoin", "0/a@1 0/a@60 0/a@1000 2/a@1000")
		c.IsStrict = row.isOrdered
		x := Extra{Kind: FinalCounts, Name: "extra0", At: "n01"}
		var o Observed
		for _, at := range row.passed {
			o.Outputs = append(o.Outputs, Record{Topic: x.Tapped(), Key: []byte("a"), Value: bytesOf(1), Time: at})
		}
		if err := c.CheckBackfilled(x, nil, o); (err != nil) != row.isDue {
			t.Errorf("%s: the verdict is %v", row.name, err)
		}
	}
}
