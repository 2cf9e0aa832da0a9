//go:build scenarios

package apptest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/store/badgerstore"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// hold opens a transaction of somebody else's on a partition: a restore cannot get past it. The
// result ends it.
func (w *World) hold(topic string, partition int32) (release func()) {
	w.T.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(w.Fake.ListenAddrs()...), kgo.Dialer(w.Net.DialContext),
		kgo.TransactionalID("somebody"),
		kgo.TransactionTimeout(10*time.Minute), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))
	if err != nil {
		w.T.Fatal(err)
	}
	if err := cl.BeginTransaction(); err != nil {
		w.T.Fatal(err)
	}
	if err := cl.ProduceSync(w.T.Context(), &kgo.Record{Topic: topic, Partition: partition, Key: []byte("theirs"),
		Value: eight(99)}).FirstErr(); err != nil {
		w.T.Fatal(err)
	}
	return func() {
		w.T.Helper()
		if err := cl.EndTransaction(context.Background(), kgo.TryAbort); err != nil {
			w.T.Fatal(err)
		}
		cl.Close()
	}
}

// countingTwice has two stores in one task.
func countingTwice() *topology.Builder {
	b := topology.NewUnordered()
	s := b.Stream(words)
	s.GroupByKey().Count("first", store.FiniteKeys(1000)).To(totals)
	s.GroupByKey().Count("second", store.FiniteKeys(1000))
	return b
}

// A bulk load that is interrupted leaves nothing: neither rows, nor a position past rows that were
// thrown away with it, nor a checkpoint. So the next start loads the rows in bulk too.
func TestInterruptedBulkLoad(t *testing.T) {
	t.Parallel()
	counting := func() *topology.Builder {
		b := topology.NewUnordered()
		s := b.Stream(words)
		s.GroupByKey().Windowed(window.Tumbling(time.Hour)).Count("hours")
		s.GroupByKey().Count("first", store.FiniteKeys(1000)).To(totals)
		s.GroupByKey().Count("second", store.FiniteKeys(1000))
		return b
	}
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		c := w.Config("app")
		w.version(counting(), c, "a=", "b=", "a=")
		release := w.hold("app-second-changelog", 0)
		c.StateDir = t.TempDir()
		r := w.Start(counting(), c)
		w.Wait(5 * time.Second)
		if h := r.App.Health(); h.State != kolk.Restoring {
			t.Fatalf("state is %v", h.State)
		}
		if err := r.Stop(); err != nil {
			t.Fatal(err)
		}
		release()
		dirs, err := filepath.Glob(filepath.Join(c.StateDir, "app", "tasks", "*_0"))
		if err != nil || len(dirs) != 1 {
			t.Fatalf("the tasks have the folders %q, %v", dirs, err)
		}
		disk, err := badgerstore.Open(dirs[0], badgerstore.Config{MinFree: -1})
		if err != nil {
			t.Fatal(err)
		}
		if data := disk.Data(); data != nil {
			t.Errorf("the interrupted load has left the checkpoint %s", data)
		}
		if err := disk.Close(true); err != nil {
			t.Fatal(err)
		}
		w.version(counting(), c, "a=")
		want := map[string]int64{"a": 3, "b": 1}
		w.Same("first", w.Counts("app-first-changelog"), want)
		w.Same("second", w.Counts("app-second-changelog"), want)
	})
}

// slow takes its time for each record, and stops when its context ends, as a processor that calls
// another service does.
type slow struct{ takes time.Duration }

func (s slow) Process(ctx *processor.Context[string, string], r processor.Record[string, string]) error {
	select {
	case <-time.After(s.takes):
	case <-ctx.Context().Done():
		return ctx.Context().Err()
	}
	ctx.Forward(r)
	return nil
}

// hanging waits for something else when it begins, or when it ends. It does not wait for nil.
type hanging struct {
	begins, ends <-chan struct{}
	task         string // that waits to begin; empty is any
}

func (h hanging) Init(ctx *processor.Context[string, string]) error {
	if h.begins != nil && (h.task == "" || h.task == ctx.TaskID()) {
		<-h.begins
	}
	return nil
}

func (h hanging) Process(ctx *processor.Context[string, string], r processor.Record[string, string]) error {
	ctx.Forward(r)
	return nil
}

func (h hanging) Close() error {
	if h.ends != nil {
		<-h.ends
	}
	return nil
}

