//go:build scenarios

package apptest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
	"github.com/twmb/franz-go/pkg/kgo"
)

// all reads all entries of a store.
func all[K comparable, V any](t *testing.T, r store.KeyValueReader[K, V]) map[K]V {
	t.Helper()
	out := make(map[K]V)
	for e, err := range r.All(t.Context()) {
		if err != nil {
			t.Fatal(err)
		}
		out[e.Key] = e.Value
	}
	return out
}

// Each of two instances answers for all keys, and says who has them.
func TestInstancesAnswerForEachOther(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 4, "totals": 1}, func(w *World) {
		var counts store.KeyValueHandle[string, int64]
		build := func() *topology.Builder {
			b := topology.NewUnordered()
			table := b.Stream(words).GroupByKey().Count("counts", store.FiniteKeys(1000))
			table.To(totals)
			counts = table.Store()
			return b
		}
		a := w.Reached(build(), w.Config("app"), 8001)
		b := w.Reached(build(), w.Config("app"), 8002)
		a.Ready()
		b.Ready()
		w.Wait(30 * time.Second)
		want := make(map[string]int64)
		for i := range 40 {
			key := fmt.Sprint("key ", i%10)
			w.Send("words", key+"=x")
			want[key]++
		}
		w.Settled("app", "words")
		w.Wait(time.Second)
		owners := make(map[string]int)
		for _, r := range []*Instance{a, b} {
			reader := r.App.Store(counts)
			if got := all(w.T, reader); !maps.Equal(got, want) {
				t.Errorf("read %v, want %v", got, want)
			}
			for key, n := range want {
				got, ok, err := reader.Get(w.T.Context(), key)
				if got != n || !ok || err != nil {
					t.Errorf("%s is %d, %v, %v; want %d", key, got, ok, err, n)
				}
				o, err := reader.Owner(w.T.Context(), key)
				if err != nil {
					t.Error(err)
				}
				if o.IsHere {
					owners[key]++
				}
			}
			if _, ok, err := reader.Get(w.T.Context(), "never written"); ok || err != nil {
				t.Errorf("a key that was never written: %v, %v", ok, err)
			}
		}
		for key := range want {
			if owners[key] != 1 {
				t.Errorf("%d instances say that they have %s", owners[key], key)
			}
		}
	})
}

// kinds are the stores of everyKind.
type kinds struct {
	counts   store.KeyValueHandle[string, int64]
	windows  store.WindowHandle[string, int64]
	sessions store.WindowHandle[string, int64]
	versions store.VersionedHandle[string, string]
	names    store.KeyValueHandle[string, string]
}

var values = topology.NewTopic("values", serde.String(), serde.String())

// everyKind has a store of every kind that can be read.
func everyKind() (*topology.Builder, kinds) {
	b := topology.NewUnordered()
	byWord := b.Stream(words).GroupByKey()
	counts := byWord.Count("counts", store.FiniteKeys(1000))
	counts.To(totals)
	names := topology.NewTopic("names", serde.String(), serde.String())
	return b, kinds{
		counts:   counts.Store(),
		windows:  byWord.Windowed(window.Tumbling(time.Second).Retain(time.Hour)).Count("windows").Store(),
		sessions: byWord.Sessions(window.Sessions(time.Hour)).Count("sessions").Store(),
		versions: b.VersionedTable("versions", values, store.FiniteKeys(1000), time.Hour).Store(),
		names:    b.GlobalTable("names", names, store.FiniteKeys(1000)).Store(),
	}
}

var kindKeys = []string{"a", "b", "c", "d", "e", "f"}

// sendKinds sends three records for each key to each topic.
func (w *World) sendKinds() {
	for i := range 3 {
		for _, key := range kindKeys {
			w.Send("words", key+"=x")
			w.Send("values", fmt.Sprintf("%s=%d", key, i))
			w.Send("names", fmt.Sprintf("%s=%d", key, i))
		}
	}
	w.Settled("app", "words", "values")
	w.Wait(2 * time.Second)
}

