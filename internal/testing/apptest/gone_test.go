//go:build scenarios

package apptest

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A topic that the topology names is deleted, and written after or not. Run ends with the topic's
// name. Topics that are read are tested in integration/broker: the in-process broker answers
// fetches from a deleted topic at once, so virtual time would stand still.
func TestDeletedTopics(t *testing.T) {
	t.Parallel()
	for _, topic := range []string{"totals", "app-counts-changelog"} {
		for _, writes := range []bool{false, true} {
			t.Run(topic, func(t *testing.T) {
				Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
					r := w.Start(countingValues(), w.Config("app")).Ready()
					w.Send("words", "a=b")
					w.Settled("app", "words", "app-counts-repartition")
					if _, err := w.Admin.DeleteTopic(w.T.Context(), topic); err != nil {
						t.Fatal(err)
					}
					if writes {
						w.Send("words", "a=b")
					}
					err := r.Failed()
					if e, ok := errors.AsType[*kolk.TopicError](err); !ok || e.Topic != topic {
						t.Errorf("got %v", err)
					}
				})
			})
		}
	}
}

// The input is deleted while its records are processed, so their offsets cannot be committed.
func TestDeletedBeforeCommit(t *testing.T) {
	t.Parallel()
	for _, g := range []kolk.Guarantee{kolk.ExactlyOnce, kolk.AtLeastOnce} {
		t.Run(fmt.Sprint(g), func(t *testing.T) {
			Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
				c := w.Config("app")
				c.Guarantee, c.CommitEvery = g, 100*time.Millisecond
				r := w.Start(counting(), c).Ready()
				w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.TxnOffsetCommit, kmsg.OffsetCommit},
					Err: kerr.UnknownTopicOrPartition, Count: -1})
				w.Send("words", "a=")
				err := r.Failed()
				if e, ok := errors.AsType[*kolk.TopicError](err); !ok || e.Topic != "words" {
					t.Errorf("got %v", err)
				}
			})
		})
	}
}

// A topic that records name is deleted. Only the records fail that name the topic.
func TestDeletedTopicOfRecords(t *testing.T) {
	t.Parallel()
	for name, policy := range map[string]topology.Policy{"stop": topology.Stop, "skip": topology.Skip} {
		t.Run(name, func(t *testing.T) {
			Run(t, map[string]int32{"words": 1, "one": 1, "two": 1}, func(w *World) {
				c := w.Config("app")
				c.OnProduceError = policy
				b := topology.NewUnordered()
				b.Stream(words).ToEach(words, func(_, v string) string { return v })
				r := w.Start(b, c).Ready()
				w.Send("words", "a=one", "a=two")
				w.Settled("app", "words")
				if _, err := w.Admin.DeleteTopic(w.T.Context(), "one"); err != nil {
					t.Fatal(err)
				}
				w.Wait(time.Minute) // nobody needs it
				w.Send("words", "a=two", "a=one", "a=two")
				if name == "skip" {
					w.Settled("app", "words")
					if err := r.Stop(); err != nil {
						t.Error(err)
					}
					if n := len(w.Read("two")); n != 3 {
						t.Errorf("%d records, want 3", n)
					}
					return
				}
				err := r.Failed()
				if e, ok := errors.AsType[*kolk.RecordError](err); !ok || e.Topic != "words" || e.Offset != 3 ||
					!strings.Contains(err.Error(), `topic "one", which does not exist`) {
					t.Errorf("got %v", err)
				}
			})
		})
	}
}
