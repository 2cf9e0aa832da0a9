//go:build scenarios

package apptest

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// loseMarker shows the committed transaction of r as open, until its producer ends another one in
// that partition. The result reports whether that was a commit. The coordinator has the given state
// until the producer goes on.
func (w *World) loseMarker(r *kgo.Record, state string) (id string, isRepaired func() bool) {
	listed, err := w.Admin.ListTransactions(w.T.Context(), []int64{r.ProducerID}, nil)
	w.OK(err)
	id = listed.TransactionalIDs()[0]
	var isAdded, hasGoneOn, hasMarker, isCommit atomic.Bool
	w.Fake.Control(func(req kmsg.Request) (kmsg.Response, error, bool) {
		if w.Fake.KeepControl(); hasMarker.Load() {
			return nil, nil, false
		}
		switch req := req.(type) {
		case *kmsg.InitProducerIDRequest:
			hasGoneOn.CompareAndSwap(false, req.TransactionalID != nil && *req.TransactionalID == id)
		case *kmsg.AddPartitionsToTxnRequest:
			for _, t := range req.Topics {
				isAdded.CompareAndSwap(false,
					req.TransactionalID == id && t.Topic == r.Topic && slices.Contains(t.Partitions, r.Partition))
			}
		case *kmsg.EndTxnRequest:
			if req.TransactionalID == id {
				hasGoneOn.Store(true)
				hasMarker.Store(isAdded.Load())
				isCommit.Store(isAdded.Load() && req.Commit)
			}
		case *kmsg.DescribeTransactionsRequest:
			resp := req.ResponseKind().(*kmsg.DescribeTransactionsResponse)
			resp.TransactionStates = []kmsg.DescribeTransactionsResponseTransactionState{{TransactionalID: id,
				State: state, TimeoutMillis: 10_000, ProducerID: r.ProducerID, ProducerEpoch: r.ProducerEpoch + 1}}
			return resp, nil, req.TransactionalIDs[0] == id && !hasGoneOn.Load()
		case *kmsg.DescribeProducersRequest:
			resp := req.ResponseKind().(*kmsg.DescribeProducersResponse)
			for _, t := range req.Topics {
				topic := kmsg.DescribeProducersResponseTopic{Topic: t.Topic}
				for _, i := range t.Partitions {
					p := kmsg.DescribeProducersResponseTopicPartition{Partition: i}
					if t.Topic == r.Topic && i == r.Partition {
						p.ActiveProducers = []kmsg.DescribeProducersResponseTopicPartitionActiveProducer{
							{ProducerID: r.ProducerID, ProducerEpoch: int32(r.ProducerEpoch), CurrentTxnStartOffset: r.Offset}}
					}
					topic.Partitions = append(topic.Partitions, p)
				}
				resp.Topics = append(resp.Topics, topic)
			}
			return resp, nil, true
		}
		return nil, nil, false
	})
	return id, isCommit.Load
}

// The commit of the other task makes the coordinator forget the outcome of the first.
func TestLostMarkerSurvivesAnotherCommitAndAKill(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 3, "totals": 1}, func(w *World) {
		c := w.Config("app")
		first := w.Start(counting(store.InMemory()), c).Ready()
		w.Send("words", "a=1")
		w.Wait(time.Second)
		_, isRepaired := w.loseMarker(w.Read("app-counts-changelog")[0], "CompleteCommit")
		w.Send("words", "b=1")
		w.Wait(time.Second)
		first.Cable.Unplug()
		_ = first.Stop() // frees the directory
		w.Same("before the kill", w.Counts("totals"), map[string]int64{"a": 1, "b": 1})
		w.Start(counting(store.InMemory()), c).Ready()
		if !isRepaired() {
			t.Error("the changelog has no commit marker")
		}
		w.Send("words", "a=1", "b=1")
		w.Settled("app", "words")
		w.Same("totals", w.Counts("totals"), map[string]int64{"a": 2, "b": 2})
	})
}

func TestFewerWorkersRepairMarkersOfTheOthers(t *testing.T) {
	t.Parallel()
	for state, want := range map[string]bool{"CompleteCommit": true, "Empty": false} { // both must start
		Run(t, map[string]int32{"words": 3, "totals": 1}, func(w *World) {
			c := w.Config("app")
			c.Workers = 3
			first := w.Start(counting(store.InMemory()), c).Ready()
			w.Send("words", "a=1")
			w.Settled("app", "words")
			first.Cable.Unplug()
			_ = first.Stop()
			id, isRepaired := w.loseMarker(w.Read("app-counts-changelog")[0], state)
			c.Workers = 1
			w.Start(counting(store.InMemory()), c).Ready()
			if strings.HasSuffix(id, "-0") || isRepaired() != want {
				t.Errorf("%s in state %s: repaired is %v", id, state, isRepaired())
			}
		})
	}
}

func TestFewerWorkersEndTransactionsOfTheOthers(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 3, "texts": 1}, func(w *World) {
		c := w.Config("app")
		c.TransactionTimeout = 10 * time.Minute
		start := func(workers int, commit time.Duration) *Instance {
			b := topology.NewUnordered()
			b.Stream(words).To(texts)
			c.Workers, c.CommitEvery = workers, commit
			return w.Start(b, c).Ready()
		}
		first := start(3, time.Minute)
		w.Wait(2 * time.Second)
		w.Send("words", "a=1", "b=1")
		w.Wait(2 * time.Second)
		first.Cable.Unplug()
		_ = first.Stop()
		if open, err := w.Admin.ListTransactions(w.T.Context(), nil, []string{"Ongoing"}); len(open) != 2 {
			w.T.Fatalf("open transactions: %v, %v; want two", open, err)
		}
		start(1, time.Second)
		w.Wait(5 * time.Second)
		if n := len(w.Read("texts")); n != 2 {
			t.Errorf("a reader sees %d records, want 2", n)
		}
		w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.ListTransactions}, Err: kerr.ClusterAuthorizationFailed, Count: -1})
		c.StateDir = t.TempDir()
		start(1, time.Second) // a start does not need the list
	})
}
