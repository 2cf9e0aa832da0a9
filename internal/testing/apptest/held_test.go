//go:build scenarios

package apptest

import (
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// holdOffsets opens a transaction of somebody else's that commits an offset of the application for
// the first n partitions of a topic. The result ends the transaction.
func (w *World) holdOffsets(topic string, n int32) (release func()) {
	w.T.Helper()
	other, err := kgo.NewClient(kgo.SeedBrokers(w.Fake.ListenAddrs()...), kgo.Dialer(w.Net.DialContext),
		kgo.TransactionalID("somebody-else"), kgo.TransactionTimeout(10*time.Minute))
	if err != nil {
		w.T.Fatal(err)
	}
	id, epoch, err := other.ProducerID(w.T.Context())
	check := func(code int16, err error) {
		w.T.Helper()
		if err == nil {
			err = kerr.ErrorForCode(code)
		}
		if err != nil {
			w.T.Fatal(err)
		}
	}
	check(0, err)
	add := kmsg.NewPtrAddOffsetsToTxnRequest()
	add.TransactionalID, add.ProducerID, add.ProducerEpoch, add.Group = "somebody-else", id, epoch, "app"
	added, err := add.RequestWith(w.T.Context(), other)
	check(added.ErrorCode, err)
	commit := kmsg.NewPtrTxnOffsetCommitRequest()
	commit.TransactionalID, commit.ProducerID, commit.ProducerEpoch, commit.Group, commit.Generation = "somebody-else",
		id, epoch, "app", -1
	details, err := w.Admin.ListTopics(w.T.Context(), topic)
	check(0, err)
	held := kmsg.NewTxnOffsetCommitRequestTopic()
	held.Topic, held.TopicID = topic, details[topic].ID
	for p := range n {
		part := kmsg.NewTxnOffsetCommitRequestTopicPartition()
		part.Partition = p
		held.Partitions = append(held.Partitions, part)
	}
	commit.Topics = append(commit.Topics, held)
	committed, err := commit.RequestWith(w.T.Context(), other)
	check(committed.Topics[0].Partitions[0].ErrorCode, err)
	return func() {
		w.T.Helper()
		end := kmsg.NewPtrEndTxnRequest()
		end.TransactionalID, end.ProducerID, end.ProducerEpoch = "somebody-else", id, epoch
		ended, err := end.RequestWith(w.T.Context(), other)
		check(ended.ErrorCode, err)
		other.Close()
	}
}

// A transaction that is nobody's to end holds the offset of an input: the task waits, health says
// for what, and it starts as soon as the transaction is gone.
func TestOffsetsAreHeld(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		w.version(counting(), w.Config("app"), "a=")
		release := w.holdOffsets("words", 1)
		r := w.Start(counting(), w.Config("app"))
		w.Wait(time.Minute)
		h := r.App.Health()
		if h.Ready || len(h.Notices) != 1 || !strings.Contains(h.Notices[0].Problem, "transaction that does not end") {
			t.Errorf("ready: %v, notices %v", h.Ready, h.Notices)
		}
		release()
		r.Ready()
		if n := r.App.Health().Notices; len(n) != 0 {
			t.Errorf("notices %v", n)
		}
	})
}

// An instance dies in its first transaction with tasks that it has just taken over. So the former
// owner is the one that committed their offsets last. Who opens the tasks must not end the former
// owner's transactions again and again: it would take itself for a copy of another process.
func TestFormerOwnerSurvivesTheDeathOfTheNextOne(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 2, "texts": 1}, func(w *World) {
		copying := func() *topology.Builder {
			b := topology.NewUnordered()
			b.Stream(words).To(texts) // there is no changelog that would name the owner
			return b
		}
		former := w.Start(copying(), w.Config("app")).Ready()
		w.Send("words", "a=", "d=")
		w.Settled("app", "words")
		release := w.holdOffsets("words", 2)
		next := w.Start(copying(), w.Config("app"))
		for range 100 {
			w.Send("words", "a=", "d=")
			w.Wait(200 * time.Millisecond)
		}
		if h := next.App.Health(); h.Ready {
			t.Error("the next owner did not wait for the offsets")
		}
		release()
		next.Ready()
		w.Settled("app", "words")
		for _, r := range []*Instance{former, next} {
			if err := r.Stop(); err != nil {
				t.Error(err)
			}
		}
		if n := len(w.Read("texts")); n != 202 {
			t.Errorf("%d records, want 202", n)
		}
	})
}
