//go:build scenarios

package onelog

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

// With ordering, the results of a key must not depend on which other keys its task has.

var (
	loneEvents  = topology.NewTopic("events", serde.String(), serde.String())
	loneRows    = topology.NewTopic("rows", serde.String(), serde.String())
	loneResults = topology.NewTopic("results", serde.String(), serde.String())
)

func loneRow(_, row string) string { return row }

func loneTopology(t *testing.T, declare func(*topology.Builder)) *topology.Topology {
	t.Helper()
	b := topology.NewStrict(0)
	declare(b)
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	return top
}

func TestDeleteOfAnExpiredRowHasTheSameTimeAfterAnyGap(t *testing.T) {
	others := topology.NewTopic("others", serde.String(), serde.String())
	top := loneTopology(t, func(b *topology.Builder) {
		rows := b.Table("rows", loneRows, store.TTL(8*time.Second))
		rows.To(loneResults)
		// The task gets inputs that do not lead the clock of the rows.
		rows.Stream().Merge(b.Stream(loneEvents)).Merge(b.Stream(others).Repartition("moved")).
			To(topology.NewTopic("all", serde.String(), serde.String()))
	})
	for _, gap := range []time.Duration{12 * time.Second, time.Hour} {
		d := topologytest.New(t, top, topologytest.RandomSpeeds(1))
		d.Input(loneRows).SendAt(d.At(0), "ann", "old")
		d.Input(loneEvents).SendAt(d.At(gap-time.Second), "bob", "other")
		d.Input(loneRows).SendAt(d.At(gap), "bob", "new")
		d.CatchUp()
		if got := d.Output(loneResults).Take(); len(got) != 3 || !got[1].Time.Equal(d.At(9*time.Second)) {
			t.Errorf("with a gap of %v: got %v, want a delete after 9 s", gap, got)
		}
	}
}

// The place of a tombstone under TimedBy is no watermark, but it moves the clock of a TTL.
func TestDeleteOfAnExpiredRowHasTheSameTimeBeforeATombstone(t *testing.T) {
	timed := loneRows.TimedBy(func(_, row string) time.Time {
		at, _ := time.Parse(time.RFC3339, row)
		return at
	})
	top := loneTopology(t, func(b *topology.Builder) {
		b.Stream(loneEvents).JoinTable(b.Table("rows", timed, store.FiniteKeys(9)), loneRow).
			ToTable("latest", store.TTL(8*time.Second)).To(loneResults)
	})
	for _, hasOtherKey := range []bool{false, true} {
		d := topologytest.New(t, top)
		d.Input(loneRows).SendAt(d.At(0), "ann", d.At(0).Format(time.RFC3339))
		d.Input(loneEvents).SendAt(d.At(time.Second), "ann", "order")
		if hasOtherKey {
			d.Input(loneEvents).SendAt(d.At(11*time.Second), "bob", "order")
		}
		d.Input(loneRows).SendNullAt(d.At(12*time.Second), "cy")
		if got := d.Output(loneResults).Take(); len(got) != 2 || !got[1].Time.Equal(d.At(10*time.Second)) {
			t.Errorf("with another key %t: got %v, want a delete after 10 s", hasOtherKey, got)
		}
	}
}

func TestRowAfterTheWaitIsNotJoinedInAQuietPartition(t *testing.T) {
	d := topologytest.New(t, loneTopology(t, func(b *topology.Builder) {
		joined := b.Stream(loneEvents).
			JoinTableWithin("waiting", b.Table("rows", loneRows, store.FiniteKeys(9)), time.Second, loneRow)
		joined.To(loneResults)
		joined.InOrder("sorted", time.Second).To(topology.NewTopic("all", serde.String(), serde.String()))
	}))
	d.Input(loneEvents).SendAt(d.At(0), "ann", "order")
	d.Input(loneRows).SendAt(d.At(30*time.Second), "ann", "too late")
	d.Output(loneResults).None()
}

