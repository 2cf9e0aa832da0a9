package network

import (
	"encoding/binary"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/integration/bench"
)

// expectOnlyRightPasses applies a check to an output, and to damaged copies of it.
func expectOnlyRightPasses(t *testing.T, right []kgo.Record, passes func([]kgo.Record) bool) {
	if !passes(right) {
		t.Error("the right output fails")
	}
	first, rest := right[0], right[1:]
	for name, output := range map[string][]kgo.Record{
		"no first record": rest,
		"no last record":  right[:len(right)-1],
		"a duplicate":     append([]kgo.Record{first}, right...),
		"a wrong value":   append([]kgo.Record{{Key: first.Key, Value: make([]byte, len(first.Value))}}, rest...),
		"a tombstone":     append([]kgo.Record{{Key: first.Key}}, rest...),
		"a wrong key":     append([]kgo.Record{{Key: []byte("x"), Value: first.Value}}, rest...),
	} {
		if passes(output) {
			t.Errorf("an output with %s passes", name)
		}
	}
}

func TestCountsAreChecked(t *testing.T) {
	in, counts := newInput(Count), map[int32]uint64{}
	var right []kgo.Record
	for _, o := range in.cycles[0][:2000] {
		counts[o.key]++
		value := binary.BigEndian.AppendUint64(nil, counts[o.key])
		right = append(right, kgo.Record{Key: []byte(in.keys[o.key]), Value: value})
	}
	expectOnlyRightPasses(t, right, func(output []kgo.Record) bool {
		check := &countCheck{in: in}
		for _, r := range output {
			check.take(&r)
		}
		return check.verdict(offsets{2000}) == nil
	})
}

func TestWindowsAreChecked(t *testing.T) {
	in, put := newInput(Windows), binary.BigEndian.AppendUint64
	var right []kgo.Record
	for window := range 2 {
		var orders, amounts [regionCount]uint64
		for _, cycle := range in.cycles {
			for _, o := range cycle[window*1000:][:1000] {
				orders[o.region]++
				amounts[o.region] += uint64(o.amount)
			}
		}
		start := uint64(in.begins.Add(time.Duration(window) * time.Second).UnixMilli())
		for i := range int32(regionCount) {
			value := put(put(nil, orders[i]), amounts[i])
			right = append(right, kgo.Record{Key: put([]byte(regionName(i)), start), Value: value})
		}
	}
	expectOnlyRightPasses(t, right, func(output []kgo.Record) bool {
		check := newWindowCheck(in)
		for _, r := range output {
			check.take(&r)
		}
		return check.wrong == 0 && check.outstanding(3000) == 0
	})
}

func TestLateOrdersExplainOnlySmallerWindows(t *testing.T) {
	in, put := newInput(Windows), binary.BigEndian.AppendUint64
	empty := newWindowCheck(in)
	for name, c := range map[string]struct {
		region         string
		startMs        int64
		orders, amount uint64
		invalid        int64
	}{
		"too few orders":    {regionName(0), 0, 1, 1, 0},
		"too many orders":   {regionName(0), 0, 4001, 1, 1},
		"too large a sum":   {regionName(0), 0, 1, 1e9, 1},
		"an unknown region": {"x", 0, 1, 1, 1},
		"a shifted window":  {regionName(0), 500, 1, 1, 1},
		"an earlier window": {regionName(0), -1000, 1, 1, 1},
	} {
		check := *empty
		key := put([]byte(c.region), uint64(in.begins.UnixMilli()+c.startMs))
		check.take(&kgo.Record{Key: key, Value: put(put(nil, c.orders), c.amount)})
		if check.wrong != 1 || check.invalid != c.invalid {
			t.Errorf("%s: %d wrong and %d invalid, want 1 and %d", name, check.wrong, check.invalid, c.invalid)
		}
	}
}

func TestOptions(t *testing.T) {
	good := Options{Links: []string{"0", "2+10"}, Cases: []string{Live, "count@40", "live@0"}, Products: Products,
		Runs: 1, Length: time.Second}
	trials, err := good.trials()
	var got []string
	for _, trial := range trials {
		got = append(got, trial.name+"@"+trial.linkName)
	}
	if want := []string{"live@0", "live@2+10", "count@40"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
	for want, spoil := range map[string]func(*Options){
		`link "far"`:         func(o *Options) { o.Links = []string{"far"} },
		`case "sum"`:         func(o *Options) { o.Cases = []string{"sum"} },
		`product "raw"`:      func(o *Options) { o.Products = []string{"raw"} },
		"nothing to measure": func(o *Options) { o.Products = nil },
		"runs of 0s":         func(o *Options) { o.Length = 0 },
	} {
		o := good
		spoil(&o)
		if _, err := o.trials(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

func TestProductsRunOnlyTheirCases(t *testing.T) {
	for product, want := range map[string][]string{
		bench.Kolk:             Cases,
		bench.Base:             {Count, Windows, Call0, Call3, Live, Hop, HopWindow, Join, Start2, Start16},
		bench.Streams:          Cases,
		bench.KolkUnordered:    {Count, Windows, Live, Hop, HopWindow, Join},
		Kolk30ms:               {Live, HopWindow},
		Streams1s:              {Count, Windows},
		Streams10ms:            {Call0, Call3, Live, Hop, HopWindow, Join},
		bench.StreamsVersioned: {TimedJoin},
	} {
		got := slices.DeleteFunc(slices.Clone(Cases), func(name string) bool { return !takesPart(product, name) })
		if !slices.Equal(got, want) {
			t.Errorf("%s runs %v, want %v", product, got, want)
		}
	}
}

func TestRatesLeaveOutEarlierRequests(t *testing.T) {
	before := requestCounts{kmsg.Fetch: 10, kmsg.JoinGroup: 2}
	after := requestCounts{kmsg.Fetch: 50, kmsg.JoinGroup: 2, kmsg.EndTxn: 5}
	rates := after.ratesSince(before, 2*time.Second)
	if got, want := rates.String(), "Fetch 20.0, EndTxn 2.5"; got != want || rates.total() != 22.5 {
		t.Errorf("got %q and a total of %v, want %q and 22.5", got, rates.total(), want)
	}
}

func TestReportHasMediansRangesAndRatios(t *testing.T) {
	var report Report
	for _, seconds := range []float64{4, 1, 2} {
		report.add(trial{name: Start2, linkName: "40"}, bench.Kolk, []reading{{StartTime, seconds}})
		report.add(trial{name: Start16, linkName: "40"}, bench.Kolk, []reading{{StartTime, 8}})
		report.add(trial{name: Start2, linkName: "40"}, bench.Streams, []reading{{StartTime, 10}})
	}
	const want = `link case measure product median (range) kolk / product
		40 start-2 start s kolk 2.00 (1.00 to 4.00)
		40 start-2 start s streams 10.00 0.20 (0.10 to 0.40)
		40 start-16 start s kolk 8.00
		40 start-16 ratio to start-2 kolk 4.00 (2.00 to 8.00)`
	var got strings.Builder
	err := report.Print(&got)
	if err != nil || !slices.Equal(strings.Fields(got.String()), strings.Fields(want)) {
		t.Errorf("got %v and\n%s\nwant\n%s", err, &got, want)
	}
}
