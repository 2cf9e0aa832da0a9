//go:build scenarios

package catalog

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/processor"
)

// keeping returns a case with a look-up and windows, and what the driver makes of its bad records.
func keeping(t *testing.T) (c *Case, outputs []Record, kept []Kept) {
	t.Helper()
	for seed := uint64(0); c == nil || !c.nodes[0].uses(nullKeys) || !c.nodes[0].uses(stragglers); seed++ {
		d := &drawing{Rand: rand.New(rand.NewPCG(seed, 0)), partitions: 2, isStrict: true, maxDelay: time.Second}
		events := d.chain(-1, "Builder.Stream")
		d.chain(events, "Stream.GroupByKey", "Grouped.Windowed", "Windowed.Count")
		d.addLookUp(events)
		d.choices[len(d.choices)-1].entry = entryNamed("Stream.JoinTable")
		d.makeStrict("")
		d.allowBadRecords()
		c = d.strictCase(false)
	}
	outputs, kept, err := runAtArrival(c)
	if err == nil {
		err = c.CheckExact(outputs, kept, nil, 0, nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	return c, outputs, kept
}

func (k Kept) withHeader(name, value string) Kept {
	k.Headers = maps.Clone(k.Headers)
	k.Headers[name] = value
	return k
}

func TestAccountsFindEachWrongKeptRecord(t *testing.T) {
	c, outputs, kept := keeping(t)
	for _, reason := range []processor.Reason{processor.NoRow, processor.NullKey, processor.Late} {
		i := slices.IndexFunc(kept, func(k Kept) bool { return k.reason() == reason })
		if i < 0 {
			t.Fatalf("no record is kept as %s", reason)
		}
		k := kept[i]
		fromInput := k.withHeader("__streams.errors.topic", c.nodes[0].input())
		fromInput.Value = bytesOf(0)
		for name, instead := range map[string][]Kept{
			"is lost":                     {},
			"is kept twice":               {k, k},
			"is kept under a new offset":  {k, k.withHeader("__streams.errors.offset", "1000")},
			"has another reason":          {k.withHeader("kolk.reason", string(processor.NoTime))},
			"has another time":            {k.withHeader("kolk.time", "1")},
			"names no node":               {k.withHeader("kolk.node", "other")},
			"has bytes that no input has": {fromInput},
		} {
			if c.CheckExact(outputs, slices.Concat(kept[:i], instead, kept[i+1:]), nil, 0, nil) == nil {
				t.Errorf("a record that is dropped as %s %s, and that passes", reason, name)
			}
		}
	}
}

func TestAccountsFindAStrayThatIsLostOrRepeated(t *testing.T) {
	c, outputs, kept := keeping(t)
	for _, hasKey := range []bool{false, true} {
		i := slices.IndexFunc(outputs, func(r Record) bool { return c.isStray(r) && (r.Key != nil) == hasKey })
		if c.CheckExact(slices.Delete(slices.Clone(outputs), i, i+1), kept, nil, 0, nil) == nil {
			t.Errorf("%s may lack %v", outputs[i].Topic, decode(outputs[i]))
		}
		if c.CheckExact(append(slices.Clone(outputs), outputs[i]), kept, nil, 0, nil) == nil {
			t.Errorf("%s may have %v twice", outputs[i].Topic, decode(outputs[i]))
		}
	}
}

func TestStragglerIsInAResultOrKeptButNotBoth(t *testing.T) {
	c := example("Builder.Stream Stream.GroupByKey Grouped.Windowed Windowed.Count", "0/a@1")
	late := []processor.Reason{processor.Late}
	for _, x := range []struct {
		account
		passes bool
	}{
		{account{got: 1, sent: 1}, true},
		{account{got: 1, sent: 3}, true}, // it may have several windows
		{account{got: 1, kept: late}, true},
		{account{got: 1}, false},
		{account{got: 1, sent: 1, kept: late}, false},
		{account{sent: 1}, false},
	} {
		err := c.newJudge(Observed{}).judgeAccount(c.nodes[3], item{stragglers, 1}, &x.account)
		if (err == nil) != x.passes {
			t.Errorf("%+v: the verdict is %v", x.account, err)
		}
	}
}

func TestAlertsOfBadRecordsAreFalseWithoutThem(t *testing.T) {
	c, o := orderedExample(t, summed, addends)
	c.isWatched = true
	for _, about := range []string{"estimated times", "reason null_key", "reason late"} {
		if c.CheckExact(o.Outputs, nil, []Alert{{"operator n02, " + about, "from in-n00"}}, 0, nil) == nil {
			t.Errorf("an alert with %s passes", about)
		}
	}
}

func TestKeptRecordStandsOnlyForItsCopiesWithEarlierOrLaterTimes(t *testing.T) {
	c := example("Builder.Stream Stream.MapRecordValues Stream.Merge Builder.Table Stream.JoinTable", "0/a@1")
	earlier, join := c.nodes[1], c.nodes[4]
	earlier.is |= shifts
	keptAs := func(r processor.Reason) Kept {
		return Kept{Headers: map[string]string{"kolk.reason": string(r), "kolk.time": strconv.FormatInt(epoch, 10)}}
	}
	for _, x := range []struct {
		reason processor.Reason
		apart  int64
		want   bool
	}{
		{processor.NoRow, earlier.span, true},
		{processor.NoRow, -earlier.span, true},
		{processor.NoRow, earlier.span - 1, false},
		{processor.NoRow, 0, false}, // its own account counts it
		{processor.NullKey, earlier.span, false},
	} {
		if got := join.mayBeCopyOf(keptAs(x.reason), item{"", epoch + x.apart}); got != x.want {
			t.Errorf("%+v: got %v", x, got)
		}
	}
	c.nodes[2].parents = []*node{earlier, earlier}
	if join.mayBeCopyOf(keptAs(processor.NoRow), item{"", epoch + earlier.span}) {
		t.Error("copies that part after their time was set back count as having other times")
	}
}
