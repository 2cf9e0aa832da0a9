package proxy

import (
	"cmp"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// participant is a partition or a group in a transaction.
type participant struct {
	topic     string
	partition int32
	group     string
}

// transaction has the times at which the coordinator's writes are done.
type transaction struct {
	added     map[participant]time.Time
	lastAdded time.Time
}

// writes decides which logs a request writes. All connections share it, because the requests of a
// transaction go to several brokers.
type writes struct {
	mu     sync.Mutex
	open   map[string]*transaction // by transactional id
	topics map[[16]byte]string     // Produce has the ids of topics, AddPartitionsToTxn their names
}

func newWrites() *writes {
	return &writes{open: map[string]*transaction{}, topics: map[[16]byte]string{}}
}

func (w *writes) learnTopics(response *kmsg.MetadataResponse) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, t := range response.Topics {
		if t.Topic != nil {
			w.topics[t.TopicID] = *t.Topic
		}
	}
}

// finish returns when the writes of a request are done, if the broker begins with it at start.
func (w *writes) finish(request kmsg.Request, start time.Time, write time.Duration) time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	var named []participant
	switch r := request.(type) {
	case *kmsg.ProduceRequest:
		if r.TransactionID == nil {
			return start.Add(write)
		}
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				named = append(named, participant{topic: cmp.Or(t.Topic, w.topics[t.TopicID]), partition: p.Partition})
			}
		}
		return w.add(*r.TransactionID, start, write, named...).Add(write)
	case *kmsg.AddPartitionsToTxnRequest:
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				named = append(named, participant{topic: t.Topic, partition: p})
			}
		}
		return w.add(r.TransactionalID, start, write, named...)
	case *kmsg.AddOffsetsToTxnRequest:
		return w.add(r.TransactionalID, start, write, participant{group: r.Group})
	case *kmsg.TxnOffsetCommitRequest:
		return w.add(r.TransactionalID, start, write, participant{group: r.Group}).Add(write)
	case *kmsg.EndTxnRequest:
		delete(w.open, r.TransactionalID)
		return start.Add(write)
	case *kmsg.InitProducerIDRequest:
		if r.TransactionalID != nil {
			delete(w.open, *r.TransactionalID)
			return start.Add(write)
		}
	case *kmsg.OffsetCommitRequest, *kmsg.SyncGroupRequest, *kmsg.OffsetDeleteRequest, *kmsg.DeleteGroupsRequest,
		*kmsg.CreateTopicsRequest, *kmsg.DeleteTopicsRequest, *kmsg.CreatePartitionsRequest,
		*kmsg.AlterConfigsRequest, *kmsg.IncrementalAlterConfigsRequest:
		return start.Add(write)
	}
	return start
}

// add returns when all participants are in a transaction. The new ones share one write.
func (w *writes) add(id string, start time.Time, write time.Duration, named ...participant) time.Time {
	t := w.open[id]
	if t == nil {
		t = &transaction{added: map[participant]time.Time{}}
		w.open[id] = t
	}
	done, written := start, later(start, t.lastAdded).Add(write)
	for _, p := range named {
		if _, isAdded := t.added[p]; !isAdded {
			t.added[p], t.lastAdded = written, written
		}
		done = later(done, t.added[p])
	}
	return done
}
