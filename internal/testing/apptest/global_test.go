//go:build scenarios

package apptest

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/store/badgerstore"
	"github.com/kolkstreams/kolk/topology"
)

var (
	colors  = topology.NewTopic("colors", serde.String(), serde.String())
	painted = topology.NewTopic("painted", serde.String(), serde.String())
)

// painting looks up the values of words.
func painting(opts ...topology.TableOption) *topology.Builder {
	b := topology.NewUnordered()
	table := b.GlobalTable("palette", colors, store.FiniteKeys(100), opts...)
	b.Stream(words).LeftJoinGlobal(table, func(_, v string) (string, bool) {
		return v, v != ""
	}, func(v string, color *string) string {
		if color == nil {
			return v + " has none"
		}
		return v + " is " + *color
	}).To(painted)
	return b
}

func (w *World) painted() (out []string) {
	w.T.Helper()
	for _, r := range w.Read("painted") {
		out = append(out, string(r.Value))
	}
	return out
}

func (w *World) paints(want ...string) {
	w.T.Helper()
	w.Settled("paint", "words")
	got := w.painted()
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		w.T.Fatalf("got %q, want %q", got, want)
	}
}

// A global table is complete before the first record, follows its topic, and comes back from disk,
// or from its topic if the disk is lost.
func TestGlobalTable(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 4, "colors": 3, "painted": 1}, func(w *World) {
		for i := range 200 {
			w.Send("colors", fmt.Sprintf("c%d=old", i))
			w.Send("colors", fmt.Sprintf("c%d=v%d", i, i))
		}
		w.Send("words", "a=c0", "b=c99", "c=c199", "d=nothing", "e=")
		c := w.Config("paint")
		c.Workers = 2
		r := w.Start(painting(), c).Ready()
		want := []string{"c0 is v0", "c99 is v99", "c199 is v199", "nothing has none", " has none"}
		w.paints(want...)

		w.Send("colors", "c0=new")
		if err := w.Client.ProduceSync(w.T.Context(), &kgo.Record{Topic: "colors", Key: []byte("c99")},
			&kgo.Record{Topic: "colors", Value: []byte("no key")}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		w.Wait(5 * time.Second)
		w.Send("words", "a=c0", "b=c99")
		want = append(want, "c0 is new", "c99 has none")
		w.paints(want...)
		if err := r.Stop(); err != nil {
			t.Fatal(err)
		}

		// What is on disk is not read again: the topic does not have it any more.
		w.truncate("colors")
		w.Send("colors", "c1=newer")
		r = w.Start(painting(), c).Ready()
		w.Send("words", "a=c0", "b=c1", "c=c2", "d=c99")
		want = append(want, "c0 is new", "c1 is newer", "c2 is v2", "c99 has none")
		w.paints(want...)
		if err := r.Stop(); err != nil {
			t.Fatal(err)
		}

		c.StateDir = w.T.TempDir()
		w.Start(painting(), c).Ready()
		w.Send("words", "a=c1", "b=c2")
		w.paints(append(want, "c1 is newer", "c2 has none")...)
	})
}

// truncate deletes all records of a topic.
func (w *World) truncate(topic string) {
	w.T.Helper()
	ends, err := w.Admin.ListEndOffsets(w.T.Context(), topic)
	if err != nil {
		w.T.Fatal(err)
	}
	offsets := make(kadm.Offsets)
	ends.Each(func(o kadm.ListedOffset) { offsets.AddOffset(o.Topic, o.Partition, o.Offset, -1) })
	if _, err := w.Admin.DeleteRecords(w.T.Context(), offsets); err != nil {
		w.T.Fatal(err)
	}
}

// A topic that was made anew does not go with what is on disk.
func TestGlobalTableOfAnotherTopic(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "colors": 1, "painted": 1}, func(w *World) {
		w.Send("colors", "c0=old", "c1=old")
		c := w.Config("paint")
		if err := w.Start(painting(), c).Ready().Stop(); err != nil {
			t.Fatal(err)
		}
		if _, err := w.Admin.DeleteTopics(w.T.Context(), "colors"); err != nil {
			t.Fatal(err)
		}
		w.Create("colors", 1)
		w.Client.PurgeTopicsFromClient("colors")
		w.Wait(time.Second)
		w.Send("colors", "c0=new", "c2=new", "c3=new")
		w.Start(painting(), c).Ready()
		w.Send("words", "a=c0", "a=c1")
		w.paints("c0 is new", "c1 has none")
	})
}

// Rows in partitions that the topic gets while the application runs are found, also after a
// restart.
func TestGlobalTableReadsNewPartitions(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "colors": 1, "painted": 1}, func(w *World) {
		c := w.Config("paint")
		r := w.Start(painting(), c).Ready()
		w.Send("colors", "c0=old")
		if _, err := w.Admin.UpdatePartitions(w.T.Context(), 8, "colors"); err != nil {
			t.Fatal(err)
		}
		w.Client.ForceMetadataRefresh()
		w.Wait(time.Second)
		var want []string
		for i := range 20 {
			w.Send("colors", fmt.Sprintf("c%d=v%d", i, i))
		}
		w.Wait(2 * time.Minute) // clients look for new partitions each minute
		ask := func() {
			for i := range 20 {
				w.Send("words", fmt.Sprintf("a=c%d", i))
				want = append(want, fmt.Sprintf("c%d is v%d", i, i))
			}
			w.paints(want...)
		}
		ask()
		if err := r.Stop(); err != nil {
			t.Fatal(err)
		}
		r = w.Start(painting(), c).Ready()
		ask()
		if err := r.Stop(); err != nil {
			t.Fatal(err)
		}
		c.StateDir = w.T.TempDir()
		w.Start(painting(), c).Ready()
		ask()
	})
}

