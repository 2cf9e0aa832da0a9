//go:build scenarios

package sorting

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/topology"
)

// The record at offset 0 cannot be decoded, so the offsets of the sorting topic differ.
func (w world) produceSwapped(topic string, second int) {
	w.OK(w.Client.ProduceSync(context.Background(), &kgo.Record{Topic: topic, Value: []byte("{")}).FirstErr())
	w.produce(topic, "k", 1, 0)
	w.produce(topic, "k", second, time.Second)
}

var toLetters = topology.OnError(topology.DeadLetter("letters"))

// letters returns where each dead letter is from.
func (w world) letters() (all []string) {
	for _, r := range w.Read("letters") {
		h := map[string]string{}
		for _, x := range r.Headers {
			h[strings.TrimPrefix(x.Key, "__streams.errors.")] = string(x.Value)
		}
		all = append(all, fmt.Sprintf("%s/%s@%s at %s", h["topic"], h["partition"], h["offset"], h["kolk.node"]))
	}
	return all
}

func TestMetadataHasTheUsersTopic(t *testing.T) {
	inWorld(t, 1, func(w world) {
		w.produceSwapped("in", 2)
		w.start(func(b *builder) { send(located(b.Stream(in, toLetters))) })
		w.expect("in/0@2 with 0 headers=2", "in/0@1 with 0 headers=1")
	})
}

// Only the sorting topic of a pattern has that header of its own.
func TestHeaderOfAUserNamesNoTopic(t *testing.T) {
	inWorld(t, 1, func(w world) {
		r := record("in", "k", amount{N: 1, At: time.Now()})
		r.Headers = []kgo.RecordHeader{{Key: input.TopicHeader, Value: []byte("other")}}
		w.OK(w.Client.ProduceSync(context.Background(), r).FirstErr())
		w.start(func(b *builder) { send(located(b.Stream(in))) })
		w.expect("in/0@0 with 1 headers=1")
	})
}

func TestMetadataOutlastsACallAndARestart(t *testing.T) {
	inWorld(t, 1, func(w world) {
		job := func(takes time.Duration) func(*builder) {
			call := func(ctx context.Context, _ string, a amount) (amount, error) {
				select {
				case <-time.After(takes):
				case <-ctx.Done():
				}
				return a, ctx.Err()
			}
			return func(b *builder) {
				send(located(b.Stream(in, toLetters).LookUpAsync("calls", topology.Calls{AtOnce: 2, Timeout: time.Hour}, call)))
			}
		}
		w.produceSwapped("in", 2)
		first := w.start(job(30 * time.Minute))
		w.expect()
		w.OK(first.Stop())
		w.start(job(time.Second))
		w.expect("in/0@2 with 0 headers=2", "in/0@1 with 0 headers=1")
	})
}

func TestDeadLettersNameTheUsersTopic(t *testing.T) {
	inWorld(t, 1, func(w world) {
		w.produceSwapped("in", -1)
		w.start(func(b *builder) { send(located(b.Stream(in, toLetters), toLetters)) })
		w.expect("in/0@1 with 0 headers=1")
		if got, want := w.letters(), []string{"in/0@0 at in-source", "in/0@2 at locate"}; !slices.Equal(got, want) {
			t.Errorf("the dead letters are %q, want %q", got, want)
		}
	})
}

// The record is in the sorting topic when it fails, so the skip must find it there.
func TestFailedRecordIsSkippedByTheNameInItsError(t *testing.T) {
	inWorld(t, 1, func(w world) {
		job := func(b *builder) { send(located(b.Stream(in, toLetters))) }
		w.produceSwapped("in", -1)
		if err := w.Start(newBuilder(job), w.Config("app")).Failed(); !strings.Contains(fmt.Sprint(err), "record in/0@2:") {
			t.Fatalf("the error does not name in/0@2: %v", err)
		}
		c := w.Config("app")
		c.SkipRecords = []string{"in/0@2"}
		w.Start(newBuilder(job), c).Ready()
		w.expect("in/0@1 with 0 headers=1")
	})
}

func TestMatchesOfAPatternAreSortedTogether(t *testing.T) {
	inWorld(t, 1, func(w world) {
		w.Create("shop-a", 1)
		w.Create("shop-b", 1)
		w.start(func(b *builder) { send(located(b.StreamMatching(timed("shops"), "shop-.*", 1, toLetters))) })
		w.produceSwapped("shop-a", 2)
		w.produce("shop-b", "k", 3, 500*time.Millisecond)
		w.expect("shop-a/0@2 with 0 headers=2", "shop-b/0@0 with 0 headers=3", "shop-a/0@1 with 0 headers=1")
	})
}

// The table was filled after the orders, and not in the order of time. Later rows are sorted.
func TestSortedTableIsLoadedFirst(t *testing.T) {
	inWorld(t, 2, func(w world) {
		w.produce("in", "k", 0, time.Hour)
		w.produce("rows", "k", 1, time.Minute)
		w.produce("rows", "k", 2, 10*time.Minute)
		app := w.start(func(b *builder) { send(b.Stream(in).JoinTable(b.Table("rows", rows.LoadFirst(), few), withRow)) })
		w.expect("k=2")
		w.produce("in", "k", 0, 0)
		w.Wait(500 * time.Millisecond)
		w.produce("rows", "k", 3, time.Second)
		w.expect("k=2", "k=3")
		if notices := app.App.Health().Notices; len(notices) > 0 {
			t.Errorf("notices: %v", notices)
		}
	})
}

// In a backlog, the clock must pass the silence before the record that ends it, although stragglers
// wait in the same queue.
func TestStragglersDoNotStopTheClock(t *testing.T) {
	inWorld(t, 1, func(w world) {
		w.produce("in", "meter", 0, 50*time.Minute)
		w.produce("in", "meter", 0, 40*time.Minute)
		w.produce("in", "other", 0, 39*time.Minute+59*time.Second)
		w.produce("in", "other", 0, 40*time.Minute+30*time.Second)
		w.start(func(b *builder) { send(silences(b.Stream(in), time.Minute)) })
		w.expect("meter=1")
	})
}

func TestStartFailsWithTheCommandIfTheSortingTopicIsRefused(t *testing.T) {
	inWorld(t, 2, func(w world) {
		w.Fake.ControlKey(int16(kmsg.CreateTopics), func(r kmsg.Request) (kmsg.Response, error, bool) {
			w.Fake.KeepControl()
			answer := r.ResponseKind().(*kmsg.CreateTopicsResponse)
			for _, topic := range r.(*kmsg.CreateTopicsRequest).Topics {
				answer.Topics = append(answer.Topics,
					kmsg.CreateTopicsResponseTopic{Topic: topic.Topic, ErrorCode: kerr.TopicAuthorizationFailed.Code})
			}
			return answer, nil, true
		})
		w.produce("in", "k", 1, 0)
		c := w.Config("app")
		c.InternalTopics = kolk.InternalTopics{}
		err := w.Start(newBuilder(func(b *builder) { send(located(b.Stream(in))) }), c).Failed()
		for _, want := range []string{"--create", "--topic app-in-sorted-repartition", "--partitions 2"} {
			if !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("the error lacks %q: %v", want, err)
			}
		}
		w.expect()
	})
}
