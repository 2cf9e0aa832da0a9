//go:build scenarios

package apptest

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/tier"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// coldRead is how long the broker of a rollout refuses the first records of a changelog, after
// each start and stop. So a restore takes time, as with large state.
const coldRead = 4 * time.Second

// rollout is a count of four partitions that get records all the time. It measures the longest time
// in which a partition was not processed.
type rollout struct {
	*World
	standbys int
	counts   store.KeyValueHandle[string, int64]
	changed  atomic.Int64 // when an instance last started or stopped

	mu    sync.Mutex
	seen  map[string]time.Time
	pause time.Duration
}

func TestScaling(t *testing.T) {
	t.Parallel()
	cases := []struct {
		name     string
		standbys int
		body     func(*rollout)
	}{
		{"new instance is ready with its share", 0, (*rollout).newInstanceIsReadyWithItsShare},
		{"draining instance processes and answers", 0, (*rollout).drainingInstanceProcessesAndAnswers},
		{"drain ends within close timeout", 0, (*rollout).drainEndsWithinCloseTimeout},
		{"error ends a drain", 0, (*rollout).errorEndsADrain},
		{"instances are replaced without a pause", 1, (*rollout).instancesAreReplacedWithoutAPause},
		{"standby takes over from a dead instance and stays ready", 1, (*rollout).standbyTakesOverFromADeadInstanceAndStaysReady},
		{"deploy of another topology warms up", 0, (*rollout).deployOfAnotherTopologyWarmsUp},
		{"static members with standbys restart without a pause", 1, (*rollout).staticMembersWithStandbysRestartWithoutAPause},
		{"static member without standbys keeps its tasks", 0, (*rollout).staticMemberWithoutStandbysKeepsItsTasks},
	}
	if !tier.IsLong() {
		cases = cases[:2]
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) { runRollout(t, c.standbys, c.body) })
	}
}

func runRollout(t *testing.T, standbys int, body func(r *rollout)) {
	t.Parallel()
	Run(t, map[string]int32{"words": 4, "totals": 1}, func(w *World) {
		r := &rollout{World: w, standbys: standbys, seen: make(map[string]time.Time)}
		w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Fetch}, Topic: "app-counts-changelog", Count: -1,
			Err: kerr.OffsetNotAvailable, When: func(q kmsg.Request) bool {
				topics := q.(*kmsg.FetchRequest).Topics
				return time.Since(time.Unix(0, r.changed.Load())) < coldRead && len(topics) > 0 && topics[0].Partitions[0].FetchOffset == 0
			}})
		keys := make(map[int]string)
		for i := 0; len(keys) < 4; i++ {
			key := fmt.Sprint(i)
			keys[kgo.StickyKeyPartitioner(nil).ForTopic("words").Partition(&kgo.Record{Key: []byte(key)}, 4)] = key
		}
		sent, end := make(map[string]int64), make(chan bool)
		stop := sync.OnceFunc(func() { end <- true })
		defer stop()
		go func() {
			for {
				for _, key := range keys {
					w.Send("words", key+"=")
					sent[key]++
				}
				select {
				case <-end:
					return
				case <-time.After(200 * time.Millisecond):
				}
			}
		}()
		body(r)
		stop()
		w.Settled("app", "words")
		w.Same("counts", w.Counts("totals"), sent)
		r.stopAll()
	})
}

func (r *rollout) build(hasSecondStore bool) *topology.Builder {
	b := topology.NewUnordered()
	grouped := b.Stream(words).Filter(func(key, _ string) bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		if last, ok := r.seen[key]; ok {
			r.pause = max(r.pause, time.Since(last))
		}
		r.seen[key] = time.Now()
		return true
	}).GroupByKey()
	table := grouped.Count("counts", store.FiniteKeys(1000))
	table.To(totals)
	if r.counts = table.Store(); hasSecondStore {
		grouped.Count("second", store.FiniteKeys(1000))
	}
	return b
}

func (r *rollout) config() kolk.Config {
	c := r.Config("app")
	c.Standbys, c.SessionTimeout = r.standbys, 6*time.Second
	return c
}

func (r *rollout) Start(b *topology.Builder, c kolk.Config) *Instance {
	r.changed.Store(time.Now().UnixNano())
	return r.World.Start(b, c)
}

// begin starts instances, and lets them gather state.
func (r *rollout) begin(configs ...kolk.Config) (all []*Instance) {
	for _, c := range configs {
		all = append(all, r.World.Start(r.build(false), c))
	}
	for _, in := range all {
		in.Ready()
	}
	r.Wait(time.Second)
	r.longestPause()
	return all
}

// longestPause returns the longest pause since its last call.
func (r *rollout) longestPause() (pause time.Duration) {
	r.Wait(time.Second)
	r.mu.Lock()
	defer r.mu.Unlock()
	pause, r.pause = r.pause, 0
	return max(pause, time.Since(slices.MinFunc(slices.Collect(maps.Values(r.seen)), time.Time.Compare)))
}

func (r *rollout) hadNoPause() {
	r.T.Helper()
	if pause := r.longestPause(); pause > 400*time.Millisecond {
		r.T.Errorf("a partition with a record every 200 ms paused for %v", pause)
	}
}

func (r *rollout) hasTasks(in *Instance, n int) {
	r.T.Helper()
	if h := in.App.Health(); len(h.Tasks) != n {
		r.T.Errorf("%d tasks, want %d: %+v", len(h.Tasks), n, h)
	}
}

