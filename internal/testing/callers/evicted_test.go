//go:build scenarios

package callers

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/store"
)

// refuseCommit answers the next commit of offsets with an error. Heartbeats still succeed, so only
// the worker learns of it.
func (w *world) refuseCommit(code *kerr.Error) {
	w.Fake.ControlKey(int16(kmsg.TxnOffsetCommit), func(r kmsg.Request) (kmsg.Response, error, bool) {
		resp := r.ResponseKind().(*kmsg.TxnOffsetCommitResponse)
		for _, t := range r.(*kmsg.TxnOffsetCommitRequest).Topics {
			refused := kmsg.TxnOffsetCommitResponseTopic{Topic: t.Topic, TopicID: t.TopicID}
			for _, p := range t.Partitions {
				refused.Partitions = append(refused.Partitions,
					kmsg.TxnOffsetCommitResponseTopicPartition{Partition: p.Partition, ErrorCode: code.Code})
			}
			resp.Topics = append(resp.Topics, refused)
		}
		return resp, nil, true
	})
}

func TestEvictedInstanceAnswersNoQueryUntilTheGroupAssignsAgain(t *testing.T) {
	for code, want := range map[*kerr.Error]error{kerr.UnknownMemberID: store.ErrMoved, kerr.RebalanceInProgress: nil} {
		inWorld(t, topics{"in": 4}, oneTable, func(w *world) {
			w.tune = func(c *kolk.Config) { c.Workers = 2 }
			a := w.start()
			for i := range 12 {
				key := fmt.Sprint("k", i)
				w.expect(a, w.send(a, in, key, "old"), key, "old")
			}
			w.refuseCommit(code)
			w.send(a, in, "other", "new")
			w.Wait(time.Second)
			for i := range 12 { // also in the tasks of the worker that has not committed
				ctx, cancel := context.WithTimeout(w.T.Context(), time.Millisecond) // or it waits for the new assignment
				defer cancel()
				if _, _, err := a.App.Store(w.rows).Get(ctx, fmt.Sprint("k", i)); !errors.Is(err, want) {
					t.Errorf("after %s, k%d: %v, want %v", code.Message, i, err, want)
				}
			}
			w.Wait(time.Minute)
			w.expect(a, "", "other", "new")
		})
	}
}
