//go:build scenarios

package apptest

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// The whole way, through a repartition topic: what is committed equals the batch, and a clean
// restart goes on without reading a record again.
func TestCountAndRestart(t *testing.T) {
	t.Parallel()
	for _, g := range []kolk.Guarantee{kolk.ExactlyOnce, kolk.AtLeastOnce} {
		Run(t, map[string]int32{"words": 3, "totals": 2}, func(w *World) {
			c := w.Config("app")
			c.Guarantee, c.CommitEvery = g, 100*time.Millisecond
			r := w.Start(countingValues(), c).Ready()
			w.Send("words", "1=a", "2=b", "3=a", "4=c", "5=a")
			w.Settled("app", "words", "app-counts-repartition")
			if err := r.Stop(); err != nil {
				t.Fatal(err)
			}
			w.Same("counts", w.Counts("totals"), map[string]int64{"a": 3, "b": 1, "c": 1})

			w.Send("words", "6=b", "7=a")
			r = w.Start(countingValues(), c).Ready()
			w.Settled("app", "words", "app-counts-repartition")
			for _, task := range r.App.Health().Tasks {
				for _, p := range task.Restores {
					if p.Records > 0 {
						t.Errorf("%d records of %s were read again after a clean stop", p.Records, p.Topic)
					}
				}
			}
			if err := r.Stop(); err != nil {
				t.Fatal(err)
			}
			w.Same("counts after restart", w.Counts("totals"), map[string]int64{"a": 4, "b": 2, "c": 1})
		})
	}
}

// Losing the disk costs a restore.
func TestRestoreFromNothing(t *testing.T) {
	t.Parallel()
	for _, memory := range []bool{false, true} {
		Run(t, map[string]int32{"words": 2, "totals": 1}, func(w *World) {
			b := counting
			if memory {
				b = func(...topology.StateOption) *topology.Builder { return counting(store.InMemory()) }
			}
			c := w.Config("app")
			w.version(b(), c, "a=", "b=", "a=")
			c.StateDir = t.TempDir()
			r := w.Start(b(), c).Ready()
			restored := int64(0)
			for _, task := range r.App.Health().Tasks {
				for _, p := range task.Restores {
					restored += p.Records
				}
			}
			w.Send("words", "a=")
			w.Settled("app", "words")
			if err := r.Stop(); err != nil {
				t.Fatal(err)
			}
			w.Same("counts", w.Counts("totals"), map[string]int64{"a": 3, "b": 1})
			if restored == 0 {
				t.Error("nothing was restored")
			}
		})
	}
}

// What is read from its end is so once: what comes while the application is down is read after,
// also from a partition that had nothing new before.
func TestFromLatest(t *testing.T) {
	t.Parallel()
	for name, g := range map[string]kolk.Guarantee{"exactly once": kolk.ExactlyOnce, "at least once": kolk.AtLeastOnce} {
		t.Run(name, func(t *testing.T) {
			Run(t, map[string]int32{"words": 2, "totals": 1}, func(w *World) {
				job := func() *topology.Builder {
					b := topology.NewUnordered()
					b.Stream(words, topology.From(topology.Latest)).GroupByKey().Count("counts", few).To(totals)
					return b
				}
				c := w.Config("app")
				c.Guarantee = g
				w.Send("words", "a=", "b=", "c=", "d=")
				r := w.Start(job(), c).Ready()
				w.Wait(time.Second)
				if err := r.Stop(); err != nil {
					t.Fatal(err)
				}
				w.Send("words", "a=", "b=", "c=", "d=")
				w.version(job(), c, "a=")
				w.Same("counts", w.Counts("totals"), map[string]int64{"a": 2, "b": 1, "c": 1, "d": 1})
			})
		})
	}
}

