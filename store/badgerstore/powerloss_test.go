//go:build linux || darwin

package badgerstore

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/kolkstreams/kolk/internal/state/diskimage"
	"github.com/kolkstreams/kolk/internal/testing/tier"
)

var crashCount = flag.Int("crashes", tier.Pick(10, 60), "least number of crashes in TestPowerLoss")

// crash is what a power loss has left of a store.
type crash struct {
	files      files
	boot       string
	before     string // the step
	least      int    // the store must have this checkpoint or a later one; 0 allows a restore
	inRecovery bool
}

// crashTest writes checkpoints, collects crashes on the way, and then opens each of them.
type crashTest struct {
	t       *testing.T
	random  *rand.Rand
	omits   func(path string) bool // the syncs that are taken out
	history checkpoints
	least   atomic.Int64
	pending []crash
	counts  map[string]int
}

// watch makes a crash at one in so many syncs and steps of the store in dir.
func (c *crashTest) watch(dir, boot string, oneIn int, inRecovery bool) (_ Config, stop func()) {
	v, r := newVolume(dir), rand.New(rand.NewPCG(c.random.Uint64(), 0))
	mayCrash := func(step string) {
		if r.IntN(oneIn) == 0 {
			least := int(c.least.Load())
			c.pending = append(c.pending, crash{v.crash(r.Uint64()), boot, step, least, inRecovery})
		}
	}
	fakeSync.Store(new(func(path string) {
		v.mu.Lock()
		defer v.mu.Unlock()
		mayCrash("the sync of " + path)
		v.sync(path, c.omits(path))
	}))
	cfg := imageConfig(boot)
	cfg.fault = func(step string) error {
		v.mu.Lock()
		defer v.mu.Unlock()
		mayCrash(step)
		return nil
	}
	cfg.compacting = cfg.fault
	return cfg, func() { fakeSync.Store(nil); v.close() }
}

// write runs a store that begins empty or as a copy, and is restarted now and then.
func (c *crashTest) write(hasImages bool) {
	t, dir := c.t, c.t.TempDir()
	defer os.RemoveAll(dir)
	var copied []byte
	if hasImages && c.random.IntN(3) == 0 {
		peer := open(t, t.TempDir(), imageConfig("peer"))
		c.history.write(t, peer, 3)
		copied = sent(t, peer)
		closeStore(t, peer, true)
	}
	cfg, stop := c.watch(dir, "first", 35, false)
	defer stop()
	s := open(t, dir, cfg)
	if copied != nil {
		must(t, install(s, copied))
	}
	for range 30 {
		c.history.write(t, s, 1)
		switch n := c.random.IntN(20); {
		case n == 0:
			closeStore(t, s, true)
			s = open(t, dir, cfg)
		case n < 4:
			s.images.tick()
		default:
			continue
		}
		if hasImages {
			c.least.Store(int64(checkpointOf(s)))
		}
	}
	closeStore(t, s, true)
}

// recover opens a crashed store under the same boot id or another, and writes to it.
func (c *crashTest) recover(x crash, hasImages bool) error {
	dir, boot := c.t.TempDir(), x.boot
	defer os.RemoveAll(dir)
	must(c.t, x.files.writeTo(dir))
	c.least.Store(0) // if the files pass for those of a kill, there is no image until Open returns
	if hasImages && c.random.IntN(2) == 0 {
		boot += ", next"
		c.least.Store(int64(x.least))
	}
	cfg, stop := c.watch(dir, boot, 100, true)
	defer stop()
	outcome := "kept"
	cfg.BeforeWipe = func(string) error { outcome = "reverted to the image"; return nil }
	s, err := OpenOrWipe(dir, cfg)
	if err != nil {
		return err
	}
	defer s.Close(true)
	if s.Data() == nil {
		outcome = "restored"
	}
	c.counts["crashes"]++
	c.counts[outcome]++
	if x.inRecovery {
		c.counts["in a recovery"]++
	}
	if got := checkpointOf(s); got < x.least {
		return fmt.Errorf("it has checkpoint %d, although %d had an image: %+v", got, x.least, s.Opened())
	}
	if err := c.history.check(s); err != nil {
		return fmt.Errorf("%s: %w", outcome, err)
	}
	c.history.write(c.t, s, 1)
	return c.history.check(s)
}

// runCrashes returns the first failure in at least n crashes.
func runCrashes(t *testing.T, n int, omits func(path string) bool) error {
	counts := map[string]int{}
	defer func() { t.Log(counts) }()
	defer diskimage.SetMinSize(1)()
	for seed := uint64(0); counts["crashes"] < n; seed++ {
		hasImages := seed%3 != 1
		diskimage.SetMinSize(map[bool]int64{true: 1, false: 1 << 40}[hasImages])
		c := &crashTest{t: t, random: rand.New(rand.NewPCG(seed, 1)), omits: omits, counts: counts}
		c.history.seed = seed
		c.write(hasImages)
		for i := 0; i < len(c.pending); i++ {
			if err := c.recover(c.pending[i], hasImages); err != nil {
				return fmt.Errorf("seed %d, crash before %s: %w", seed, c.pending[i].before, err)
			}
		}
	}
	return nil
}

func TestPowerLoss(t *testing.T) {
	must(t, runCrashes(t, *crashCount, func(string) bool { return false }))
}

func TestPowerLossNeedsTheSyncs(t *testing.T) {
	patterns := []string{imageName + ".new", endsName, "*.sst", markName + ".new", rowsName, segmentsName}
	for _, pattern := range patterns[:tier.Pick(1, len(patterns))] {
		t.Run(pattern, func(t *testing.T) {
			err := runCrashes(t, 1000, func(path string) bool {
				isMatch, _ := filepath.Match(pattern, filepath.Base(path))
				return isMatch
			})
			if err == nil {
				t.Error("no crash has shown that the sync is missing")
			}
			t.Log(err)
		})
	}
}

// The write-ahead log has the second record, but the manifest has lost the table with its rows.
func TestLostManifestEntryUnderTheSameBootID(t *testing.T) {
	dir, after := t.TempDir(), t.TempDir()
	v := newVolume(dir)
	defer v.close()
	fakeSync.Store(new(func(path string) {
		v.mu.Lock()
		defer v.mu.Unlock()
		v.sync(path, false)
	}))
	defer fakeSync.Store(nil)
	s := open(t, dir, imageConfig("boot"))
	apply(t, s, "1", numbered(0, 2000, "old"))
	apply(t, s, "2", numbered(0, 2000, "new"))
	v.mu.Lock()
	left := v.survivors(&loss{Rand: rand.New(rand.NewPCG(0, 0)), chance: 1})
	v.mu.Unlock()
	left[logPath(rowsName, 1)] = content(t, logPath(s.rowsDir(), 1))
	closeStore(t, s, true)
	must(t, left.writeTo(after))
	s, err := OpenOrWipe(after, imageConfig("boot"))
	must(t, err)
	defer s.Close(true)
	if !s.Opened().Wiped {
		wantValues(t, s, map[string]int{"new": 2000})
	}
}
