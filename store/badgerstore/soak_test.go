//go:build unix

package badgerstore

import (
	"flag"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/diskfree"
	"github.com/kolkstreams/kolk/internal/state/sst"
)

var soakHours = flag.Int("hours", 0, "virtual hours of TestOldStoreCostsWhatANewOneDoes, which then also judges CPU time")

// The slots of a soak. modelSegment has slot 4.
const (
	hotSlot     = 1 // ten rows that change at each checkpoint
	queueSlot   = 2 // ever new keys, which are deleted a checkpoint later
	mixedSlot   = 3 // values of 10 bytes to 500 kB, cold rows, and mass deletes
	ballastSlot = 5
)

// soakCosts are the sums of an hour. Updates include their compactions.
type soakCosts struct {
	read, scan, update          time.Duration // of the CPU
	tables, passed, tablesAdded int           // the same as counts: see soak.hour
}

type soak struct {
	*testing.T
	s          *Store
	noise      string
	turn       int
	disk, live int64 // when the disk was closest to its bound
}

func diskBound(live int64) int64 { return 3*live + 64<<20 }

// checkpoint also writes the mixed rows to a segment, and takes ten virtual seconds.
func (k *soak) checkpoint(mixed []state.Row) {
	k.turn++
	queue := append(numbered(5*k.turn-5, 5, ""), numbered(5*k.turn, 5, k.noise[:100])...)
	batches := []state.Batch{{Slot: hotSlot, Rows: numbered(0, 10, fmt.Sprintf("%010d", k.turn))},
		{Slot: queueSlot, Rows: queue}, {Slot: mixedSlot, Rows: mixed}}
	must(k, k.s.ApplySegments(batches, []state.SegmentBatch{{Segment: modelSegment, Rows: mixed}}, nil, nil))
	k.s.Switch()
	<-time.After(10 * time.Second)
	synctest.Wait()
}

func (k *soak) checkDisk() {
	disk, _ := diskfree.Used(k.s.dir)
	live := k.s.rec.total().bytes
	if disk > diskBound(live) {
		k.Fatalf("checkpoint %d: %d bytes take %d", k.turn, live, disk)
	}
	if disk*diskBound(k.live) > k.disk*diskBound(live) {
		k.disk, k.live = disk, live
	}
}

// document returns one of 12 rows, each with its own size.
func (k *soak) document(i int) []state.Row {
	sizes := []int{10, 30, 100, 300, 1000, 3000, 10_000, 20_000, 30_000, 60_000, 120_000, 500_000}
	i %= len(sizes)
	return numbered(i, 1, k.noise[:sizes[i]])
}

// hour counts the tables that reads may look into, the rows that scans pass, and the new tables.
func (k *soak) hour() (c soakCosts) {
	g := guardOf(k.s.db)
	firstTable := g.nextTable.Load()
	for i := range 360 {
		var mixed []state.Row
		if i%15 == 0 {
			k.checkDisk()
			mixed = k.document(i / 15)
		}
		hot, cold := numbered(0, 5, ""), numbered(100+i, 5, "")
		c.update += cpuOf(func() { k.checkpoint(mixed) })
		c.read += cpuOf(func() {
			k.read(hotSlot, hot, fmt.Sprintf("%010d", k.turn))
			k.read(mixedSlot, cold, k.noise[:100])
		})
		c.scan += cpuOf(func() {
			k.scan(hotSlot, 10)
			k.scan(queueSlot, 5)
		})
		search := newSearch(append(slotPrefix(nil, mixedSlot), cold[0].Key...))
		must(k, g.eachCandidate(search, new(uint64), func(*sst.Table, sst.Need) error { c.tables++; return nil }))
		search.close()
		c.passed += rowsPassed(k.T, k.s, hotSlot, false) + rowsPassed(k.T, k.s, queueSlot, false)
	}
	c.tablesAdded = int(g.nextTable.Load() - firstTable)
	return c
}

func cpuOf(work func()) time.Duration {
	before := cpu()
	work()
	return cpu() - before
}

