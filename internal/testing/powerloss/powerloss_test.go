//go:build scenarios

package powerloss

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/instance/statedir"
	"github.com/kolkstreams/kolk/internal/state/diskimage"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/commandtest"
	"github.com/kolkstreams/kolk/internal/testing/tier"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

func TestMain(m *testing.M) { tier.Main(m) }

// world has an application with one task, whose changelog "counts" gets one record a second.
type world struct {
	*apptest.World
	want     map[string]int64
	sent     int
	restored atomic.Int64 // records of the last restore of "counts"
}

type instance struct {
	*apptest.Instance
	dir string
}

func counting() *topology.Builder {
	b := topology.NewUnordered()
	b.Stream(topology.NewTopic("in", serde.String(), serde.String())).GroupByKey().
		Count("counts", store.FiniteKeys(100_000)).To(topology.NewTopic("out", serde.String(), serde.Int64()))
	return b
}

func run(t *testing.T, test func(*world)) {
	apptest.Run(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
		test(&world{World: w, want: map[string]int64{}})
	})
}

func (w *world) start(dir string) instance {
	c := w.Config("app")
	c.StateDir, c.Standbys = dir, 1
	c.Hooks = &kolk.Hooks{OnRestore: func(p kolk.RestoreProgress) { w.restored.Store(p.Records) }}
	w.restored.Store(0)
	return instance{w.Start(counting(), c).Ready(), dir}
}

func (w *world) feed(seconds int) {
	for range seconds {
		key := fmt.Sprint("key", w.sent%20)
		w.sent++
		w.want[key]++
		w.Send("in", key+"=x")
		w.Wait(time.Second)
	}
}

// losePower kills an instance, and returns what is left of its state directory.
func (w *world) losePower(in instance, isReboot bool) (dir string) {
	dir = w.T.TempDir()
	synctest.Wait()
	w.OK(statedir.Copy(w.T.Context(), in.dir, dir))
	in.Cable.Unplug()
	_ = in.Stop() // it cannot reach the brokers
	_, err := Imitate(rand.New(rand.NewPCG(1, 1)), dir, isReboot)
	w.OK(err)
	return dir
}

// resume starts an instance, and checks how many seconds of the changelog it reads.
func (w *world) resume(dir string, most int64) instance {
	w.T.Helper()
	in := w.start(dir)
	w.T.Logf("read %d s of %d", w.restored.Load(), w.sent)
	if n := w.restored.Load(); n > most {
		w.T.Errorf("read %d s of the changelog, want at most %d", n, most)
	}
	return in
}

func (w *world) checkCounts() {
	w.feed(20)
	w.Settled("app", "in")
	w.Same("counts", w.Counts("out"), w.want)
}

func TestLargeStoreReadsAtMost70Seconds(t *testing.T) {
	run(t, func(w *world) {
		long := strings.Repeat("k", 16<<10)
		w.SendN(4100, func(i int) *kgo.Record { // just over 64 MiB
			key := fmt.Sprint(i, long)
			w.want[key]++
			return &kgo.Record{Topic: "in", Key: []byte(key), Value: []byte("x")}
		})
		in := w.start(w.T.TempDir())
		w.feed(99)
		w.resume(w.losePower(in, true), 70)
		w.checkCounts()
	})
}

func TestRepeatedPowerLosses(t *testing.T) {
	defer diskimage.SetMinSize(1)()
	run(t, func(w *world) {
		in := w.start(w.T.TempDir())
		for i, seconds := range []int{105, 48, 48, 0, 59, 3, 51} {
			w.feed(seconds)
			in = w.resume(w.losePower(in, i != 4), 70)
		}
		w.checkCounts()
	})
}

func TestIdleStoreReadsNothing(t *testing.T) {
	defer diskimage.SetMinSize(1)()
	run(t, func(w *world) {
		in := w.start(w.T.TempDir())
		w.feed(30)
		w.Wait(70 * time.Second)
		w.resume(w.losePower(in, true), 0)
		w.checkCounts()
	})
}

func TestPowerLossJustAfterARestore(t *testing.T) {
	defer diskimage.SetMinSize(1)()
	run(t, func(w *world) {
		old := w.start(w.T.TempDir())
		w.feed(10)
		w.OK(old.Stop())
		current := w.start(w.T.TempDir())
		w.feed(80)
		w.OK(current.Stop())
		for _, dir := range []string{w.T.TempDir(), old.dir, current.dir} {
			in := w.start(dir)
			w.Wait(time.Second)
			w.OK(w.resume(w.losePower(in, true), 0).Stop())
		}
	})
}

func TestStandbyResumesAndIsVerified(t *testing.T) {
	defer diskimage.SetMinSize(1)()
	run(t, func(w *world) {
		owner := w.start(w.T.TempDir())
		w.feed(5)
		standby := w.start(w.T.TempDir())
		w.feed(100)
		if tasks := standby.App.Health().Tasks; len(tasks) > 0 {
			w.T.Fatalf("the second instance runs %v", tasks)
		}
		dir := w.losePower(standby, true)
		w.OK(owner.Stop())
		c := w.Config("app")
		c.Kafka = []kgo.Opt{kgo.Dialer(w.Net.DialContext)}
		env := &verbs.Env{Service: verbs.Service{Config: c,
			Topology: func(*registry.Registry) (*topology.Topology, error) { return counting().Build() }}}
		commandtest.Run(w.T, env, 0, "state verify --state-dir", dir)
		w.resume(dir, 70)
		w.checkCounts()
	})
}
