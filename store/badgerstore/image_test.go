package badgerstore

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dgraph-io/badger/v4"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/diskimage"
)

func imageConfig(boot string) Config {
	cfg := smallFiles()
	cfg.memtable, cfg.segmentMemtable, cfg.segmentRows = minMemtable, minMemtable, 40
	cfg.BootID = func() string { return boot }
	return cfg
}

// checkpoints is an endless sequence of small and large checkpoints, which create and drop segments.
type checkpoints struct{ seed uint64 }

// plain stands for the rows outside of segments.
var plain = state.Segment{Slot: 1}

// changes returns the batches of checkpoint n. The first one is for plain.
func (c checkpoints) changes(n int) (all []state.SegmentBatch, drop []state.Segment) {
	r := rand.New(rand.NewPCG(c.seed, uint64(n)))
	segment := func(i int) state.Segment { return state.Segment{Slot: 2, Number: int64(n/8 + i)} }
	for _, at := range []state.Segment{plain, segment(r.IntN(2)), segment(2)}[:1+r.IntN(3)] {
		batch, gap := state.SegmentBatch{Segment: at}, []int{1, 3, 30}[r.IntN(3)]
		for i := r.IntN(gap); i < 120; i += 1 + r.IntN(gap) {
			row := state.Row{Key: strconv.AppendInt(nil, int64(100+i), 10)}
			if r.IntN(4) > 0 {
				row.Value = bytes.Repeat([]byte{byte(n), byte(i)}, 200)
			}
			batch.Rows = append(batch.Rows, row)
		}
		all = append(all, batch)
	}
	return all, []state.Segment{segment(-1)}
}

func checkpointOf(s *Store) int {
	n, _ := strconv.Atoi(string(s.Data()))
	return n
}

// write writes the next checkpoints of a store.
func (c checkpoints) write(t *testing.T, s *Store, count int) {
	t.Helper()
	for range count {
		n := checkpointOf(s) + 1
		all, drop := c.changes(n)
		must(t, s.ApplySegments([]state.Batch{{Slot: 1, Rows: all[0].Rows}}, all[1:], drop, fmt.Append(nil, n)))
		s.Switch()
	}
}

// check checks that a store has exactly the rows of its checkpoint.
func (c checkpoints) check(s *Store) error {
	type place struct {
		state.Segment
		key string
	}
	want, got := map[place][]byte{}, map[place][]byte{}
	for n := 1; n <= checkpointOf(s); n++ {
		all, drop := c.changes(n)
		for _, batch := range all {
			for _, row := range batch.Rows {
				want[place{batch.Segment, string(row.Key)}] = row.Value
			}
		}
		maps.DeleteFunc(want, func(p place, value []byte) bool { return p.Segment == drop[0] || value == nil })
	}
	at := plain
	visit := func(key, value []byte) bool { got[place{at, string(key)}] = bytes.Clone(value); return true }
	err := s.Scan(1, nil, nil, false, visit)
	for _, number := range s.Segments(2) {
		at = state.Segment{Slot: 2, Number: number}
		err = errors.Join(err, s.ScanSegment(at, nil, nil, false, visit))
	}
	if err == nil && !maps.EqualFunc(got, want, bytes.Equal) {
		err = fmt.Errorf("checkpoint %d has wrong rows: %d, and should have %d", checkpointOf(s), len(got), len(want))
	}
	return err
}

func wantCheckpoint(t *testing.T, s *Store, n int) {
	t.Helper()
	if checkpointOf(s) != n {
		t.Errorf("the store has checkpoint %d, want %d: %+v", checkpointOf(s), n, s.Opened())
	}
	must(t, checkpoints{}.check(s))
}

// withImages runs a test in virtual time, with a store that has three checkpoints and their image.
func withImages(t *testing.T, cfg Config, test func(*testing.T, *Store)) {
	defer diskimage.SetMinSize(1)()
	synctest.Test(t, func(t *testing.T) {
		s := open(t, t.TempDir(), cfg)
		defer s.Close(true)
		checkpoints{}.write(t, s, 3)
		awaitImage()
		test(t, s)
	})
}

func awaitImage() {
	<-time.After(imageEvery)
	synctest.Wait()
}

func copyOf(t *testing.T, s *Store) (dir string) {
	synctest.Wait()
	dir = t.TempDir()
	must(t, os.CopyFS(dir, os.DirFS(s.dir)))
	return dir
}

