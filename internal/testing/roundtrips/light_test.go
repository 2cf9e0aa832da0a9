//go:build scenarios

package roundtrips

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

const ms = time.Millisecond

var (
	events = topology.NewTopic("events", serde.String(), serde.String())
	totals = topology.NewTopic("totals", serde.String(), serde.Int64())
)

// service counts new keys that come at a steady rate, with brokers at the link 2+10.
type service struct {
	rate, workers int
	isWide        bool // three brokers and twelve partitions, in place of one and four
	build         func(*topology.Builder)
}

func countEvents(b *topology.Builder)   { countInto(b.Stream(events)) }
func countAfterHop(b *topology.Builder) { countInto(b.Stream(events).Repartition("hop")) }

func countInOrder(b *topology.Builder) {
	apptest.Strict(b)
	countAfterHop(b)
}

func countInto(s topology.Stream[string, string]) {
	s.GroupByKey().Count("counts", store.FiniteKeys(1_000_000), store.InMemory()).To(totals)
}

// cost is what a service has needed after its warm-up.
type cost struct {
	requests map[string]int  // in a second, by name
	delays   []time.Duration // from the input to the committed result, ascending
}

func (c cost) allRequests() (sum int) {
	for n := range maps.Values(c.requests) {
		sum += n
	}
	return sum
}

func (c cost) median() time.Duration { return c.delays[len(c.delays)/2] }

// measure writes records to "events", and as many to each of the topics in busy.
func (s service) measure(t *testing.T, b *topology.Builder, busy ...string) (c cost) {
	const warmUp, seconds = 3 * time.Second, 6
	partitions, ports := int32(4), []int{9092}
	if s.isWide {
		partitions, ports = 12, []int{9092, 9093, 9094}
	}
	topics := map[string]int32{"events": partitions, "rows": partitions, "totals": partitions}
	apptest.Run(t, topics, func(w *apptest.World) {
		var mu sync.Mutex
		requests := make(map[string]int)
		w.WrapConn = apptest.Link{RoundTrip: 2 * ms, Write: 10 * ms, Sent: func(_ string, key kmsg.Key) {
			mu.Lock()
			defer mu.Unlock()
			requests[key.Name()]++
		}}.Wrap
		config := w.Config("app")
		s.build(b)
		config.Workers, config.Memory = s.workers, 512<<20
		w.Start(b, config).Ready()
		topics, err := w.Admin.ListTopics(w.T.Context())
		w.OK(err)
		topics.EachPartition(func(p kadm.PartitionDetail) { // kfake chooses leaders at random
			w.OK(w.Fake.MoveTopicPartition(p.Topic, p.Partition, p.Partition%int32(len(ports))))
		})

		began := time.Now().Add(warmUp)
		time.AfterFunc(warmUp, func() {
			mu.Lock()
			defer mu.Unlock()
			clear(requests)
		})
		time.AfterFunc(warmUp+seconds*time.Second, func() {
			mu.Lock()
			defer mu.Unlock()
			c.requests = make(map[string]int)
			for name, n := range requests {
				c.requests[name] = (n + seconds/2) / seconds
			}
		})
		n := s.rate * (seconds + 1 + int(warmUp.Seconds()))
		for _, r := range exchange(w, n, time.Second/time.Duration(s.rate), []byte{}, busy...) {
			if r.sent.After(began) && r.sent.Before(began.Add(seconds*time.Second)) {
				c.delays = append(c.delays, r.delay)
			}
		}
		slices.Sort(c.delays)
	}, kfake.NumBrokers(len(ports)), kfake.Ports(ports...))
	t.Logf("%d requests a second; median %v, p99 %v: %v", c.allRequests(), c.median(), c.delays[len(c.delays)*99/100],
		c.requests)
	return c
}

type result struct {
	sent  time.Time
	delay time.Duration
}

// dueAfter returns when the record i is sent. Equal gaps would lock in phase with the commits.
func dueAfter(i int, gap time.Duration) time.Duration {
	return time.Duration(i)*gap + time.Duration(rand.New(rand.NewPCG(1, uint64(i))).Int64N(int64(gap)))
}

