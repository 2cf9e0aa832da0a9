//go:build scenarios

package hosting

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/tier"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// joinWithSlowFetches starts a second instance beside steady traffic. Each task has four stores.
// The counts must be right after check has returned.
func joinWithSlowFetches(t *testing.T, tasks int32, fetch time.Duration, check func(*rented, *kolk.App)) {
	onProfile(t, apptest.MSKProvisioned, tasks, func(w *rented) {
		w.declare = func(b *topology.Builder) {
			events := b.Stream(textTopic("events"))
			countInto("totals", events)
			for i := range 3 {
				events.GroupByKey().Count(fmt.Sprint("more", i), few, store.InMemory())
			}
		}
		w.WrapConn = apptest.Link{More: map[kmsg.Key]time.Duration{kmsg.Fetch: fetch}}.Wrap
		start := func() *apptest.Instance {
			c := w.config()
			c.Standbys, c.CommitEvery = 1, time.Second
			return w.start(c)
		}
		start().Ready()
		var isStopped atomic.Bool
		var traffic sync.WaitGroup
		traffic.Go(func() {
			for ; !isStopped.Load(); <-time.After(max(time.Second, 4*fetch)) {
				w.send(4*int(tasks), 1)
			}
		})
		w.Wait(5 * time.Second)
		check(w, start().App)
		isStopped.Store(true)
		traffic.Wait()
		w.expect("scale out", "totals")
	})
}

func TestStandbysBecomeWarmWithSlowFetches(t *testing.T) {
	tasks, fetch := tier.Pick[int32](4, 24), tier.Pick[time.Duration](250, 50)*time.Millisecond
	joinWithSlowFetches(t, tasks, fetch, func(w *rented, second *kolk.App) {
		isWarm := func() bool {
			h := second.Health()
			isCold := func(s kolk.StandbyHealth) bool { return s.State != kolk.StandbyWarm }
			return h.Ready && len(h.Standbys) == int(tasks)/2 && !slices.ContainsFunc(h.Standbys, isCold)
		}
		if !w.Until(time.Minute, isWarm) {
			w.T.Errorf("not ready and warm after a minute: %+v", second.Health())
		}
		if w.Until(40*time.Second, func() bool { return !isWarm() }) {
			w.T.Errorf("it has not stayed ready and warm: %+v", second.Health())
		}
	})
}

// A standby cannot tell slow fetches from a lack of CPUs.
func TestStandbyWithSlowSmallRoundsNamesFetchesAndCPUs(t *testing.T) {
	joinWithSlowFetches(t, 2, 2*time.Second, func(w *rented, second *kolk.App) {
		notices := func() string { return fmt.Sprint(second.Health().Notices) }
		for range 40 {
			if w.Wait(15 * time.Second); strings.Contains(notices(), "does not catch up") {
				break
			}
		}
		if got := notices(); !strings.Contains(got, "answer fetches") || !strings.Contains(got, "lacks CPUs") {
			w.T.Errorf("notices: %s", got)
		}
	})
}