func wantAfterReboot(t *testing.T, dir string, checkpoint int) {
	t.Helper()
	s := open(t, dir, imageConfig("next"))
	defer s.Close(true)
	wantCheckpoint(t, s, checkpoint)
}

func sent(t *testing.T, s *Store) []byte {
	im, err := diskimage.Of(s).Take()
	must(t, err)
	defer im.Release()
	var b bytes.Buffer
	_, err = im.WriteTo(&b)
	must(t, err)
	return b.Bytes()
}

func install(s *Store, stream []byte) error {
	r := bytes.NewReader(stream)
	d, err := diskimage.ReadDescription(r)
	if err != nil {
		return err
	}
	return diskimage.Of(s).Install(d, r)
}

// extraFiles counts the tables of the task's database, and the segments, that only images need.
func extraFiles(s *Store) int {
	synctest.Wait()
	tables, _ := filesOf(s.rowsDir(), ".sst")
	segments, _ := filesOf(s.segs.dir, "")
	return len(tables) - len(s.db.Tables()) + len(segments) - len(s.rec.databases()[1:])
}

func TestImageOutlastsCompactionsAndFollowsAnIdleStore(t *testing.T) {
	withImages(t, imageConfig("boot"), func(t *testing.T, s *Store) {
		checkpoints{}.write(t, s, 30)
		if extraFiles(s) == 0 {
			t.Error("no file of the image was replaced")
		}
		wantAfterReboot(t, copyOf(t, s), 3)
		awaitImage()
		wantAfterReboot(t, copyOf(t, s), 33)
		must(t, flatten(s.db))
		awaitImage()
		if n := extraFiles(s); n != 0 {
			t.Errorf("an idle store keeps %d files that it does not need", n)
		}
	})
}

func TestImageOutlastsTheCompactionOfASegment(t *testing.T) {
	cfg := imageConfig("boot")
	cfg.OpenSegments = 1
	withImages(t, cfg, func(t *testing.T, s *Store) {
		checkpoints{}.write(t, s, 12)
		awaitImage()
		segments := s.rec.databases()[1:]
		if len(segments) < 2 {
			t.Fatalf("the segments %v do not take turns to be open", segments)
		}
		for _, id := range append(segments, segments...) {
			d, err := s.segs.acquire(id, false)
			must(t, err)
			must(t, flatten(d.db))
			s.segs.release(d)
		}
		wantAfterReboot(t, copyOf(t, s), 15)
	})
}

func TestImageHasACheckpointWithoutRows(t *testing.T) {
	withImages(t, imageConfig("boot"), func(t *testing.T, s *Store) {
		apply(t, s, "later", nil)
		awaitImage()
		s = open(t, copyOf(t, s), imageConfig("next"))
		defer s.Close(true)
		if string(s.Data()) != "later" {
			t.Errorf("the data is %q", s.Data())
		}
	})
}

func TestKillKeepsTheLastCheckpointAndRenewsTheImage(t *testing.T) {
	withImages(t, imageConfig("boot"), func(t *testing.T, s *Store) {
		checkpoints{}.write(t, s, 4)
		s = open(t, copyOf(t, s), imageConfig("boot"))
		defer s.Close(true)
		wantCheckpoint(t, s, 7)
		wantAfterReboot(t, copyOf(t, s), 7)
	})
}

func TestBeforeWipeKeepsTheFilesAfterTheImage(t *testing.T) {
	withImages(t, imageConfig("boot"), func(t *testing.T, s *Store) {
		checkpoints{}.write(t, s, 1)
		dir, cfg := copyOf(t, s), imageConfig("next")
		cfg.BeforeWipe = func(string) error { return errDied }
		if _, err := OpenOrWipe(dir, cfg); !errors.Is(err, errDied) {
			t.Fatalf("open: %v", err)
		}
		s = open(t, dir, imageConfig("boot"))
		defer s.Close(true)
		wantCheckpoint(t, s, 4)
	})
}

// 0.4.0 leaves IMAGE in place, does not pin its tables, and writes a mark without a lineage.
func TestImageFromBeforeARollbackIsIgnored(t *testing.T) {
	withImages(t, imageConfig("boot"), func(t *testing.T, s *Store) {
		dir := copyOf(t, s)
		must(t, mark{Format: markFormat, State: running, Boot: "boot"}.write(dir))
		wantAfterReboot(t, dir, 0)
	})
}