// exchange sends n new keys with a mean gap between them, and waits until each is counted once.
// The topics in also get records at the same rate.
func exchange(w *apptest.World, n int, gap time.Duration, value []byte, also ...string) []result {
	reader, err := kgo.NewClient(kgo.SeedBrokers(w.Fake.ListenAddrs()...), kgo.Dialer(w.Net.DialContext),
		kgo.ConsumeTopics("totals"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	w.OK(err)
	defer reader.Close()
	all, began := make([]result, n), time.Now()
	var sending sync.WaitGroup
	defer sending.Wait()
	for k, topic := range append([]string{"events"}, also...) {
		sending.Go(func() {
			for i := k * n; i < (k+1)*n; i++ {
				<-time.After(time.Until(began.Add(dueAfter(i, gap) - time.Duration(k*n)*gap)))
				w.Client.Produce(w.T.Context(), &kgo.Record{Topic: topic, Key: []byte(strconv.Itoa(i)), Value: value}, nil)
			}
		})
	}
	ctx, cancel := context.WithTimeout(w.T.Context(), time.Duration(n)*gap+time.Minute)
	defer cancel()
	for got := 0; got < n; {
		fetches := reader.PollFetches(ctx)
		w.OK(fetches.Err())
		for _, r := range fetches.Records() {
			i, _ := strconv.Atoi(string(r.Key))
			if all[i].delay != 0 || r.Value[len(r.Value)-1] != 1 {
				w.T.Errorf("key %d was counted twice", i)
			}
			sent := began.Add(dueAfter(i, gap))
			all[i] = result{sent, time.Since(sent)}
			got++
		}
	}
	return all
}

// formerDelay is the median of a worker that fetches each record at once, as in 0.5.0.
func TestLightTrafficNeedsFewRequests(t *testing.T) {
	for name, want := range map[string]struct {
		service
		requests    int
		formerDelay time.Duration
	}{
		"count":                   {service{1000, 2, false, countEvents}, 160, 104 * ms},
		"hop":                     {service{100, 2, false, countAfterHop}, 115, 239 * ms},
		"ordered":                 {service{100, 2, false, countInOrder}, 190, 315 * ms},
		"wide, ordered":           {service{100, 8, true, countInOrder}, 750, 363 * ms},
		"wide, ordered, 1 worker": {service{100, 1, true, countInOrder}, 220, 395 * ms},
	} {
		t.Run(name, func(t *testing.T) {
			got := want.measure(t, topology.NewUnordered())
			if got.allRequests() > want.requests || got.median() > want.formerDelay*115/100 {
				t.Errorf("want at most %d requests, and 1.15 times %v", want.requests, want.formerDelay)
			}
		})
	}
}

// longestUntilSeen runs a topology under steady traffic. It returns the longest time from sending a
// record until seen is called for its key.
func longestUntilSeen(t *testing.T, b *topology.Builder, build func(b *topology.Builder, seen func(key string)),
	configure func(*kolk.Config)) (longest time.Duration) {
	const gap, records = 10 * ms, 300
	apptest.Run(t, map[string]int32{"events": 1, "rows": 1, "totals": 1}, func(w *apptest.World) {
		w.WrapConn = apptest.Link{RoundTrip: 2 * ms, Write: 10 * ms}.Wrap
		var began time.Time
		delays := make([]time.Duration, records)
		config := w.Config("app")
		build(b, func(key string) {
			i, _ := strconv.Atoi(key)
			delays[i] = time.Since(began) - dueAfter(i, gap)
		})
		configure(&config)
		app := w.Start(b, config).Ready()
		w.Wait(time.Second)
		began = time.Now()
		exchange(w, records, gap, []byte{})
		w.OK(app.Stop())
		longest = slices.Max(delays[records/3:])
	})
	return longest
}

func TestOnlyRecordsThatNothingAwaitsGatherOnTheBrokers(t *testing.T) {
	type builder = *topology.Builder
	peek := func(s topology.Stream[string, string], seen func(string)) topology.Stream[string, string] {
		return s.Peek(func(key, _ string) { seen(key) })
	}
	plain := func(b builder, seen func(string)) { countInto(peek(b.Stream(events), seen)) }
	defaults := func(*kolk.Config) {}
	const always, ifStrict, never = "always", "with NewStrict", "never"
	for name, c := range map[string]struct {
		build     func(builder, func(string))
		configure func(*kolk.Config)
		gathers   string
	}{
		"a count":       {plain, defaults, always},
		"CommitEvery":   {plain, func(c *kolk.Config) { c.CommitEvery = 100 * ms }, never},
		"at-least-once": {plain, func(c *kolk.Config) { c.Guarantee = kolk.AtLeastOnce }, never},
		"linger":        {plain, func(c *kolk.Config) { c.Kafka = []kgo.Opt{kgo.ProducerLinger(0)} }, never},
		"MaxIdle":       {plain, func(c *kolk.Config) { c.MaxIdle = 3 * time.Second }, always},
		"a processor": {func(b builder, seen func(string)) {
			peek(b.Stream(events), seen).Process("one", func() sendsOne { return sendsOne{} }).To(totals)
		}, defaults, ifStrict},
		"a Peek at the end": {func(b builder, seen func(string)) {
			s := b.Stream(events)
			peek(s, seen)
			countInto(s)
		}, defaults, ifStrict},
		"two inputs": {func(b builder, seen func(string)) {
			countInto(peek(b.Stream(events), seen).Merge(b.Stream(rows)))
		}, defaults, ifStrict},
		"a global table": {func(b builder, seen func(string)) {
			table := b.GlobalTable("rows", rows, store.FiniteKeys(1))
			countInto(peek(b.Stream(events), seen).LeftJoinGlobal(table, func(key, _ string) (string, bool) { return key, true },
				func(v string, _ *string) string { return v }))
		}, defaults, ifStrict},
		"an asynchronous call": {func(b builder, seen func(string)) {
			call := func(_ context.Context, key, v string) (string, error) {
				seen(key)
				return v, nil
			}
			countInto(b.Stream(events).LookUpAsync("calls", topology.Calls{AtOnce: 64, Timeout: time.Second}, call))
		}, defaults, never},
		"a function that is slow now and then": {func(b builder, seen func(string)) {
			plain(b, func(key string) {
				seen(key)
				if key == "50" {
					<-time.After(80 * ms)
				}
			})
		}, defaults, never},
	} {
		check := func(t *testing.T, b builder, shouldGather bool) {
			commit := 36 * ms // no record is processed during one
			if name == "linger" {
				commit += 36 * ms // the output may need three more requests, as goroutines are scheduled
			}
			longest := longestUntilSeen(t, b, c.build, c.configure)
			if gathers := longest > commit+30*ms; gathers != shouldGather || longest > commit+110*ms {
				t.Errorf("a record has waited for %v, and records should gather %s", longest, c.gathers)
			}
		}
		t.Run(name, func(t *testing.T) { check(t, topology.NewUnordered(), c.gathers == always) })
		if name == "two inputs" { // NewStrict waits for the quiet one, which is another delay
			continue
		}
		t.Run(name+", NewStrict", func(t *testing.T) { check(t, topology.NewStrict(2*time.Second), c.gathers != never) })
	}
}

// A worker with so many tasks also lets records gather between polls.
func TestWindowsOfManyTasksCloseInLightTraffic(t *testing.T) {
	apptest.Run(t, map[string]int32{"events": 40, "totals": 1}, func(w *apptest.World) {
		w.WrapConn = apptest.Link{RoundTrip: 2 * ms, Write: 10 * ms}.Wrap
		b, config := topology.NewUnordered(), w.Config("app")
		b.Stream(events).Repartition("hop").GroupByKey().Windowed(window.Tumbling(time.Second).Grace(0)).
			Count("counts", store.InMemory()).Final().ByKey(func(_ window.Key[string], n int64) int64 { return n }).To(totals)
		config.Memory = 512 << 20
		w.Start(b, config).Ready()
		const keys = 200
		for i := range 3000 {
			w.Client.Produce(w.T.Context(), &kgo.Record{Topic: "events", Key: []byte(strconv.Itoa(i % keys)), Value: []byte{}}, nil)
			<-time.After(2 * ms)
		}
		if closed := len(w.Read("totals")) / keys; closed < 4 {
			t.Errorf("%d windows have closed in six seconds", closed)
		}
	})
}
