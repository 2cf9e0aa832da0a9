package topology_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

const anHour = int64(time.Hour / time.Millisecond)

// countRows counts the rows of each group.
func countRows(rows, counts store.Bound) *topology.Builder {
	b := topology.NewUnordered()
	rankWatch(groupedRows(b, rows).Count("n", counts), "counts")
	return b
}

func (r *rankRun) wantRow(seen map[string]*rankSeen, name, key, want string) {
	r.t.Helper()
	r.Commit()
	r.same(name+" of "+key, r.read(seen, name).rows[key], want)
}

func TestCountIgnoresTheDeletesOfRowsThatItHasForgotten(t *testing.T) {
	r, seen := newRankRun(t, nil, countRows(store.FiniteKeys(10), store.TTL(time.Hour))), map[string]*rankSeen{}
	for _, e := range []rankEvent{{"1", 0, 0}, {"2", 0, 0}, {"3", 0, 0}, {"x", 1, 3 * anHour}, {"4", 0, 3 * anHour}} {
		r.send(e)
	}
	r.Crash()
	for _, key := range []string{"1", "2", "3"} {
		r.deleteRow(key, 3*anHour)
	}
	r.wantRow(seen, "counts", "g0", "1")
	r.deleteRow("4", 3*anHour)
	r.wantRow(seen, "counts", "g0", "0")
}

// The table deletes the first row only after the second one has come.
func TestMinKeepsALivingRowWhenAnExpiredOneLeaves(t *testing.T) {
	for _, second := range []int64{8*anHour + 60_000, 100 * anHour} {
		b, ttl := topology.NewUnordered(), store.TTL(8*time.Hour)
		groups := b.Table("offers", rankIn, ttl).GroupBy(func(_ string, cents int64) (string, int64) { return "tea", cents })
		rankWatch(groups.Min("lowest", ttl, rankSame), "lowest")
		rankWatch(groups.Count("n", ttl), "counts")
		r, seen := newRankRun(t, nil, b), map[string]*rankSeen{}
		for _, e := range []rankEvent{{"first", 5, 0}, {"second", 5, second}, {"third", 9, second + anHour}} {
			r.send(e)
		}
		r.wantRow(seen, "lowest", "tea", "5")
		r.wantRow(seen, "counts", "tea", "2")
	}
}

func TestAggregatesLiveAsLongAsTheirRows(t *testing.T) {
	b, short := topology.NewUnordered(), store.TTL(time.Hour)
	groups := b.Table("rows", rankIn, store.TTL(8*time.Hour)).MapValues(rankSame).
		GroupBy(func(_ string, v int64) (string, int64) { return rowGroup(v), v })
	rankWatch(groups.Count("n", short), "counts")
	rankWatch(groups.Max("max", short.Expect(10), rankSame), "max")
	rankWatch(groups.CountDistinct("distinct", short, rankSame), "distinct")
	rankWatch(topology.TableTop(groups, "top", short, 2, rankSame).Lists(), "top")
	r, seen := newRankRun(t, nil, b), map[string]*rankSeen{}
	for _, e := range []rankEvent{{"a", 4, 0}, {"x", 1, 5 * anHour}, {"b", 2, 6 * anHour}} {
		r.send(e)
	}
	for name, want := range map[string]string{"counts": "2", "max": "4", "distinct": "2", "top": "[4 2]"} {
		r.wantRow(seen, name, "g0", want)
	}
}

func TestMarksOfAnExpiredHotKeyAreDeletedInPieces(t *testing.T) {
	r, seen := newRankRun(t, nil, countRows(store.FiniteKeys(5000), store.TTL(time.Hour))), map[string]*rankSeen{}
	for i := range 3000 {
		r.send(rankEvent{fmt.Sprint(i), 0, 0})
	}
	r.send(rankEvent{"x", 1, 3 * anHour})
	r.Restart()
	if left := loggedRows(r.Driver, "n-tracked-rows"); left < 900 || left > 2100 {
		t.Errorf("%d rows are left after the first record", left)
	}
	for i := range 3 {
		r.send(rankEvent{fmt.Sprint(i), 0, 3 * anHour})
	}
	for i := 2; i < 3000; i++ {
		r.deleteRow(fmt.Sprint(i), 3*anHour)
	}
	r.wantRow(seen, "counts", "g0", "2")
	r.same("rows for two keys and three marks", loggedRows(r.Driver, "n-tracked-rows"), 5)
}

// Without a TTL the topology has no store of rows and writes no header, like an earlier release.
func TestAggregatesGoOnAfterAVersionThatDoesNotTrackRows(t *testing.T) {
	few := store.FiniteKeys(10)
	r, seen := newRankRun(t, nil, countRows(few, few)), map[string]*rankSeen{}
	deploy := func(bound store.Bound) {
		top, err := countRows(few, bound).Build()
		r.same("Build", err, nil)
		r.same("Upgrade", r.Upgrade(top), nil)
	}
	r.send(rankEvent{"before", 0, 1})
	deploy(store.TTL(time.Hour))
	r.send(rankEvent{"a", 0, 2})
	r.send(rankEvent{"b", 1, 3})
	r.deleteRow("before", 4)
	r.wantRow(seen, "counts", "g0", "1")
	deploy(few)
	r.send(rankEvent{"between", 1, 5})
	deploy(store.TTL(time.Hour))
	r.deleteRow("between", 6)
	r.wantRow(seen, "counts", "g1", "1")
	r.send(rankEvent{"c", 1, 3 * anHour})
	r.Restart()
	r.deleteRow("b", 3*anHour)
	r.wantRow(seen, "counts", "g1", "1")
	r.same("rows for a key and a mark", loggedRows(r.Driver, "n-tracked-rows"), 2)
}

