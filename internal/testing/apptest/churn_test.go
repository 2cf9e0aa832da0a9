//go:build scenarios

package apptest

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var churnSeeds = flag.Int("churn", 1, "the number of seeds of TestStateSurvivesMovesBetweenFailedCommits")

// Instances join, drain and lose their network while records come and commits fail. So tasks are
// demoted after aborts, and standbys promoted within a round.
func TestStateSurvivesMovesBetweenFailedCommits(t *testing.T) {
	t.Parallel()
	for seed := range *churnSeeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			Run(t, map[string]int32{"words": 3}, func(w *World) { w.churnStandbys(seed) })
		})
	}
}

func (w *World) churnStandbys(seed int) {
	w.Create("texts", 3, "cleanup.policy", "compact")
	random, isExact := rand.New(rand.NewPCG(uint64(seed), 0)), seed%3 != 2
	var onDisk, inMemory store.KeyValueHandle[string, int64]
	var latest store.KeyValueHandle[string, string]
	start := func(dir string) *Instance {
		b := topology.NewUnordered()
		byKey := b.Stream(words).GroupByKey()
		onDisk = byKey.Count("disk", store.FiniteKeys(100)).Store()
		inMemory = byKey.Count("memory", store.FiniteKeys(100), store.InMemory()).Store()
		latest = b.Table("latest", texts, store.FiniteKeys(1000), topology.SourceIsChangelog()).Store()
		c := w.Config("app")
		if c.StateDir, c.Standbys, c.SessionTimeout = dir, 1-seed%2, 6*time.Second; !isExact {
			c.Guarantee, c.CommitEvery = kolk.AtLeastOnce, 300*time.Millisecond
		}
		return w.Start(b, c)
	}
	sent, n := make(map[string]int64), 0
	send := func(times int) {
		for range times {
			key := strconv.Itoa(random.IntN(10))
			w.Send("words", key+"=1")
			w.Send("texts", strconv.Itoa(n)+"=1")
			sent[key]++
			n++
			w.Wait(time.Duration(random.IntN(400)) * time.Millisecond)
		}
	}
	dirs := []string{w.T.TempDir(), w.T.TempDir(), w.T.TempDir()}
	group := []*Instance{start(dirs[0]), start(dirs[1]), start(dirs[2])}
	for range 8 {
		send(random.IntN(10))
		w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.TxnOffsetCommit, kmsg.OffsetCommit}, Count: 1 + random.IntN(3),
			Err: kerr.IllegalGeneration})
		i := random.IntN(len(group))
		switch in, event := group[i], random.IntN(4); event {
		case 0, 1:
			go in.Stop()
			send(5)
			if w.OK(in.Stop()); event == 0 {
				dirs[i] = w.T.TempDir()
			}
			group[i] = start(dirs[i])
		default:
			in.Cable.Unplug()
			send(random.IntN(50))
			in.Cable.Plug()
		}
	}
	w.Settled("app", "words", "texts")
	// kfake may expire a member that waits for a rebalance, whose request then has to time out.
	if !w.Until(3*time.Minute, func() bool {
		return !slices.ContainsFunc(group, func(in *Instance) bool { return !in.runsTasks(2) })
	}) {
		w.T.Fatalf("the group does not settle:\n%+v\n%+v\n%+v", group[0].App.Health(), group[1].App.Health(), group[2].App.Health())
	}
	w.OK(group[1].Stop())
	w.OK(group[2].Stop())
	w.Until(time.Minute, func() bool { return group[0].runsTasks(6) })
	app := group[0].App
	for _, got := range []map[string]int64{all(w.T, app.Store(onDisk)), all(w.T, app.Store(inMemory))} {
		for key, want := range sent {
			if got[key] < want || isExact && got[key] > want {
				w.T.Errorf("key %s has the count %d, want %d", key, got[key], want)
			}
		}
	}
	if got := len(all(w.T, app.Store(latest))); got != n {
		w.T.Errorf("the table has %d rows, want %d", got, n)
	}
}