// Scaling 1 -> 3 -> 2 under load: results equal the batch.
func TestScale(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 4, "totals": 1}, func(w *World) {
		want := make(map[string]int64)
		send := func() {
			for _, k := range []string{"a", "b", "c", "d", "e", "f", "g"} {
				w.Send("words", k+"=", k+"=")
				want[k] += 2
			}
		}
		first := w.Start(counting(), w.Config("app")).Ready()
		send()
		second := w.Start(counting(), w.Config("app"))
		third := w.Start(counting(), w.Config("app"))
		send()
		second.Ready()
		third.Ready()
		w.Wait(20 * time.Second)
		send()
		tasks := 0
		for _, r := range []*Instance{first, second, third} {
			h := r.App.Health()
			tasks += len(h.Tasks)
			if len(h.Tasks) == 0 {
				t.Errorf("an instance has no task: %s", h.Reason)
			}
		}
		if tasks != 4 {
			t.Errorf("%d tasks run, want 4", tasks)
		}
		if err := second.Stop(); err != nil {
			t.Fatal(err)
		}
		send()
		w.Settled("app", "words")
		for _, r := range []*Instance{first, third} {
			if err := r.Stop(); err != nil {
				t.Fatal(err)
			}
		}
		w.Same("counts", w.Counts("totals"), want)
		// Every count was written once: nothing was doubled on the way.
		var all int64
		for _, n := range want {
			all += n
		}
		if got := int64(len(w.Read("totals"))); got != all {
			t.Errorf("%d records in the output, want %d", got, all)
		}
	})
}

// An instance whose network is cut is a zombie: what it goes on doing must not show.
func TestZombie(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 2, "totals": 1}, func(w *World) {
		zombie := w.Start(counting(), w.Config("app")).Ready()
		w.Send("words", "a=", "b=", "c=")
		w.Settled("app", "words")
		zombie.Cable.Unplug()
		w.Send("words", "a=", "b=", "c=")
		heir := w.Start(counting(), w.Config("app"))
		w.Settled("app", "words")
		if err := heir.Stop(); err != nil {
			t.Fatal(err)
		}
		w.Same("counts", w.Counts("totals"), map[string]int64{"a": 2, "b": 2, "c": 2})
		if n := len(w.Read("totals")); n != 6 {
			t.Errorf("%d records in the output, want 6", n)
		}
	})
}

func TestRunsOnce(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		r := w.Start(counting(), w.Config("app")).Ready()
		if err := r.Stop(); err != nil {
			t.Fatal(err)
		}
		if err := r.App.Run(w.T.Context()); !errors.Is(err, kolk.ErrClosed) {
			t.Errorf("second Run: %v", err)
		}
	})
}

// What a person has to mend is named, with the remedy, and Run ends.
func TestRefusedStarts(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		topics map[string]int32
		before func(w *World)
		want   []string
	}{
		"source missing": {map[string]int32{"totals": 1}, nil, []string{"topic words", "does not exist", "create it"}},
		"sink missing":   {map[string]int32{"words": 1}, nil, []string{"topic totals", "is written but does not exist"}},
		"changelog with other partitions": {map[string]int32{"words": 2, "totals": 1, "app-counts-changelog": 3}, nil,
			[]string{"app-counts-changelog", "3", "2"}},
		"changelog that deletes": {map[string]int32{"words": 2, "totals": 1}, func(w *World) {
			w.Create("app-counts-changelog", 2, "cleanup.policy", "delete")
		}, []string{"app-counts-changelog", "cleanup.policy", "kafka-configs"}},
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, test.topics, func(w *World) {
				if test.before != nil {
					test.before(w)
				}
				err := w.Start(counting(), w.Config("app")).Failed()
				topic, ok := errors.AsType[*kolk.TopicError](err)
				if !ok || topic.Remedy == "" {
					t.Fatalf("got %v", err)
				}
				for _, part := range test.want {
					if !strings.Contains(err.Error(), part) {
						t.Errorf("%q is not in: %v", part, err)
					}
				}
			})
		})
	}
}

func TestNoBroker(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		c := w.Config("app")
		c.Brokers = []string{"127.0.0.1:1"}
		err := w.Start(counting(), c).Failed()
		if !errors.Is(err, kolk.ErrUnreachable) || !strings.Contains(err.Error(), "127.0.0.1:1") {
			t.Errorf("got %v", err)
		}
	})
}

// Two processes on one StateDir: the second is refused, with the folder's name.
func TestStateDirInUse(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		c := w.Config("app")
		w.Start(counting(), c).Ready()
		err := w.Start(counting(), c).Failed()
		if !errors.Is(err, kolk.ErrStateDir) || !strings.Contains(err.Error(), c.StateDir) {
			t.Errorf("got %v", err)
		}
	})
}