// read reads a key in every kind of store. It returns the first error.
func (k kinds) read(ctx context.Context, app *kolk.App, key string) (text string, err error) {
	count, _, err := app.Store(k.counts).Get(ctx, key)
	if err != nil {
		return "", err
	}
	sum := func(handle store.WindowHandle[string, int64]) (entries int, n int64) {
		for e, failed := range app.Store(handle).Fetch(ctx, key, time.UnixMilli(0), time.UnixMilli(math.MaxInt64)) {
			if err = errors.Join(err, failed); failed != nil {
				return 0, 0
			}
			one, ok, failed := app.Store(handle).Get(ctx, e.Key)
			if err = errors.Join(err, failed); failed == nil && (!ok || one != e.Value) {
				err = fmt.Errorf("%v is %d in a range, and %d, %v by itself", e.Key, e.Value, one, ok)
			}
			entries, n = entries+1, n+e.Value
		}
		return entries, n
	}
	windows, inWindows := sum(k.windows)
	sessions, inSessions := sum(k.sessions)
	if err != nil {
		return "", err
	}
	last, _, err := app.Store(k.versions).Get(ctx, key)
	if err != nil {
		return "", err
	}
	before, _, err := app.Store(k.versions).AsOf(ctx, key, last.From.Add(-time.Millisecond))
	if err != nil {
		return "", err
	}
	name, _, err := app.Store(k.names).Get(ctx, key)
	return fmt.Sprintf("%d, %d in %d windows, %d in %d sessions, %s after %s, %s", count, inWindows, windows, inSessions,
		sessions, last.Value, before.Value, name), err
}

const everyKindRead = "3, 3 in 3 windows, 3 in 1 sessions, 2 after 1, 2"

func (k kinds) check(w *World, what string, r *Instance) {
	w.T.Helper()
	for _, key := range kindKeys {
		if got, err := k.read(w.T.Context(), r.App, key); got != everyKindRead || err != nil {
			w.T.Errorf("%s: %s is %q, %v; want %q", what, key, got, err, everyKindRead)
		}
	}
	n := 0
	for _, err := range r.App.Store(k.windows).All(w.T.Context(), time.UnixMilli(0), time.UnixMilli(math.MaxInt64)) {
		if err != nil {
			w.T.Errorf("%s: %v", what, err)
		}
		n++
	}
	if n != 3*len(kindKeys) {
		w.T.Errorf("%s: %d windows", what, n)
	}
	for _, key := range []string{"", "never written", "\x00\xff<img src=x onerror=alert(1)>", "../../etc/passwd",
		strings.Repeat("k", 100_000)} {
		if got, err := k.read(w.T.Context(), r.App, key); got != "0, 0 in 0 windows, 0 in 0 sessions,  after , " ||
			err != nil {
			w.T.Errorf("%s: %.20q, which was never written, is %q, %v", what, key, got, err)
		}
	}
}

