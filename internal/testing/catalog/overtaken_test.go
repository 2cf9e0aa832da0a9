//go:build scenarios

package catalog

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk/processor"
)

func TestDrainExcusesOnlyTheRecordsThatWereOnTheirWay(t *testing.T) {
	const counted = "Builder.Stream Stream.GroupByKey Grouped.Windowed Windowed.Count "
	c := example(counted+counted, "0/a@0 4/a@0 0/a@1 0/a@2 4/a@3 0/a@4 0/a@6 4/a@6")
	records, last := c.Bursts[0].Records, int64(0)
	c.Bursts, c.IsStrict, c.isLive, c.hasArrivals, c.MaxIdle = nil, true, true, true, time.Second
	for _, r := range records { // each reaches Kafka at its time
		at := r.Time - epoch
		r.Time = liveEpoch + at
		c.Bursts, last = append(c.Bursts, Burst{Pause: ms(at - last), Records: []Record{r}}), at
	}
	c.derive()
	second := func(s float64) time.Time { return LiveStart.Add(time.Duration(s * float64(time.Second))) }
	short, open := Drain{second(3.5), second(3.6)}, Drain{From: second(3.5)}
	for _, row := range []struct {
		name      string
		drain     Drain
		node      string
		at        float64
		isAllowed bool
	}{
		{"before the command", short, "n03", 2, false},
		{"as it begins", Drain{second(2), second(2.1)}, "n03", 2, true},
		{"within MaxIdle of its end", short, "n03", 4, true},
		{"later", short, "n03", 6, false},
		{"after a command without an end", open, "n03", 6, true},
		{"of a source with none on its way", short, "n07", 4, false},
	} {
		o := Observed{WasPausedAtEnd: true, Drains: []Drain{row.drain}}
		o.Drops = []Drop{{row.node, processor.Late, second(row.at).UnixMilli()}}
		if err := c.newJudge(o).judgeLosses(); (err == nil) != row.isAllowed {
			t.Errorf("a late record %s: the verdict is %v", row.name, err)
		}
	}
	j := c.newJudge(Observed{WasPausedAtEnd: true, Drains: []Drain{short}})
	if !j.excepts(c.nodes[3]) || j.excepts(c.nodes[7]) {
		t.Error("want an exception only downstream of the source with a record on its way")
	}
}
