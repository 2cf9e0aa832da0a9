package topologytest_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

var (
	questions = topology.NewTopic("questions", serde.String(), serde.String())
	facts     = topology.NewTopic("facts", serde.String(), serde.String())
	replies   = topology.NewTopic("replies", serde.String(), serde.String())
)

type asking = topology.Stream[string, string]

// answerOf fails for good for one value in ten.
func answerOf(v string) (string, error) {
	if strings.HasSuffix(v, "7") {
		return "", errors.New("no such thing")
	}
	return v + "!", nil
}

// askingShapes puts a look-up, which ask adds, between other operators.
var askingShapes = map[string]func(b *topology.Builder, ask func(string, asking) asking) asking{
	"alone": func(b *topology.Builder, ask func(string, asking) asking) asking {
		return ask("a", b.Stream(questions))
	},
	"twice": func(b *topology.Builder, ask func(string, asking) asking) asking {
		return ask("b", ask("a", b.Stream(questions)))
	},
	"more than memory has": func(b *topology.Builder, ask func(string, asking) asking) asking {
		return ask("a", b.Stream(questions).FlatMapValues(copiesOf))
	},
	"before a deduplication": func(b *topology.Builder, ask func(string, asking) asking) asking {
		twice := func(v string) iter.Seq[string] { return slices.Values([]string{v + "0", v + "0"}) }
		return ask("a", b.Stream(questions).FlatMapValues(twice)).
			Deduplicate("once", time.Hour, func(_, v string) string { return v })
	},
	"before windows": func(b *topology.Builder, ask func(string, asking) asking) asking {
		return lengths(ask("a", b.Stream(questions)))
	},
	"before a repartition topic": func(b *topology.Builder, ask func(string, asking) asking) asking {
		return lengths(ask("a", b.Stream(questions).SelectKey(lastDigit)))
	},
	"behind a repartition topic": func(b *topology.Builder, ask func(string, asking) asking) asking {
		return lengths(ask("a", b.Stream(questions).SelectKey(lastDigit).Repartition("r")))
	},
	"behind final results": func(b *topology.Builder, ask func(string, asking) asking) asking {
		return ask("a", lengths(b.Stream(questions)))
	},
	"before a table": func(b *topology.Builder, ask func(string, asking) asking) asking {
		return ask("a", b.Stream(questions)).JoinTable(b.Table("facts", facts, store.FiniteKeys(100)),
			func(v, row string) string { return v + row })
	},
	"beside another stream": func(b *topology.Builder, ask func(string, asking) asking) asking {
		return lengths(ask("a", b.Stream(questions)).Merge(b.Stream(facts)))
	},
	"before entries that expire": func(b *topology.Builder, ask func(string, asking) asking) asking {
		return ask("a", b.Stream(questions)).GroupByKey().
			Reduce("all", store.TTL(40*time.Second), func(a, b string) string { return a[max(0, len(a)-9):] + b }).Stream()
	},
}

func copiesOf(v string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for i := 0; i < 1+len(v)%2*20 && yield(fmt.Sprint(v, "-", i%7)); i++ {
		}
	}
}

func lastDigit(_, v string) string { return v[len(v)-1:] }

// lengths has no grace, so it shows whether anything has overtaken a record.
func lengths(s asking) asking {
	return s.MapValues(func(string) string { return "x" }).GroupByKey().Windowed(window.Tumbling(10*time.Second)).
		Reduce("lengths", func(a, b string) string { return a + b }).Final().
		ByKey(func(k window.Key[string], v string) string { return fmt.Sprint(k.Start().Unix()%1000, v) })
}

// Calls in the background give the results of blocking calls, whatever they take, and whatever commits,
// aborts, crashes and lost disks come meanwhile.
func TestLookUpAsyncGivesTheResultsOfBlockingCalls(t *testing.T) {
	t.Parallel()
	for name, shape := range askingShapes {
		wasStored := false
		for seed := range uint64(4) {
			synctest.Test(t, func(t *testing.T) {
				want, _ := runAsking(t, seed, shape, func(_ string, s asking) asking {
					return s.TryMapValues(answerOf, topology.OnError(topology.DeadLetter("failed")))
				})
				service := flakyService(seed)
				got, d := runAsking(t, seed, shape, func(name string, s asking) asking {
					return s.LookUpAsync(name, topology.Calls{AtOnce: 3, Timeout: time.Second, Retries: 2}, service,
						topology.OnError(topology.DeadLetter("failed")))
				})
				if diff := cmp.Diff(want, got); diff != "" || len(want) < 3 {
					t.Fatalf("%s, seed %d, %d keys:\n%s", name, seed, len(want), diff)
				}
				rows := make(map[string]bool)
				for _, r := range d.Changelog("a") {
					rows[fmt.Sprint(r.Partition, r.Key)], wasStored = r.Value != nil, true
				}
				for row, isLeft := range rows {
					if isLeft {
						t.Fatalf("%s, seed %d: row %s is left", name, seed, row)
					}
				}
				<-time.After(time.Hour) // the calls of crashed tasks end
			})
		}
		if !wasStored {
			t.Errorf("%s: no commit came during a call", name)
		}
	}
}

