//go:build scenarios

package apptest

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// The left row gets another foreign key each time that the right task is about to answer.
func TestTokenWaitsForTheAnswerThatReplacesAStaleOne(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		var length, until atomic.Int64
		next := func() string { return strings.Repeat("x", int(length.Add(1))) }
		b, few := topology.NewUnordered(), store.FiniteKeys(10)
		right := b.Table("right", totals, few).MapValues(func(n int64) int64 {
			if length.Load() < until.Load() {
				w.Send("words", "k="+next())
				<-time.After(300 * time.Millisecond)
			}
			return n
		})
		foreignKey := func(_, v string) (string, bool) { return fmt.Sprint("r", len(v)%100), true }
		joined := b.Table("left", words, few).JoinForeign("fk", right, foreignKey,
			func(v string, _ int64) int64 { return int64(len(v)) }).Stored("joined")
		near := joined.Store()
		far := joined.Stream().Repartition("on").GroupByKey().Reduce("far", few, func(_, v int64) int64 { return v }).Store()
		c := w.Config("app")
		c.Workers = 3
		a := w.Start(b, c).Ready()
		for i := range 100 {
			_, err := a.App.Send(w.T.Context(), totals, fmt.Sprint("r", i), 7)
			w.OK(err)
		}
		w.Wait(time.Second)
		for _, s := range []store.KeyValueHandle[string, int64]{near, near, far} {
			want := until.Add(5)
			w.reads(a.sent("k", next()), a.App.Store(s), "k", int(want))
		}
		until.Add(1000)
		if _, _, err := a.App.Store(near).Get(a.sent("k", next()), "k"); !strings.Contains(fmt.Sprint(err), "change faster") {
			t.Errorf("of a row that never rests: %v", err)
		}
		until.Store(0)
	})
}

func TestTokensFollowTopicsThatRecordsChoose(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 2, "values": 2, "last": 2, "held": 1}, func(w *World) {
		topic := func(name string) topology.Topic[string, string] {
			return topology.NewTopic(name, serde.String(), serde.String())
		}
		b, chosen, byValue := topology.NewUnordered(), topic("chosen"), func(_, v string) string { return v }
		counts := b.Stream(topic("last")).GroupByKey().Count("counts", store.FiniteKeys(9)).Store()
		b.Stream(values).ToEach(chosen, byValue)
		b.Stream(words).ToEach(chosen, func(_, _ string) string { return "values" })
		b.Stream(topic("held")).InOrder("sorted", time.Minute).ToEach(chosen, byValue)
		a := w.Start(b, w.Config("app")).Ready()
		for i := range 3 {
			w.reads(a.sent("k", "last"), a.App.Store(counts), "k", i+1)
		}
		if _, _, err := a.App.Store(counts).Get(store.After(w.T.Context(), "held::0:0"), "k"); !strings.Contains(fmt.Sprint(err), "until event time") {
			t.Errorf("behind InOrder: %v", err)
		}
	})
}

func TestOtherWritersOfAChosenTopicCommitForACaller(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 2, "values": 1}, func(w *World) {
		b, c := topology.NewUnordered(), w.Config("app")
		b.Stream(words).ToEach(topology.NewTopic("chosen", serde.String(), serde.String()), func(_, _ string) string { return "values" })
		all := b.GlobalTable("all", values, store.FiniteKeys(99)).Store()
		c.Workers, c.CommitEvery = 2, 3*time.Second
		a := w.Start(b, c).Ready()
		for i := range 5 {
			for k := range 8 {
				a.sent(fmt.Sprint(k), "unawaited")
			}
			w.Wait(200 * time.Millisecond)
			began, want := time.Now(), fmt.Sprint(i)
			if got, _, err := a.App.Store(all).Get(a.sent("k", want), "k"); got != want || time.Since(began) > time.Second {
				t.Errorf("%q, %v after %v; want %s", got, err, time.Since(began), want)
			}
		}
	})
}

type unsteadyKeys struct {
	serde.Serde[string]
	failures *atomic.Int64
}

func (s unsteadyKeys) Decode(b []byte) (string, error) {
	if s.failures.Add(-1) >= 0 {
		return "", &serde.Outage{Err: errors.New("the registry is down")}
	}
	return string(b), nil
}

type keyCounter struct {
	keys store.KeyValueHandle[string, string]
}

func (p keyCounter) Process(ctx *processor.Context[string, int64], r processor.Record[string, string]) error {
	s, n := ctx.Store(p.keys), int64(0)
	s.Put(r.Key, r.Value)
	for range s.All() {
		n++
	}
	ctx.Forward(r.WithValue(n))
	return nil
}

func TestRangeWaitsForTheSerdeOfItsKeys(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		var failures atomic.Int64
		b := topology.NewUnordered()
		keys := store.NewKeyValue[string]("keys", unsteadyKeys{serde.String(), &failures}, serde.String(), store.FiniteKeys(9))
		b.Stream(words).Process("count", func() keyCounter { return keyCounter{keys} }, keys).To(totals)
		w.Start(b, w.Config("app")).Ready()
		failures.Store(2)
		w.Send("words", "a=v", "b=v")
		w.Wait(time.Minute)
		w.Same("counts", w.Counts("totals"), map[string]int64{"a": 1, "b": 2})
	})
}