func TestImagesGiveWayToTheWritesOfAnotherStore(t *testing.T) {
	withImages(t, imageConfig("boot"), func(t *testing.T, s *Store) {
		im, err := diskimage.Of(s).Take()
		must(t, err)
		must(t, flatten(s.db))
		var free atomic.Int64
		free.Store(1 << 40)
		cfg := imageConfig("boot")
		cfg.free = func(string) (int64, error) { return free.Load(), nil }
		other := open(t, t.TempDir(), cfg)
		defer other.Close(true)
		before := extraFiles(s)
		free.Store(2 * defaultMinFree)
		checkpoints{}.write(t, other, 1)
		if after := extraFiles(s); before == 0 || after != 0 {
			t.Errorf("images had %d extra files, and now have %d", before, after)
		}
		if _, err := im.WriteTo(io.Discard); !errors.Is(err, errImageReleased) {
			t.Errorf("send: %v", err)
		}
		awaitImage()
		wantAfterReboot(t, copyOf(t, s), 3)
	})
}

func TestSmallOrClosedStoreHasNoImage(t *testing.T) {
	s := open(t, t.TempDir(), imageConfig("boot"))
	checkpoints{}.write(t, s, 1)
	if _, err := diskimage.Of(s).Take(); !errors.Is(err, diskimage.ErrNone) {
		t.Errorf("small: %v", err)
	}
	closeStore(t, s, true)
	if _, err := diskimage.Of(s).Take(); !errors.Is(err, ErrClosed) {
		t.Errorf("closed: %v", err)
	}
}

func TestInstallRejectsBadCopies(t *testing.T) {
	withImages(t, imageConfig("boot"), func(t *testing.T, s *Store) {
		checkpoints{}.write(t, s, 6)
		stream := sent(t, s)
		var bad [][]byte
		for at := 5; at < len(stream); at += len(stream) / 12 {
			flipped := bytes.Clone(stream)
			flipped[at] ^= 1
			bad = append(bad, flipped, stream[:at])
		}
		for _, change := range []func(*diskimage.Description){
			func(d *diskimage.Description) { d.Format++ },
			func(d *diskimage.Description) { d.StoreFormat++ },
			func(d *diskimage.Description) { d.Data = []byte("8") },
			func(d *diskimage.Description) { d.Databases = nil },
			func(d *diskimage.Description) { d.Databases = d.Databases[:1] },
			func(d *diskimage.Description) { d.Databases[1].Born = 0 },
			func(d *diskimage.Description) { d.Databases[0].Tables[0].Level = 7 },
			func(d *diskimage.Description) { d.Databases[0].Tables[0].ID = 1 << 32 },
			func(d *diskimage.Description) { d.Databases[0].Tables[0].Size = -1 },
		} {
			r := bytes.NewBuffer(stream)
			d, err := diskimage.ReadDescription(r)
			must(t, err)
			change(d)
			bad = append(bad, append(d.Encode(), r.Bytes()...))
		}
		to := open(t, t.TempDir(), imageConfig("boot"))
		defer to.Close(true)
		for i, stream := range bad {
			err := install(to, stream)
			if err == nil || to.Damage() != nil || isNotEmpty(filepath.Join(to.dir, runsName)) {
				t.Fatalf("copy %d: error %v, damage %v", i, err, to.Damage())
			}
		}
		must(t, install(to, stream))
		wantCheckpoint(t, to, 9)
		wantAfterReboot(t, copyOf(t, to), 9)
		if install(to, stream) == nil {
			t.Error("a copy has replaced a store with rows")
		}
	})
}

// If Badger cannot append a flushed table to the manifest, it deletes the table and flushes again.
// Its manifest in memory keeps the deleted table.
func TestImageIsTakenAfterAFailedWriteOfTheManifest(t *testing.T) {
	withImages(t, imageConfig("boot"), func(t *testing.T, s *Store) {
		g := guardOf(s.db)
		g.manifest.Lock()
		g.manifest.content.Tables[g.nextTable.Add(1)-1] = badger.TableManifest{}
		g.manifest.Unlock()
		checkpoints{}.write(t, s, 1)
		awaitImage()
		wantAfterReboot(t, copyOf(t, s), 4)
	})
}
