//go:build scenarios

package roundtrips

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// nearLink leads to brokers that take longer for a write than the network for a round trip.
var nearLink = apptest.Link{RoundTrip: 2 * time.Millisecond, Write: 10 * time.Millisecond}

// oneWrite is how long a lone Send takes over nearLink.
const oneWrite = 12 * time.Millisecond

// atRandom runs f n times, on average every so often, and returns the median of its durations.
func atRandom(w *apptest.World, n int, every time.Duration, f func(i int)) time.Duration {
	random := rand.New(rand.NewPCG(1, 2))
	took := make([]time.Duration, n)
	var all sync.WaitGroup
	for i := range took {
		all.Go(func() { took[i] = durationOf(func() { f(i) }) })
		w.Wait(time.Duration(random.ExpFloat64() * float64(every)))
	}
	all.Wait()
	slices.Sort(took)
	return took[n/2]
}

func durationOf(f func()) time.Duration {
	began := time.Now()
	f()
	return time.Since(began)
}

func wantWithin(t *testing.T, what string, took, limit time.Duration) {
	t.Helper()
	t.Logf("%s: %v", what, took)
	if took > limit {
		t.Errorf("%s takes %v, want at most %v", what, took, limit)
	}
}

func TestConcurrentCallsDoNotQueueAtTheBroker(t *testing.T) {
	apptest.Run(t, callTopics, func(w *apptest.World) {
		w.WrapConn = nearLink.Wrap
		config := w.Config("app")
		config.Workers = 2
		c := newCallee(w, config, 0)
		median := atRandom(w, 400, 10*time.Millisecond, func(i int) { c.call(fmt.Sprint("k", i)) })
		wantWithin(t, "one of 100 calls a second", median, 72*time.Millisecond)
	})
}

// numbered is the input with keys that are the numbers of their partitions.
var numbered = callInput.PartitionedByKey(func(key string, _ int) int {
	partition, _ := strconv.Atoi(key)
	return partition
})

// senders is an application on two brokers. The second leads partition 3, and the first the others.
type senders struct {
	*apptest.World
	instance *apptest.Instance
	requests atomic.Int32 // how often the producer of Send has sent Produce
}

// withSenders runs body once the producer of Send has written to all partitions.
func withSenders(t *testing.T, link apptest.Link, body func(*senders)) {
	apptest.Run(t, callTopics, func(w *apptest.World) {
		for partition, leader := range []int32{0, 0, 0, 1} {
			w.OK(w.Fake.MoveTopicPartition("calls", int32(partition), leader))
		}
		s := &senders{World: w}
		link.Sent = func(clientID string, key kmsg.Key) {
			if key == kmsg.Produce && strings.HasSuffix(clientID, "-send") {
				s.requests.Add(1)
			}
		}
		w.WrapConn = link.Wrap
		b := topology.NewUnordered()
		b.Stream(numbered).GroupByKey().Count("counts", store.FiniteKeys(4))
		s.instance = w.Start(b, w.Config("app")).Ready()
		for partition := range 4 {
			w.OK(s.send(partition))
		}
		w.Wait(time.Second)
		s.requests.Store(0)
		body(s)
	}, kfake.NumBrokers(2), kfake.Ports(9092, 9093))
}

func (s *senders) send(partition int) error {
	_, err := s.instance.App.Send(s.T.Context(), numbered, strconv.Itoa(partition), "")
	return err
}

// begin starts a Send, and lets a millisecond pass.
func (s *senders) begin(partition int) <-chan error {
	result := make(chan error, 1)
	go func() { result <- s.send(partition) }()
	s.Wait(time.Millisecond)
	return result
}

func (s *senders) wantSendWithin(what string, partition int, limit time.Duration) {
	s.T.Helper()
	wantWithin(s.T, what, durationOf(func() { s.OK(s.send(partition)) }), limit)
}

// refuse makes the leader of a partition of the input answer each batch with an error.
func (s *senders) refuse(partition int32, err *kerr.Error) {
	s.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Topic: "calls", Partitions: []int32{partition},
		Err: err, Count: -1})
}

