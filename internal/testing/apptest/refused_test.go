//go:build scenarios

package apptest

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// A record is too large for the topic that it names. The policy of the sink decides, as it does for
// a topic that the topology names.
func TestTooLargeForAChosenTopic(t *testing.T) {
	t.Parallel()
	for name, policy := range map[string]topology.Policy{"stop": topology.Stop, "skip": topology.Skip} {
		t.Run(name, func(t *testing.T) {
			Run(t, map[string]int32{"words": 1}, func(w *World) {
				w.Create("texts", 1, "max.message.bytes", "100000")
				w.produce("words", []byte("k"), []byte("small"), 1000)
				w.produce("words", []byte("k"), noise(150_000), 1001)
				w.produce("words", []byte("k"), []byte("after"), 1002)
				b := topology.NewUnordered()
				b.Stream(words).ToEach(words, func(string, string) string { return "texts" }, topology.Named("each"),
					topology.OnError(policy))
				r := w.Start(b, w.Config("app"))
				if name == "stop" {
					err := r.Failed()
					if e, ok := errors.AsType[*kolk.RecordError](err); !ok || e.Stage != "produce" || e.Topic != "words" || e.Offset != 1 || e.Node != "each" {
						t.Errorf("got %v", err)
					}
					return
				}
				w.Settled("app", "words")
				if err := r.Stop(); err != nil {
					t.Fatal(err)
				}
				got := w.Read("texts")
				if len(got) != 2 || string(got[0].Value) != "small" || string(got[1].Value) != "after" {
					t.Errorf("%d records", len(got))
				}
			})
		})
	}
}

// A topic accepts only smaller batches than it did at the start. No record is to blame, so none is
// dropped, and the application goes on.
func TestLowerLimitOfBatches(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "texts": 1}, func(w *World) {
		b := topology.NewUnordered()
		b.Stream(words).To(texts, topology.OnError(topology.Skip))
		r := w.Start(b, w.Config("app")).Ready()
		limit := "5000"
		altered, err := w.Admin.AlterTopicConfigs(w.T.Context(), []kadm.AlterConfig{{Name: "max.message.bytes", Value: &limit}},
			"texts")
		if err != nil || altered[0].Err != nil {
			t.Fatal(err, altered)
		}
		var records []*kgo.Record
		value := noise(50_000)
		for i := range 100 {
			records = append(records, &kgo.Record{Topic: "words", Key: []byte("k"), Value: value[500*i:][:500],
				Timestamp: time.UnixMilli(int64(1000 + i))})
		}
		if err := w.Client.ProduceSync(w.T.Context(), records...).FirstErr(); err != nil {
			t.Fatal(err)
		}
		w.Settled("app", "words")
		if err := r.Stop(); err != nil {
			t.Error(err)
		}
		if n := len(w.Read("texts")); n != 100 {
			t.Errorf("%d records, want 100", n)
		}
	})
}

// Brokers refuse a record without a key if its topic is compacted. The policy of the sink decides,
// and the error names the record.
func TestCompactedTopicTakesNoRecordWithoutKey(t *testing.T) {
	t.Parallel()
	for name, policy := range map[string]topology.Policy{"stop": topology.Stop, "skip": topology.Skip} {
		t.Run(name, func(t *testing.T) {
			Run(t, map[string]int32{"words": 1}, func(w *World) {
				w.Create("texts", 1, "cleanup.policy", "compact,delete")
				w.produce("words", []byte("k"), []byte("first"), 1000)
				w.produce("words", nil, []byte("second"), 1001)
				w.produce("words", []byte("k"), []byte("third"), 1002)
				b := topology.NewUnordered()
				b.Stream(words).To(texts, topology.OnError(policy))
				c := w.Config("app")
				var skipped atomic.Int64
				c.Hooks = &kolk.Hooks{OnDrop: func(d kolk.Drop) {
					if d.Reason == processor.Skipped && d.Source.Offset == 1 {
						skipped.Add(1)
					}
				}}
				r := w.Start(b, c)
				if name == "stop" {
					err := r.Failed()
					e, ok := errors.AsType[*kolk.RecordError](err)
					if !ok || e.Topic != "words" || e.Offset != 1 || !strings.Contains(err.Error(), "texts is compacted") {
						t.Errorf("got %v", err)
					}
					return
				}
				w.Settled("app", "words")
				if err := r.Stop(); err != nil {
					t.Fatal(err)
				}
				if n := len(w.Read("texts")); n != 2 || skipped.Load() != 1 {
					t.Errorf("%d records, want 2; %d skipped, want 1", n, skipped.Load())
				}
			})
		})
	}
}