func TestOnlyTheTopicOfAnAggregateWithATTLNamesRows(t *testing.T) {
	b, few := topology.NewUnordered(), store.FiniteKeys(10)
	own := groupedRows(b, few)
	shared := own.Count("plain", few).
		GroupBy(func(k string, n int64) (string, int64) { return k, n }, topology.Shared("both"))
	rankWatch(shared.Count("first", few), "out")
	rankWatch(shared.Max("second", store.TTL(time.Hour), rankSame), "out")
	rankWatch(own.Count("third", store.TTL(time.Hour)), "out")
	r := newRankRun(t, nil, b)
	r.send(rankEvent{"a", 0, 0})
	r.Commit()
	for topic, want := range map[string]string{
		"plain": "[false]", "both": "[true]", "third": "[true]", "out": "[false false false]",
	} {
		if topic != "out" {
			topic = topologytest.Application + "-" + topic + "-repartition"
		}
		var headers []bool
		for _, record := range r.Records(topic) {
			_, has := record.Headers.Get("kolk.row")
			headers = append(headers, has)
		}
		r.same("headers in "+topic, headers, want)
	}
}

func TestDistinctCountIsRightAfterATTLIsAdded(t *testing.T) {
	few := store.FiniteKeys(10)
	with := func(bound store.Bound) *topology.Builder {
		b := topology.NewUnordered()
		rankWatch(groupedRows(b, few).CountDistinct("n", bound, rankSame), "counts")
		return b
	}
	r, seen := newRankRun(t, nil, with(few)), map[string]*rankSeen{}
	r.send(rankEvent{"a", 2, 0})
	r.send(rankEvent{"b", 2, anHour})
	top, err := with(store.TTL(time.Hour)).Build()
	r.same("Build", err, nil)
	r.same("Upgrade", r.Upgrade(top), nil)
	r.send(rankEvent{"c", 4, anHour + anHour/2})
	r.wantRow(seen, "counts", "g0", "2")
}

func TestMarksOfClosedWindowsAreDeleted(t *testing.T) {
	b, day := topology.NewUnordered(), store.TTL(24*time.Hour)
	groups := b.Stream(rankIn).GroupByKey().Windowed(window.Tumbling(time.Minute).Grace(time.Minute)).Count("minutes").
		GroupBy(func(_ window.Key[string], n int64) (string, int64) { return "north", n })
	rankWatch(groups.Count("n", day), "counts")
	rankWatch(groups.Min("least", day, rankSame), "least")
	r, seen := newRankRun(t, nil, b), map[string]*rankSeen{}
	for minute := range int64(100) {
		r.send(rankEvent{"a", 0, minute * 60_000})
		r.send(rankEvent{"b", 0, minute * 60_000})
		r.send(rankEvent{"a", 0, max(minute-1, 0) * 60_000}) // updates a window that is still open
		if minute%30 == 0 {
			r.Restart()
		}
	}
	r.wantRow(seen, "counts", "north", "200")
	r.wantRow(seen, "least", "north", "1")
	for _, name := range []string{"n-tracked-rows", "least-tracked-rows"} {
		if left := loggedRows(r.Driver, name); left > 12 {
			t.Errorf("%s has %d rows", name, left)
		}
	}
}

func TestCountThatHasExpiredForgetsTheRowsOfAnOpenWindow(t *testing.T) {
	b := topology.NewUnordered()
	rankWatch(b.Stream(rankIn).GroupByKey().Windowed(window.Tumbling(24*time.Hour).Grace(24*time.Hour)).Count("days").
		GroupBy(func(k window.Key[string], n int64) (string, int64) { return k.Key[:1], n }).
		Count("n", store.TTL(time.Hour)), "counts")
	r, seen := newRankRun(t, nil, b), map[string]*rankSeen{}
	for _, e := range []rankEvent{{"a1", 0, 0}, {"x", 0, 3 * anHour}, {"a2", 0, 3 * anHour}, {"a1", 0, 3 * anHour}} {
		r.send(e)
	}
	r.wantRow(seen, "counts", "a", "2")
}

func TestNameMustLeaveRoomForTheStoreOfTrackedRows(t *testing.T) {
	build := func(length int) error {
		b := topology.NewUnordered()
		groupedRows(b, store.FiniteKeys(10)).Count(strings.Repeat("n", length), store.TTL(time.Hour))
		_, err := b.Build()
		return err
	}
	if err := build(186); err != nil {
		t.Error(err)
	}
	if err := build(188); err == nil || !strings.Contains(err.Error(), "-tracked-rows") {
		t.Errorf("got %v, want a fault of the store of tracked rows", err)
	}
}

// Stored state may lack the store of tracked rows, as a count without a TTL does.
func TestTrackedRowsAreNotInTheFingerprint(t *testing.T) {
	few := store.FiniteKeys(10)
	plain, err := countRows(few, few).Build()
	tracked, err2 := countRows(few, store.TTL(time.Hour)).Build()
	if err != nil || err2 != nil {
		t.Fatal(err, err2)
	}
	if plain.Fingerprint() != tracked.Fingerprint() {
		t.Error("the fingerprints differ")
	}
}