// One of two tasks goes to another instance, while user code takes long to begin or to end. The
// other instance gets the task at once, and the task that stays goes on.
func TestRebalanceDoesNotWaitForUserCode(t *testing.T) {
	t.Parallel()
	texts := topology.NewTopic("texts", serde.String(), serde.String())
	for _, begins := range []bool{true, false} {
		t.Run(fmt.Sprint("begins ", begins), func(t *testing.T) {
			Run(t, map[string]int32{"words": 2, "texts": 1}, func(w *World) {
				run := func(h hanging) *Instance {
					b := topology.NewUnordered()
					b.Stream(words).Process("hanging", func() hanging { return h }).To(texts)
					return w.Start(b, w.Config("app"))
				}
				until := make(chan struct{})
				end := sync.OnceFunc(func() { close(until) })
				defer end()
				hangs, want := hanging{begins: until}, 1 // only the task that has moved can run
				if !begins {
					hangs, want = hanging{ends: until}, 2
				}
				first := run(hangs)
				w.Wait(5 * time.Second)
				second := run(hanging{})
				w.Wait(10 * time.Second)
				w.Send("words", "a=", "d=")
				w.Wait(5 * time.Second)
				if n := len(w.Read("texts")); n != want {
					t.Errorf("%d records after 15 s, want %d", n, want)
				}
				end()
				w.Settled("app", "words")
				for _, r := range []*Instance{first, second} {
					if err := r.Stop(); err != nil {
						t.Error(err)
					}
				}
			})
		})
	}
}

// An instance stops while the user code of one task does not return. The other tasks commit what
// they have done.
func TestStopCommitsAlthoughATaskHangs(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 2, "texts": 1}, func(w *World) {
		until := make(chan struct{})
		end := sync.OnceFunc(func() { close(until) })
		defer end()
		b := topology.NewUnordered()
		b.Stream(words).Process("hanging", func() hanging { return hanging{begins: until, task: "0_1"} }).To(texts)
		c := w.Config("app")
		c.Guarantee, c.CloseTimeout = kolk.AtLeastOnce, 10*time.Second // the next commit is after 30 s
		r := w.Start(b, c)
		w.Wait(5 * time.Second)
		w.Send("words", "a=", "d=")
		w.Wait(time.Second)
		if err := r.Stop(); err == nil {
			t.Error("Run does not say that a task was not closed")
		}
		committed, err := w.Admin.FetchOffsets(w.T.Context(), "app")
		if err != nil {
			t.Fatal(err)
		}
		if o, _ := committed.Lookup("words", 0); o.At != 1 {
			t.Errorf("offset %d is committed, want 1", o.At)
		}
		end()
		w.Wait(time.Minute) // what hung ends after all
	})
}

// The context of a processor lasts as long as its task: neither the end of Run nor a rebalance
// makes records fail that are being processed.
func TestContextOfProcessors(t *testing.T) {
	t.Parallel()
	texts := topology.NewTopic("texts", serde.String(), serde.String())
	b := func() *topology.Builder {
		b := topology.NewUnordered()
		b.Stream(words).Process("slow", func() slow { return slow{300 * time.Millisecond} }).To(texts)
		return b
	}
	Run(t, map[string]int32{"words": 2, "texts": 1}, func(w *World) {
		c := w.Config("app")
		var failed atomic.Int64
		c.Hooks = &kolk.Hooks{OnCommit: func(_ int, _ time.Duration, err error) {
			if err != nil {
				failed.Add(1)
			}
		}}
		first := w.Start(b(), c).Ready()
		for range 20 {
			w.Send("words", "a=", "b=", "c=")
		}
		w.Wait(time.Second)
		second := w.Start(b(), w.Config("app")).Ready()
		w.Wait(5 * time.Second)
		if h := first.App.Health(); h.State != kolk.Running || len(h.Tasks) != 1 {
			t.Fatalf("the first instance: %v, %d tasks, %v", h.State, len(h.Tasks), h.Err)
		}
		before := len(w.Read("texts"))
		if err := first.Stop(); err != nil {
			t.Errorf("the first instance ended with: %v", err)
		}
		if n := len(w.Read("texts")); n <= before {
			t.Error("what was being processed was not committed")
		}
		if n := failed.Load(); n > 0 {
			t.Errorf("%d commits failed", n)
		}
		w.Settled("app", "words")
		if err := second.Stop(); err != nil {
			t.Fatal(err)
		}
		if n := len(w.Read("texts")); n != 60 {
			t.Errorf("%d records, want 60", n)
		}
	})
}

// An instance that stops while others join hands nothing over before it has committed: what it
// writes after that would be counted twice.
func TestStopWhileOthersJoin(t *testing.T) {
	t.Parallel()
	for _, g := range []kolk.Guarantee{kolk.ExactlyOnce, kolk.AtLeastOnce} {
		b := func() *topology.Builder {
			b := topology.NewUnordered()
			b.Stream(words).Process("slow", func() slow { return slow{8 * time.Second} }).GroupByKey().
				Count("counts", store.FiniteKeys(10)).To(totals)
			return b
		}
		Run(t, map[string]int32{"words": 2, "totals": 1}, func(w *World) {
			c := w.Config("app")
			c.Guarantee, c.CommitEvery, c.TransactionTimeout = g, time.Second, time.Minute
			first := w.Start(b(), c).Ready()
			for range 4 {
				w.Send("words", "d=") // on the partition that moves
			}
			w.Wait(time.Second)
			second := c
			second.StateDir = t.TempDir()
			heir := w.Start(b(), second)
			if err := first.Stop(); err != nil {
				t.Error(err)
			}
			w.Settled("app", "words", "app-counts-repartition")
			if err := heir.Stop(); err != nil {
				t.Fatal(err)
			}
			w.Same("counts", w.Counts("totals"), map[string]int64{"d": 4})
		})
	}
}