func (r *rollout) stopsWithin(limit time.Duration, in *Instance) {
	r.T.Helper()
	began := time.Now()
	r.changed.Store(began.UnixNano())
	if err := in.Stop(); err != nil || time.Since(began) > limit {
		r.T.Errorf("the stop took %v, and %v is the most: %v", time.Since(began), limit, err)
	}
}

// stopAll ends each test: neither a lone instance nor all at once wait for anybody.
func (r *rollout) stopAll() {
	var all sync.WaitGroup
	for _, in := range r.apps {
		if in.App.Health().State < kolk.Stopping {
			all.Go(func() { r.stopsWithin(200*time.Millisecond, in) })
		}
	}
	all.Wait()
}

func (r *rollout) newInstanceIsReadyWithItsShare() {
	old := r.begin(r.config())[0]
	added := r.Start(r.build(false), r.config())
	r.Wait(coldRead / 2)
	if h := added.App.Health(); h.Ready || !strings.Contains(h.Reason, "warming up") || !old.App.Health().Ready {
		r.T.Errorf("during the warm-up: %+v, beside %+v", h, old.App.Health())
	}
	r.hasTasks(old, 4)
	r.hasTasks(added.Ready(), 2)
	r.hadNoPause()
}

func (r *rollout) drainingInstanceProcessesAndAnswers() {
	old := r.begin(r.config())[0]
	reader := old.App.Store(r.counts)
	added := r.Start(r.build(false), r.config())
	r.Wait(time.Second)
	go old.Stop()
	r.Wait(time.Second)
	if h, got := old.App.Health(), all(r.T, reader); h.Ready || h.State != kolk.Stopping || len(got) != 4 {
		r.T.Errorf("during the drain: counts %v, %+v", got, h)
	}
	r.stopsWithin(19*time.Second, old)
	r.hasTasks(added, 4)
	r.hadNoPause()
}

func (r *rollout) drainEndsWithinCloseTimeout() {
	c := r.config()
	c.CloseTimeout = 1500 * time.Millisecond
	old := r.begin(c)[0]
	r.Start(r.build(false), r.config())
	r.Wait(time.Second)
	r.stopsWithin(c.CloseTimeout, old)
	if pause := r.longestPause(); pause < time.Second {
		r.T.Errorf("the pause was %v, so restores are too fast to show anything", pause)
	}
}

func (r *rollout) errorEndsADrain() {
	old := r.begin(r.config())[0]
	r.Start(r.build(false), r.config())
	r.Wait(time.Second)
	time.AfterFunc(time.Second, func() {
		r.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Topic: "totals", Count: 1, Err: kerr.InvalidRecord})
	})
	began := time.Now()
	err := old.Stop()
	if _, ok := errors.AsType[*kolk.RecordError](err); !ok || time.Since(began) > 2*time.Second {
		r.T.Errorf("Run ended after %v with %v", time.Since(began), err)
	}
}

func (r *rollout) instancesAreReplacedWithoutAPause() {
	for _, old := range r.begin(r.config(), r.config()) {
		r.Start(r.build(false), r.config()).Ready()
		r.stopsWithin(time.Second, old)
	}
	r.hadNoPause()
}

func (r *rollout) standbyTakesOverFromADeadInstanceAndStaysReady() {
	var survivor atomic.Pointer[Instance]
	c := r.config()
	c.Hooks = &kolk.Hooks{OnState: func(_, to kolk.State) {
		if in := survivor.Load(); in != nil && to < kolk.Stopping && !in.App.Health().Ready {
			r.T.Errorf("not ready during the promotion: %+v", in.App.Health())
		}
	}}
	both := r.begin(r.config(), c)
	survivor.Store(both[1])
	r.changed.Store(time.Now().Add(c.SessionTimeout).UnixNano())
	both[0].Cable.Unplug()
	r.Wait(c.SessionTimeout + time.Second)
	if pause := r.longestPause(); pause > c.SessionTimeout+time.Second {
		r.T.Errorf("the pause was %v", pause)
	}
	r.hasTasks(both[1], 4)
	both[0].Cable.Plug()
	both[0].Stop()
	r.Wait(c.SessionTimeout + time.Second)
}

func (r *rollout) deployOfAnotherTopologyWarmsUp() {
	for _, old := range r.begin(r.config(), r.config()) {
		r.Start(r.build(true), r.config()).Ready()
		r.stopsWithin(19*time.Second, old)
	}
	r.hadNoPause()
}

func (r *rollout) staticMembersWithStandbysRestartWithoutAPause() {
	configs := []kolk.Config{r.config(), r.config()}
	configs[0].InstanceID, configs[1].InstanceID = "a", "b"
	for i, old := range r.begin(configs...) {
		r.stopsWithin(time.Second, old)
		r.Wait(3 * time.Second)
		r.hasTasks(r.Start(r.build(false), configs[i]).Ready(), 2)
	}
	r.hadNoPause()
}

func (r *rollout) staticMemberWithoutStandbysKeepsItsTasks() {
	a, b := r.config(), r.config()
	a.InstanceID, b.InstanceID = "a", "b"
	both := r.begin(a, b)
	r.stopsWithin(200*time.Millisecond, both[0])
	r.Wait(3 * time.Second)
	r.hasTasks(both[1], 2)
	r.hasTasks(r.Start(r.build(false), a).Ready(), 2)
}