// flakyService takes a random time, and has outages. For each value, one call may fail or hang.
func flakyService(seed uint64) func(context.Context, string, string) (string, error) {
	var mu sync.Mutex
	r, hasFailed := rand.New(rand.NewPCG(seed, 2)), make(map[string]bool)
	return func(_ context.Context, k, v string) (string, error) {
		mu.Lock()
		luck, takes := r.IntN(30), time.Duration(r.IntN(20)*r.IntN(20))*time.Millisecond
		fails := luck < 2 && !hasFailed[k+v]
		hasFailed[k+v] = hasFailed[k+v] || fails
		mu.Unlock()
		<-time.After(takes)
		switch {
		case fails && luck == 0:
			<-time.After(3 * time.Second)
			return "too late", nil
		case fails:
			return "", errors.New("reset by peer")
		case luck == 2:
			return "", &serde.Outage{Err: errors.New("down")}
		}
		return answerOf(v)
	}
}

// runAsking returns results and dead letters by key, in their order.
func runAsking(
	t *testing.T, seed uint64, shape func(*topology.Builder, func(string, asking) asking) asking,
	ask func(string, asking) asking,
) (map[string][]string, *topologytest.Driver) {
	b := topology.NewUnordered()
	shape(b, ask).To(replies)
	b.Stream(facts)
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	r := rand.New(rand.NewPCG(seed, 0))
	steps := rand.New(rand.NewPCG(seed, 1))
	d := topologytest.New(t, top, topologytest.Partitions(2), topologytest.RandomSpeeds(seed),
		topologytest.InBackground(), topologytest.InSteps(func(int, bool) bool { return steps.IntN(3) == 0 }))
	for i := range 200 {
		topic := questions
		if r.IntN(8) == 0 {
			topic = facts
		}
		d.Input(topic).SendRecord(processor.Record[string, string]{Key: fmt.Sprint(r.IntN(3) * r.IntN(4)),
			Value: fmt.Sprint(i), Time: d.At(time.Duration(i) * time.Second),
			Headers: processor.Headers{}.With("n", fmt.Append(nil, i))})
	}
	d.CatchUpWithCalls(func() {
		<-time.After(time.Duration(r.IntN(300)) * time.Millisecond)
		synctest.Wait()
	})
	if late := d.Drops(processor.Late); len(late) > 0 {
		t.Errorf("seed %d: %d records were late", seed, len(late))
	}
	got := make(map[string][]string)
	for _, x := range d.Records("replies") {
		got[string(x.Key)] = append(got[string(x.Key)], fmt.Sprintf("%s@%d", x.Value, x.Time.Unix()))
	}
	for _, x := range d.Records("failed") {
		n, _ := x.Headers.Get("n")
		topic, _ := x.Headers.Get("__streams.errors.topic")
		got["failed"] = append(got["failed"], fmt.Sprintf("%s=%s %s %s", x.Key, x.Value, n, topic))
	}
	slices.Sort(got["failed"])
	return got, d
}

func TestLookUpAsyncBlocksInTestsAndKeepsTheRecord(t *testing.T) {
	t.Parallel()
	attempts := make(map[string]int)
	b := topology.NewUnordered()
	b.Stream(questions).LookUpAsync("a", topology.Calls{AtOnce: 9, Timeout: time.Minute, Retries: 2},
		func(_ context.Context, _, v string) (string, error) {
			if attempts[v]++; v == "panics" {
				panic("oops")
			}
			return answerOf(v)
		}, topology.OnError(topology.DeadLetter("failed"))).To(replies)
	d := topologytest.Must(b.Build())
	in := d.Input(questions)
	in.SendRecord(processor.Record[string, string]{NullKey: true, Value: "1", Time: d.At(time.Hour),
		Headers: processor.Headers{}.With("h", []byte("x"))})
	in.Send("", "")
	in.Send("k", "7")
	in.Send("k", "panics")
	in.Send(strings.Repeat("k", 70_000), "long")
	got := d.Records("replies")
	if len(got) != 2 || got[0].Key != nil || !got[0].Time.Equal(d.At(time.Hour)) || got[1].Key == nil ||
		string(got[0].Value)+string(got[1].Value) != "1!!" {
		t.Fatalf("results %v", got)
	}
	if h, _ := got[0].Headers.Get("h"); string(h) != "x" {
		t.Errorf("header %q", h)
	}
	if diff := cmp.Diff(map[string]int{"1": 1, "": 1, "7": 3, "panics": 1}, attempts); diff != "" {
		t.Error(diff)
	}
	letters := d.DeadLetters("failed")
	for i, want := range []string{"the last of 3 attempts: no such thing", "panic: oops", "its key has 70000 bytes"} {
		if text, _ := letters[i].Headers.Get("__streams.errors.message"); !strings.Contains(string(text), want) {
			t.Errorf("letter %d says %q, want %q", i, text, want)
		}
	}
}

func TestWaitingOperatorsNeedTheirBounds(t *testing.T) {
	t.Parallel()
	b := topology.NewUnordered()
	var none func(context.Context, string, string) (string, error)
	b.Stream(questions).LookUpAsync("a b", topology.Calls{Retries: -1}, none).
		SelectKey(lastDigit).
		JoinTableWithin("facts", b.Table("facts", facts, store.FiniteKeys(1)), 0, func(v, _ string) string { return v })
	_, err := b.Build()
	for _, want := range []string{"Calls.AtOnce", "Calls.Timeout", "Calls.Retries", "the function is nil", "a b",
		"records wait for 0s", "put Repartition", "two stores have this name"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("no fault with %q in %v", want, err)
		}
	}
}