// Every kind of store is read while another instance restores it, after it has moved there and back,
// and after the disk was lost.
func TestEveryKindOfStoreIsReadWhereverItIs(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 2, "values": 2, "names": 1, "totals": 1}, func(w *World) {
		b, k := everyKind()
		first := w.Reached(b, w.Config("app"), 8001).Ready()
		if _, err := k.read(w.T.Context(), first.App, "a"); err != nil {
			w.T.Errorf("an empty store: %v", err)
		}
		w.sendKinds()
		k.check(w, "the only instance", first)

		held := make(chan struct{})
		free := sync.OnceFunc(func() { close(held) })
		defer free()
		c := w.withoutWarmUps(w.Config("app"))
		c.Hooks = &kolk.Hooks{OnRestore: func(p kolk.RestoreProgress) {
			if p.Store != "names" { // the global table is copied before the instance joins
				<-held
			}
		}}
		b, _ = everyKind()
		second := w.Reached(b, c, 8002)
		w.Wait(30 * time.Second)
		restoring := 0
		for _, key := range kindKeys {
			switch got, err := k.read(w.T.Context(), first.App, key); {
			case errors.Is(err, store.ErrRestoring):
				restoring++
			case err != nil || got != everyKindRead:
				w.T.Errorf("during the restore: %s is %q, %v", key, got, err)
			}
		}
		if restoring == 0 {
			w.T.Error("no key is being restored")
		}
		free()
		second.Ready()
		w.Wait(time.Second)
		k.check(w, "after the move, the first instance", first)
		k.check(w, "after the move, the second instance", second)

		if err := first.Stop(); err != nil {
			w.T.Error(err)
		}
		if _, err := k.read(w.T.Context(), first.App, "a"); !errors.Is(err, kolk.ErrClosed) {
			w.T.Errorf("an instance that has stopped: %v", err)
		}
		w.Wait(30 * time.Second)
		k.check(w, "after the move back", second)
		if err := second.Stop(); err != nil {
			w.T.Error(err)
		}
		b, k = everyKind()
		k.check(w, "after the disk was lost", w.Reached(b, w.Config("app"), 8003).Ready())
	})
}

// pairs writes two entries for each record.
type pairs struct {
	rows store.KeyValue[string, string]
}

var pairRows = store.NewKeyValue("pairs", serde.String(), serde.String(), store.FiniteKeys(2))

func (p *pairs) Init(ctx *processor.Context[string, string]) error {
	p.rows = ctx.Store(pairRows)
	return nil
}

func (p *pairs) Process(_ *processor.Context[string, string], r processor.Record[string, string]) error {
	p.rows.Put("left", r.Value)
	p.rows.Put("right", r.Value)
	return nil
}

// A range shows a moment between two commits, whatever is written meanwhile. A slow loop stops nobody.
func TestRangeShowsOneCommit(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "values": 1, "totals": 1}, func(w *World) {
		b := topology.NewUnordered()
		b.Stream(words).Process("pairs", func() *pairs { return new(pairs) }, pairRows).To(totalsAsText)
		rows := b.Table("rows", values, store.FiniteKeys(100_000)).Store()
		c := w.Config("app")
		c.Memory = 512 << 20 // so that the rows stay in memory until the next checkpoint
		r := w.Start(b, c).Ready()

		const many = 20_000
		fill := func(value string) {
			for i := range many {
				r := &kgo.Record{Topic: "values", Key: fmt.Appendf(nil, "%06d", i), Value: []byte(value)}
				w.Client.Produce(w.T.Context(), r, nil)
			}
			if err := w.Client.Flush(w.T.Context()); err != nil {
				w.T.Fatal(err)
			}
			w.Settled("app", "values")
		}
		old := strings.Repeat("old ", 75) // too much to copy: the range is read from a checkpoint
		fill(old)
		n := 0
		for e, err := range r.App.Store(rows).All(w.T.Context()) {
			if err != nil {
				w.T.Fatal(err)
			}
			if e.Value != old || e.Key != fmt.Sprintf("%06d", n) {
				w.T.Fatalf("row %d is %s=%.10s", n, e.Key, e.Value)
			}
			if n++; n%(many/4) == 0 {
				fill(fmt.Sprint("new ", n))
				w.Wait(11 * time.Second) // and a checkpoint takes the new rows
			}
		}
		if n != many {
			w.T.Errorf("%d rows, want %d", n, many)
		}

		var sender sync.WaitGroup
		sender.Go(func() {
			for i := range 300 {
				w.Send("words", fmt.Sprint("k=", i))
				<-time.After(7 * time.Millisecond)
			}
		})
		seen := make(map[string]bool)
		for range 200 {
			both := all(w.T, r.App.Store(pairRows))
			if both["left"] != both["right"] {
				w.T.Errorf("half a commit: %v", both)
			}
			seen[both["left"]] = true
			<-time.After(13 * time.Millisecond)
		}
		sender.Wait()
		if len(seen) < 10 {
			w.T.Errorf("only %d different states were read", len(seen))
		}
	})
}