func (k *soak) read(slot uint16, rows []state.Row, want string) {
	for _, row := range rows {
		if got, _, err := k.s.Get(slot, row.Key, nil); err != nil || string(got) != want {
			k.Fatalf("checkpoint %d: %s of slot %d is %q: %v", k.turn, row.Key, slot, got, err)
		}
	}
}

func (k *soak) scan(slot uint16, want int) {
	n := 0
	err := k.s.Scan(slot, nil, nil, k.turn%4 == 0, func(_, _ []byte) bool { n++; return true })
	if err != nil || n != want {
		k.Fatalf("checkpoint %d: slot %d has %d rows: %v", k.turn, slot, n, err)
	}
}

// massDelete writes 100 MB and deletes them. Then a minute passes, in which an image lets them go.
func (k *soak) massDelete() {
	for _, value := range []string{k.noise[:5000], ""} {
		for i := range 5 {
			k.checkpoint(numbered(10_000+i*2000, 2000, value))
		}
	}
	for range 7 {
		k.checkpoint(nil)
	}
}

// restart replaces the store by one that is opened anew.
func (k *soak) restart(cfg Config, isClean bool) {
	closeStore(k.T, k.s, isClean)
	k.s = open(k.T, k.s.dir, cfg)
}

// "make soak" runs this for a week. Each day has a mass delete, and every other day a restart.
func TestOldStoreCostsWhatANewOneDoes(t *testing.T) {
	type size struct{ memory, ballast, hours int } // the first two in MiB
	sizes := []size{{2, 0, *soakHours}, {256, 0, min(*soakHours, 24)}}
	if *soakHours > 0 {
		sizes = append(sizes, size{16, 70, *soakHours}) // is large enough to keep an image
	}
	for _, c := range sizes {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { runSoak(t, int64(c.memory)<<20, c.ballast<<20, max(3, c.hours)) })
		})
	}
}

// runSoak begins with ballast bytes of rows that never change.
func runSoak(t *testing.T, memory int64, ballast, hours int) {
	cfg := Config{Memory: memory, Logger: quiet, segmentRows: 600, BootID: testConfig().BootID}
	k := &soak{T: t, s: open(t, t.TempDir(), cfg), noise: noise(500_000)}
	defer func() { closeStore(t, k.s, true) }()
	must(t, k.s.Apply([]state.Batch{{Slot: ballastSlot, Rows: numbered(0, ballast/1000, k.noise[:1000])}}, nil))
	k.checkpoint(numbered(100, 2000, k.noise[:100]))
	for i := range 12 {
		k.checkpoint(k.document(i))
	}
	k.restart(cfg, true) // so that the cold rows are in tables from the start
	first, last := k.hour(), soakCosts{}
	for hour := 1; hour < hours; hour++ {
		if hour%48 == 1 {
			k.restart(cfg, hour%96 != 1)
		}
		if hour%24 == 1 {
			k.massDelete()
		}
		last = k.hour()
	}
	t.Logf("disk at its worst: %.1f MB for %.1f MB of rows; the bound is %.1f MB",
		float64(k.disk)/1e6, float64(k.live)/1e6, float64(diskBound(k.live))/1e6)
	wantAtMostTwice(t, "tables of reads", first.tables, last.tables)
	wantAtMostTwice(t, "rows of scans", first.passed, last.passed)
	wantAtMostTwice(t, "tables written", first.tablesAdded, last.tablesAdded)
	if *soakHours > 0 {
		wantAtMostTwice(t, "CPU of reads", first.read, last.read)
		wantAtMostTwice(t, "CPU of scans", first.scan, last.scan)
		wantAtMostTwice(t, "CPU of updates", first.update, last.update)
	}
}

func wantAtMostTwice[N int | time.Duration](t *testing.T, what string, first, last N) {
	t.Helper()
	t.Logf("%s: %v in the first hour, %v in the last: %.2f times", what, first, last, float64(last)/float64(first))
	if last > 2*first {
		t.Errorf("%s: more than twice the first hour", what)
	}
}