// What cannot be is said.
func TestGlobalTableFaults(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "painted": 1}, func(w *World) {
		err := w.Start(painting(), w.Config("paint")).Failed()
		if fault, ok := errors.AsType[*kolk.TopicError](err); !ok || fault.Topic != "colors" ||
			!strings.Contains(err.Error(), `copied to global table "palette" but does not exist`) {
			t.Errorf("a topic that does not exist: %v", err)
		}
	})
	numbers := topology.NewTopic("colors", serde.String(), serde.Int64())
	build := func(opts ...topology.TableOption) *topology.Builder {
		b := topology.NewUnordered()
		table := b.GlobalTable("palette", numbers, store.FiniteKeys(100), opts...)
		b.Stream(words).JoinGlobal(table, func(_, v string) (string, bool) {
			return v, true
		}, func(v string, n int64) string { return fmt.Sprint(v, " is ", n) }).To(painted)
		return b
	}
	Run(t, map[string]int32{"words": 1, "colors": 1, "painted": 1}, func(w *World) {
		w.Send("colors", "a=12345678", "b=no number")
		err := w.Start(build(), w.Config("paint")).Failed()
		if err == nil || !strings.Contains(err.Error(), "record colors/0@1") {
			t.Errorf("a record that cannot be read: %v", err)
		}
		c := w.Config("paint")
		drops := make(chan kolk.Drop, 10)
		c.Hooks = &kolk.Hooks{OnDrop: func(d kolk.Drop) { drops <- d }}
		w.Start(build(topology.OnError(topology.Skip)), c).Ready()
		w.Send("words", "x=a")
		w.paints(fmt.Sprint("a is ", int64(0x3132333435363738)))
		if d := <-drops; d.Task != "global" || d.Reason != "skipped" || d.Source.Offset != 1 {
			t.Errorf("dropped %+v", d)
		}
	})
	top, err := painting().Build()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := kolk.New(top, kolk.Config{Application: "paint", Brokers: []string{"b"}}); err == nil ||
		!strings.Contains(err.Error(), `store "palette" is kept on disk`) {
		t.Errorf("no StateDir: %v", err)
	}
}

// A start brings the local copy of a global table up to date, and is stopped on the way. The copy
// is then as old as before. It must not be trusted for another life of deletes: those that it lacks
// are compacted away by then, and their rows would come back.
func TestInterruptedCopyDoesNotMakeAGlobalTableYoung(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "colors": 1, "painted": 1}, func(w *World) {
		c := w.Config("paint")
		c.Memory = 8 << 20 // so that rows are written to disk on the way
		w.Send("colors", "c0=old")
		if err := w.Start(painting(), c).Ready().Stop(); err != nil {
			t.Fatal(err)
		}
		complete := time.Now()
		w.Wait(3 * time.Hour)
		for i := range 100 {
			w.produce("colors", fmt.Appendf(nil, "c%d", i), noise(150_000), time.Now().UnixMilli())
		}
		w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Fetch}, Topic: "colors", Err: kerr.NotLeaderForPartition, Count: -1,
			When: func(q kmsg.Request) bool {
				topics := q.(*kmsg.FetchRequest).Topics
				return len(topics) > 0 && topics[0].Partitions[0].FetchOffset > 20
			}})
		r := w.Start(painting(), c)
		w.Wait(10 * time.Second)
		if err := r.Stop(); err != nil {
			t.Fatal(err)
		}
		disk, err := badgerstore.Open(filepath.Join(c.StateDir, "paint", "globals", "palette"), badgerstore.Config{MinFree: -1})
		if err != nil {
			t.Fatal(err)
		}
		defer disk.Close(true)
		saved, err := meta.DecodeCheckpoint(disk.Data())
		if err != nil {
			t.Fatal(err)
		}
		if next := saved.Stores["0"].Next; next < 2 || next > 100 {
			t.Errorf("the copy goes up to offset %d; the test wants it to stop on the way", next)
		}
		if at := time.UnixMilli(saved.At); at.After(complete) {
			t.Errorf("the copy is dated %v, and was last complete at %v", at, complete)
		}
	})
}

// The leader of a global table's topic is away for a while when the application starts.
func TestGlobalTableWaitsForBroker(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "colors": 1, "painted": 1}, func(w *World) {
		w.Send("colors", "c0=blue")
		var since time.Time
		w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.ListOffsets}, Topic: "colors", Err: kerr.NotLeaderForPartition,
			Count: -1, When: func(kmsg.Request) bool {
				if since.IsZero() {
					since = time.Now()
				}
				return time.Since(since) < 45*time.Second
			}})
		w.Start(painting(), w.Config("paint")).Ready()
		w.Send("words", "a=c0")
		w.paints("c0 is blue")
	})
}