// stall makes a broker take a while for each write.
func (s *senders) stall(broker int32, d time.Duration) {
	s.Fake.ControlKey(int16(kmsg.Produce), func(kmsg.Request) (kmsg.Response, error, bool) {
		s.Fake.KeepControl()
		if s.Fake.CurrentNode() == broker {
			s.Fake.SleepControl(func() { <-time.After(d) })
		}
		return nil, nil, false
	})
}

func TestLoneCallWaitsForNothing(t *testing.T) {
	apptest.Run(t, callTopics, func(w *apptest.World) {
		w.WrapConn = nearLink.Wrap
		c := newCallee(w, w.Config("app"), 0)
		wantWithin(t, "a lone call", c.calls(7, 730*time.Millisecond), 4*oneWrite)
	})
	withSenders(t, nearLink, func(s *senders) {
		for partition := range 4 {
			s.wantSendWithin("a Send right after another", partition, oneWrite)
		}
	})
}

// One request at a time would add half a round trip here.
func TestSendsDoNotWaitForAnswersOfADistantBroker(t *testing.T) {
	withSenders(t, apptest.Link{RoundTrip: callTrip}, func(s *senders) {
		median := atRandom(s.World, 100, 10*time.Millisecond, func(i int) {
			err := s.send(i % 3)
			if err != nil {
				s.T.Error(err)
			}
		})
		wantWithin(s.T, "one of 100 Sends a second", median, callTrip)
	})
}

func TestCallersOfOneRequestGetTheirOwnResults(t *testing.T) {
	withSenders(t, nearLink, func(s *senders) {
		s.refuse(1, kerr.InvalidRecord)
		first, refused, accepted := s.begin(0), s.begin(1), s.begin(2)
		s.OK(<-first)
		s.OK(<-accepted)
		err := <-refused
		if !errors.Is(err, kerr.InvalidRecord) {
			s.T.Errorf("the caller of the refused batch got %v", err)
		}
		if n := s.requests.Load(); n != 2 {
			s.T.Errorf("%d requests, want one for the first caller and one for the others", n)
		}
	})
}

func TestRetriedPartitionDoesNotHoldUpOthersOfItsLeader(t *testing.T) {
	withSenders(t, nearLink, func(s *senders) {
		s.refuse(1, kerr.NotEnoughReplicas)
		s.begin(0)
		s.begin(1)
		s.wantSendWithin("a Send in the same request", 2, 3*oneWrite)
		s.Wait(100 * time.Millisecond)
		s.begin(1)
		s.wantSendWithin("a Send between the retries", 2, oneWrite)
	})
}

func TestStalledLeaderDoesNotHoldUpCallersOfAnother(t *testing.T) {
	withSenders(t, nearLink, func(s *senders) {
		s.stall(1, 2*time.Second)
		for range 2 { // the second time, the producer knows that the broker is slow
			inFlight, behind := s.begin(3), s.begin(3)
			for partition := range 3 {
				s.wantSendWithin("a Send to the other broker", partition, oneWrite)
			}
			if len(inFlight)+len(behind) > 0 {
				s.T.Error("the leader has not stalled")
			}
			s.OK(<-inFlight)
			s.OK(<-behind)
		}
	})
}

func TestRecordsOfSharedRequestsKeepTheirOrder(t *testing.T) {
	withSenders(t, nearLink, func(s *senders) {
		const calls, perCall = 20, 12
		for call := range calls {
			var records []processor.Record[string, string]
			for i := range perCall {
				records = append(records, processor.Record[string, string]{
					Key: strconv.Itoa(i % 4), Value: fmt.Sprintf("%03d", call*perCall+i)})
			}
			// The caller gives up before the answer, so its calls meet in the queues.
			ctx, cancel := context.WithTimeout(s.T.Context(), 3*time.Millisecond)
			_, err := s.instance.App.SendRecords(ctx, numbered, records...)
			cancel()
			if !errors.Is(err, context.DeadlineExceeded) {
				s.T.Fatalf("got %v, want a timeout", err)
			}
		}
		s.Wait(time.Second)
		values := make(map[int32][]string)
		for _, r := range s.Read("calls") {
			values[r.Partition] = append(values[r.Partition], string(r.Value))
		}
		for partition := range int32(4) {
			got := values[partition][1:] // the first is from withSenders
			if len(got) != calls*perCall/4 || !slices.IsSorted(got) {
				s.T.Errorf("partition %d has %v", partition, got)
			}
		}
	})
}