// A loop over a global table does not keep old rows on the disk for ever.
func TestSlowLoopOverGlobalTableEnds(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "values": 1, "names": 1, "totals": 1}, func(w *World) {
		b, k := everyKind()
		for i := range 100 {
			w.Send("names", fmt.Sprintf("%d=x", i))
		}
		r := w.Start(b, w.Config("app")).Ready()
		w.Wait(time.Minute) // until a checkpoint has the rows
		n, failed := 0, error(nil)
		for _, err := range r.App.Store(k.names).All(w.T.Context()) {
			if n++; n == 1 {
				w.Wait(6 * time.Minute)
			}
			failed = err
		}
		if failed == nil || !strings.Contains(failed.Error(), "smaller ranges") {
			t.Errorf("%d entries, error %v", n, failed)
		}
	})
}

var totalsAsText = topology.NewTopic("totals", serde.String(), serde.String())

// An instance does not keep the state of a moment for a reader elsewhere that takes nothing.
func TestStalledReaderIsCutOff(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"values": 1, "totals": 1}, func(w *World) {
		var rows store.KeyValueHandle[string, string]
		build := func() *topology.Builder {
			b := topology.NewUnordered()
			table := b.Table("rows", values, store.FiniteKeys(100_000))
			table.Stream().To(totalsAsText)
			rows = table.Store()
			return b
		}
		a := w.Reached(build(), w.Config("app"), 8001).Ready()
		b := w.Reached(build(), w.Config("app"), 8002).Ready()
		for i := range 2000 {
			r := &kgo.Record{Topic: "values", Key: fmt.Appendf(nil, "%06d", i), Value: make([]byte, 100)}
			w.Client.Produce(w.T.Context(), r, nil)
		}
		if err := w.Client.Flush(w.T.Context()); err != nil {
			w.T.Fatal(err)
		}
		w.Settled("app", "values")
		w.Wait(time.Second)
		for _, r := range []*Instance{a, b} {
			o, err := r.App.Store(rows).Owner(w.T.Context(), "000000")
			if err != nil {
				w.T.Fatal(err)
			}
			n, failed := 0, error(nil)
			for _, err := range r.App.Store(rows).All(w.T.Context()) {
				if n++; n == 1 {
					w.Wait(time.Minute)
				}
				failed = err
			}
			if o.IsHere && (n != 2000 || failed != nil) || !o.IsHere && failed == nil {
				w.T.Errorf("here %v: %d rows, error %v", o.IsHere, n, failed)
			}
		}
	})
}

// Health says why some keys cannot be read from other instances.
func TestHealthNamesInstancesWithoutAddress(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 4, "totals": 1}, func(w *World) {
		b := topology.NewUnordered()
		table := b.Stream(words).GroupByKey().Count("counts", store.FiniteKeys(1000))
		table.To(totals)
		first := w.Start(b, w.Config("app")).Ready()
		w.Start(counting(), w.Config("app")).Ready()
		w.Wait(30 * time.Second)
		if n := first.App.Health().Notices; len(n) > 0 {
			t.Errorf("before the first question: %v", n)
		}
		failed := make(map[bool]int)
		for _, key := range []string{"a", "b", "c", "d", "e", "f", "g", "h"} {
			_, _, err := first.App.Store(table.Store()).Get(t.Context(), key)
			if err != nil && !errors.Is(err, store.ErrUnreachable) {
				t.Error(err)
			}
			failed[err != nil]++
		}
		n := first.App.Health().Notices
		if len(failed) != 2 || len(n) != 1 || !strings.Contains(n[0].Remedy, "HTTP.URL") {
			t.Errorf("answers %v, notices %v", failed, n)
		}
		w.Wait(11 * time.Minute)
		if n := first.App.Health().Notices; len(n) > 0 {
			t.Errorf("long after the last question: %v", n)
		}
	})
}