func TestWaitingRecordIsJoinedBeforeALaterRowEndsTheHistory(t *testing.T) {
	d := topologytest.New(t, loneTopology(t, func(b *topology.Builder) {
		rows := b.VersionedTable("rows", loneRows, store.FiniteKeys(9), 10*time.Second)
		b.Stream(loneEvents).JoinAsOf(rows, loneRow, topology.WaitFor("waiting", time.Second)).To(loneResults)
	}))
	d.Input(loneRows).SendAt(d.At(0), "ann", "first")
	d.Input(loneEvents).SendAt(d.At(time.Second), "ann", "order")
	d.Input(loneRows).SendAt(d.At(50*time.Second), "ann", "second")
	d.End()
	d.Output(loneResults).Next("ann", "first")
}

func TestCatchUpReadsGlobalTablesFirst(t *testing.T) {
	d := topologytest.New(t, loneTopology(t, func(b *topology.Builder) {
		byKey := func(key, _ string) (string, bool) { return key, true }
		b.Stream(loneEvents).JoinGlobal(b.GlobalTable("rows", loneRows, store.FiniteKeys(9)), byKey, loneRow).To(loneResults)
	}), topologytest.RandomSpeeds(1))
	d.Input(loneRows).Send("ann", "row")
	d.Input(loneEvents).Send("ann", "order")
	d.CatchUp()
	d.Output(loneResults).Next("ann", "row")
}

func TestTombstoneThatWaitsInATopicStopsNoClock(t *testing.T) {
	start := time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)
	timed := loneRows.TimedBy(func(_, after string) time.Time {
		d, _ := time.ParseDuration(after)
		return start.Add(d)
	}).Repartitioned(topology.Partitions(1))
	top := loneTopology(t, func(b *topology.Builder) { b.Table("rows", timed, store.TTL(8*time.Second)).To(loneResults) })
	for seed := range uint64(10) {
		d := topologytest.New(t, top, topologytest.Partitions(2), topologytest.RandomSpeeds(seed))
		in, out := d.Input(timed), d.Output(loneResults)
		in.Send("ann", "0s")
		in.Send("ann", "30s")
		in.SendNull("ann")
		d.CatchUp()
		out.Next("ann", "0s")
		out.NextDeleted("ann")
		out.Next("ann", "30s")
	}
}

func TestStreamThatIsAheadStillAsksForItsRows(t *testing.T) {
	b := topology.NewUnordered()
	rows := b.Table("rows", loneRows.Repartitioned(topology.Partitions(1)), store.FiniteKeys(9))
	joined := b.Stream(loneEvents).JoinTable(rows, loneRow)
	joined.To(loneResults)
	joined.Repartition("moved").GroupByKey().Count("counts", store.TTL(time.Minute))
	top, err := b.Build()
	for seed := range uint64(20) {
		d := topologytest.Must(top, err, topologytest.RandomSpeeds(seed))
		d.Input(loneRows).Send("ann", "row")
		d.Input(loneEvents).Send("ann", "order")
		d.CatchUp()
		if got := d.Output(loneResults).Take(); len(got) != 1 {
			t.Errorf("seed %d: got %v", seed, got)
		}
	}
}

// The copy has no TTL, so it keeps the row until the delete comes. No other row moves the clock.
func TestStoredCopyOfAnExpiredRowIsDeletedBeforeALaterRecord(t *testing.T) {
	top := loneTopology(t, func(b *topology.Builder) {
		copied := b.Table("rows", loneRows.Repartitioned(), store.TTL(8*time.Second)).
			MapValues(func(row string) string { return row })
		copied.Stored("copy")
		b.Stream(loneEvents).JoinTable(copied, loneRow).To(loneResults)
	})
	d := topologytest.New(t, top, topologytest.Partitions(2), topologytest.RandomSpeeds(1))
	d.Input(loneRows).SendAt(d.At(0), "ann", "row")
	d.Input(loneEvents).SendAt(d.At(time.Second), "ann", "in time")
	d.Input(loneEvents).SendAt(d.At(20*time.Second), "ann", "too late")
	d.CatchUp()
	results := d.Output(loneResults)
	results.Next("ann", "row")
	results.None()
}
