//go:build scenarios

package apptest

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/testing/tier"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

var accountedSeeds = flag.Int("accounted.seeds", tier.Pick(3, 12), "topologies of TestEveryRecordIsAccountedFor")

// ledger builds a random topology in which no record can hide. A value lists the numbers of the
// input records that it stands for.
type ledger struct {
	random *rand.Rand
	b      *topology.Builder
	steps  []string

	mu      sync.Mutex
	skipped []string // values that failed under Skip
}

// stage adds a random operator.
func (l *ledger) stage(s textStream) textStream {
	name, lost := fmt.Sprint("stage", len(l.steps)), topology.OnDrop(topology.DeadLetter("dead"))
	both := func(a, b string) string { return a + " " + b }
	kinds := []string{"dead", "panic", "skip", "slow", "rekey", "inorder", "windows", "sessions", "join", "dedup", "fork"}
	kind := kinds[l.random.IntN(len(kinds))]
	l.steps = append(l.steps, kind)
	switch kind {
	case "slow":
		return s.Peek(func(_, _ string) { <-time.After(3 * time.Millisecond) })
	case "rekey":
		return s.SelectKey(func(_, v string) string { return "xyz"[:meta.NameHash(name+v)%4] }).Repartition(name)
	case "inorder":
		return s.InOrder(name, 2*time.Second)
	case "windows":
		return s.GroupByKey().Windowed(window.Tumbling(time.Second)).Reduce(name, both, lost).Final().ByKey(windowValue)
	case "sessions":
		return s.GroupByKey().Sessions(window.Sessions(300*time.Millisecond)).Reduce(name, both, lost).Final().ByKey(windowValue)
	case "join":
		none := l.b.Stream(topology.NewTopic("others", serde.String(), serde.String())).Repartition(name + "-none")
		return s.LeftJoin(name, none, window.Within(time.Second), func(v string, _ *string) string { return v })
	case "dedup":
		return s.Deduplicate(name, 3*time.Second, keepLater, lost)
	case "fork":
		isLeft := func(v string) bool { return meta.NameHash(name+v)%2 == 0 }
		left := l.stage(s.FilterValues(isLeft))
		return left.Merge(s.FilterValues(func(v string) bool { return !isLeft(v) }))
	}
	return l.failing(s, name, kind)
}

// failing adds a function that fails for one value in seven.
func (l *ledger) failing(s textStream, name, kind string) textStream {
	policy := topology.DeadLetter("dead")
	if kind == "skip" {
		policy = topology.Skip
	}
	return s.TryMapValues(func(v string) (string, error) {
		switch {
		case meta.NameHash(name+v)%7 != 0:
			return v, nil
		case kind == "panic":
			panic("poison")
		case kind == "skip":
			l.mu.Lock()
			defer l.mu.Unlock()
			l.skipped = append(l.skipped, v)
		}
		return "", errors.New("poison")
	}, topology.OnError(policy))
}

// Each input record ends in exactly one place: the output, the dead letters, or a failure under
// Skip. The counters agree, and no task waits for the backlog of another.
func TestEveryRecordIsAccountedFor(t *testing.T) {
	t.Parallel()
	for seed := range uint64(*accountedSeeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			Run(t, map[string]int32{"words": 3, "others": 3, "texts": 1, "dead": 1}, func(w *World) { accountFor(w, seed) })
		})
	}
}

func accountFor(w *World, seed uint64) {
	const records = 240
	l := &ledger{random: rand.New(rand.NewPCG(seed, 0)), b: topology.NewUnordered()}
	var order []string // in which the sources have taken the records
	s := l.b.Stream(words).Peek(func(_, v string) {
		order = append(order, v)
		<-time.After(10 * time.Millisecond)
	})
	for range 2 + l.random.IntN(4) {
		s = l.stage(s)
	}
	l.failing(s, "last", "dead").To(texts)
	w.T.Log(l.steps)

	c := w.Config("app")
	c.CloseIdle = time.Second
	if seed%3 == 2 {
		c.Guarantee, c.CommitEvery = kolk.AtLeastOnce, 100*time.Millisecond
	}
	r := w.Start(l.b, c).Ready()
	w.Wait(10 * time.Second) // until all tasks fetch
	partitionOf, start := make(map[string]int32), time.Now().Add(-time.Minute)
	w.SendN(records, func(i int) *kgo.Record {
		r := &kgo.Record{Topic: "words", Partition: int32(i % 3), Value: []byte(strconv.Itoa(i)),
			Timestamp: start.Add(time.Duration(i) * 50 * time.Millisecond)}
		if n := l.random.IntN(9); n < 8 { // else the key is null
			r.Key = []byte("abcdefg"[:n])
			r.Partition = graph.Partition(r.Key, 3)
		}
		if l.random.IntN(10) == 0 {
			r.Timestamp = r.Timestamp.Add(-time.Duration(l.random.IntN(5000)) * time.Millisecond)
		}
		partitionOf[string(r.Value)] = r.Partition
		return r
	})
	w.Settled("app", "words")
	w.Until(time.Minute, func() bool {
		w.Wait(2 * time.Second)
		return len(l.places(w)) == records
	})
	w.Wait(2 * time.Second)
	dropped, letters := r.droppedByReason(), r.deadLettersCounted()
	w.OK(r.Stop())

	places := l.places(w)
	for number := range partitionOf {
		if len(places[number]) != 1 {
			w.T.Errorf("record %s is in %v", number, places[number])
		}
	}
	dead, want := w.Read("dead"), map[string]int64{"skipped": int64(len(l.skipped))}
	for _, d := range dead {
		want[lastHeader(d, "kolk.reason")]++
	}
	maps.DeleteFunc(want, func(_ string, n int64) bool { return n == 0 })
	w.Same("dropped", dropped, want)
	if letters != len(dead) {
		w.T.Errorf("%d dead letters are counted, %d are written", letters, len(dead))
	}
	begun := make(map[int32]bool)
	for _, number := range order[:records/4] {
		begun[partitionOf[number]] = true
	}
	if len(begun) != 3 {
		w.T.Errorf("after a quarter of the records only partitions %v have made progress", begun)
	}
}

// places returns where each input record has ended.
func (l *ledger) places(w *World) map[string][]string {
	out := make(map[string][]string)
	note := func(place, value string) {
		for number := range strings.FieldsSeq(value) {
			out[number] = append(out[number], place)
		}
	}
	for _, r := range append(w.Read("texts"), w.Read("dead")...) {
		note(r.Topic, string(r.Value))
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	note("skipped", strings.Join(l.skipped, " "))
	return out
}

func (r *Instance) deadLettersCounted() (sum int) {
	for _, f := range r.App.Metrics().Families {
		if f.Name == "kolk_dead_letters_total" {
			for _, s := range f.Series {
				sum += int(s.Value)
			}
		}
	}
	return sum
}