// A transaction whose end gets no answer for longer than a revocation may take: the callback goes
// on without it, the worker goes on when it is known how it has ended, and nothing is lost or
// doubled.
func TestRevokeWhileEndIsUnknown(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 2, "totals": 1}, func(w *World) {
		c := w.Config("app")
		// the commit of the revocation is the one that gets no answer
		c.CommitEvery, c.TransactionTimeout = 30*time.Second, time.Minute
		first := w.Start(counting(), c).Ready()
		w.Send("words", "a=", "d=")
		w.Settled("app", "words")
		var down time.Time
		var id string // of the worker whose transaction it is
		cut := func(of string) (kmsg.Response, error, bool) {
			w.Fake.KeepControl()
			if of != id || time.Now().After(down) {
				return nil, nil, false
			}
			return nil, errors.New("cut"), true
		}
		w.Fake.ControlKey(int16(kmsg.EndTxn), func(r kmsg.Request) (kmsg.Response, error, bool) {
			of := r.(*kmsg.EndTxnRequest).TransactionalID
			if id == "" {
				id, down = of, time.Now().Add(50*time.Second)
			}
			return cut(of)
		})
		w.Fake.ControlKey(int16(kmsg.InitProducerID), func(r kmsg.Request) (kmsg.Response, error, bool) {
			return cut(*r.(*kmsg.InitProducerIDRequest).TransactionalID)
		})
		w.Send("words", "a=", "d=")
		w.Wait(time.Second)
		second := w.Start(counting(), w.Config("app"))
		w.Wait(2 * time.Minute)
		w.Send("words", "a=", "d=")
		w.Settled("app", "words")
		for _, r := range []*Instance{first, second} {
			if h := r.App.Health(); h.State != kolk.Running || len(h.Tasks) != 1 {
				t.Errorf("%v, %d tasks, %v", h.State, len(h.Tasks), h.Err)
			}
		}
		for _, r := range []*Instance{first, second} {
			if err := r.Stop(); err != nil {
				t.Error(err)
			}
		}
		w.Same("counts", w.Counts("totals"), map[string]int64{"a": 3, "d": 3})
		if n := len(w.Read("totals")); n != 6 {
			t.Errorf("%d records in the output, want 6", n)
		}
	})
}

// How far a local store goes is known after every clean stop, also after one without any input.
func TestReachIsKept(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		c := w.Config("app")
		for range 3 {
			r := w.Start(counting(), c).Ready()
			if w.sends["words"] == 0 {
				w.Send("words", "a=", "b=")
			}
			w.Settled("app", "words")
			if err := r.Stop(); err != nil {
				t.Fatal(err)
			}
			files, err := filepath.Glob(filepath.Join(c.StateDir, "app", "tasks", "*_0.reach"))
			if err != nil || len(files) != 1 {
				t.Fatalf("files %v, %v", files, err)
			}
			text, err := os.ReadFile(files[0])
			if err != nil {
				t.Fatal(err)
			}
			first, _, _ := strings.Cut(string(text), "\n")
			if n, err := strconv.Atoi(first); err != nil || n < 2 {
				t.Errorf("the store goes up to %q, %v", first, err)
			}
		}
	})
}

// asks asks for a commit at one record.
type asks struct{}

func (asks) Process(ctx *processor.Context[string, string], r processor.Record[string, string]) error {
	if r.Value == "commit" {
		ctx.RequestCommit()
	}
	ctx.Forward(r)
	return nil
}

// A commit that is asked for comes soon, not when the input has been worked off.
func TestRequestedCommit(t *testing.T) {
	t.Parallel()
	texts := topology.NewTopic("texts", serde.String(), serde.String())
	Run(t, map[string]int32{"words": 1, "texts": 1}, func(w *World) {
		w.Send("words", "a=", "a=commit", "a=", "a=", "a=")
		b := topology.NewUnordered()
		b.Stream(words).Process("slow", func() slow { return slow{time.Second} }).
			Process("asks", func() asks { return asks{} }).To(texts)
		c := w.Config("app")
		c.CommitEvery, c.TransactionTimeout = 30*time.Second, time.Minute
		w.Start(b, c).Ready()
		w.Wait(2500 * time.Millisecond)
		if n := len(w.Read("texts")); n != 2 {
			t.Errorf("%d records are committed, want 2", n)
		}
	})
}
