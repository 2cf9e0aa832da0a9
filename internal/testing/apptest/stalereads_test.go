//go:build scenarios

package apptest

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func (w *World) reachedWithStandby(b *topology.Builder, port int) *Instance {
	c := w.Config("app")
	c.Standbys, c.SessionTimeout, c.CloseTimeout = 1, 15*time.Second, 3*time.Second
	return w.Reached(b, c, port).Ready()
}

func TestEveryKindOfStoreIsReadThroughoutAFailover(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "values": 1, "names": 1, "totals": 1}, func(w *World) {
		var group []*Instance
		var k kinds
		for i := range 3 {
			var b *topology.Builder
			b, k = everyKind()
			group = append(group, w.reachedWithStandby(b, 8001+i))
		}
		w.sendKinds()
		for ; len(group) > 1; group = group[1:] { // so each task loses its owner
			group[0].Cable.Unplug()
			_ = group[0].Stop() // it cannot leave the group
			for i := range 50 {
				for _, r := range group[1:] {
					if _, err := k.read(w.T.Context(), r.App, "a"); i == 0 && !errors.Is(err, store.ErrUnreachable) {
						w.T.Errorf("without the option: %v", err)
					}
					ctx := store.AllowStale(w.T.Context(), 3*time.Second)
					got, err := k.read(ctx, r.App, "a")
					age, isStale := store.Staleness(ctx)
					if got != everyKindRead || err != nil || age > 3*time.Second || i == 0 && !isStale || i == 49 && isStale {
						w.T.Fatalf("read %d: %q, %v; stale: %v, %v", i, got, err, isStale, age)
					}
				}
				w.Wait(400 * time.Millisecond)
			}
		}
	})
}

// The instance has a task and a standby, and misses the commits of both partitions.
func TestInstanceWithoutBrokersKeepsTheBound(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 2, "totals": 1}, func(w *World) {
		b := topology.NewUnordered()
		table := b.Stream(words).GroupByKey().Count("counts", store.FiniteKeys(1000))
		table.To(totals)
		cut, other := w.reachedWithStandby(b, 8001), w.reachedWithStandby(counting(), 8002)
		send := func() {
			w.Send("words", "a=", "b=", "c=", "d=", "e=", "f=")
			w.Settled("app", "words")
			w.Wait(3 * time.Second)
		}
		send()
		cut.Cable.Unplug()
		send()
		read := func(mayFail bool) {
			for _, key := range kindKeys {
				n, _, err := cut.App.Store(table.Store()).Get(store.AllowStale(w.T.Context(), 2*time.Second), key)
				if n != 2 && (err == nil || !mayFail) {
					w.T.Errorf("%s is %d, %v; want 2", key, n, err)
				}
			}
		}
		read(false)
		w.OK(other.Stop())
		read(true)
	})
}

func TestOwnerThatMayBeEvictedRefusesReadsWithABound(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		b, c := topology.NewUnordered(), w.Config("app")
		table := b.Stream(words).GroupByKey().Count("counts", store.FiniteKeys(1000))
		table.To(totals)
		c.SessionTimeout = 6 * time.Second
		r := w.Start(b, c).Ready()
		defer w.Wait(time.Minute) // for the broker
		defer r.Stop()
		w.Slow(kmsg.Heartbeat, 9*time.Second)
		w.Wait(7 * time.Second)
		ctx, cancel := context.WithTimeout(w.T.Context(), 100*time.Millisecond) // or it waits for the heartbeat
		defer cancel()
		_, _, err := r.App.Store(table.Store()).Get(store.AllowStale(ctx, time.Second), "a")
		if !errors.Is(err, store.ErrMoved) {
			w.T.Errorf("got %v, want ErrMoved", err)
		}
	})
}

// isWithin checks whether the standby answers a query that allows three seconds.
func (f *follower) isWithin(want bool) {
	f.w.T.Helper()
	err := f.Ask(f.w.T.Context(), firstTask, 0, &state.Question{Op: state.OpRange}, 3*time.Second, func(state.Found) bool { return true })
	if age := f.seen.Snapshot().Replicas["0_0"].Age(); (err == nil) != want || (age <= 3*time.Second) != want {
		f.w.T.Errorf("at the age of %v: %v; want an answer: %v", age, err, want)
	}
}

func TestStandbyAgesBehindAnOpenTransaction(t *testing.T) {
	t.Parallel()
	runOwner(t, countingOnDisk, nil, func(w *World, _ *Instance, f *follower) {
		f.follow().warm().isWithin(true)
		producer := w.holdChangelog()
		w.sendAnHourLater("b")
		f.warm().warm().has("a")
		f.isWithin(false)
		w.OK(producer.EndTransaction(w.T.Context(), kgo.TryAbort))
		f.warm().has("ab")
		f.isWithin(true)
	})
}

func TestStandbyOfASourceTopicAgesOnlyWhileItsOffsetIsUnstable(t *testing.T) {
	t.Parallel()
	table := func() *topology.Builder {
		b := topology.NewUnordered()
		table := b.Table("table", words, store.FiniteKeys(10), topology.SourceIsChangelog())
		b.Stream(texts).JoinTable(table, func(_, _ string) int64 { return 0 }).To(totals)
		return b
	}
	runOwner(t, table, nil, func(w *World, owner *Instance, f *follower) {
		w.OK(owner.Stop())
		w.Send("words", "b=1") // it is in no commit
		f.follow().warm().warm().isWithin(true)
		req := kmsg.NewPtrOffsetFetchRequest()
		req.Groups = []kmsg.OffsetFetchRequestGroup{{Group: "app", MemberEpoch: -1}}
		unstable, err := req.RequestWith(w.T.Context(), w.Client)
		w.OK(err)
		for _, topic := range unstable.Groups[0].Topics {
			topic.Partitions[0].ErrorCode = kerr.UnstableOffsetCommit.Code
		}
		w.Fake.ControlKey(int16(kmsg.OffsetFetch), func(req kmsg.Request) (kmsg.Response, error, bool) {
			w.Fake.KeepControl()
			resp := *unstable
			resp.Version = req.GetVersion()
			return &resp, nil, req.(*kmsg.OffsetFetchRequest).RequireStable
		})
		f.warm().warm().isWithin(false)
	})
}
