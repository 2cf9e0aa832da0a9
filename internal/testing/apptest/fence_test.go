//go:build scenarios

package apptest

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The offsets of a task without state are held as if an owner had died in its first transaction.
// They still name the owner before that one, which runs.
func TestNewOwnerDoesNotFenceAMember(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 2, "texts": 1}, func(w *World) {
		start := func() {
			b := topology.NewUnordered()
			b.Stream(words).To(texts)
			w.Start(b, w.Config("app")).Ready()
			w.Wait(20 * time.Second)
			w.SendN(2, func(i int) *kgo.Record { return &kgo.Record{Topic: "words", Partition: int32(i), Value: []byte("v")} })
			w.Settled("app", "words")
		}
		start()
		ids, err := w.Admin.ListTransactions(w.T.Context(), nil, nil)
		w.OK(err)
		fences := w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.InitProducerID}, TxnID: ids.TransactionalIDs()[0],
			Observe: true, Count: -1})
		held := w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.OffsetFetch}, Topic: "words", Err: kerr.UnstableOffsetCommit,
			Count: 50, When: func(r kmsg.Request) bool {
				req := r.(*kmsg.OffsetFetchRequest)
				return req.RequireStable && len(req.Groups[0].Topics) == 1 && len(req.Groups[0].Topics[0].Partitions) == 1
			}})
		start()
		if n := len(w.Read("texts")); held.Hits() != 50 || fences.Hits() != 0 || n != 4 {
			t.Errorf("offsets were held %d times, the first instance was fenced %d times, %d results", held.Hits(), fences.Hits(), n)
		}
	})
}
