//go:build scenarios

package cluster

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/engine/progress"
)

// The records of an open transaction do not count. A partition without an end does not hide the others.
func TestSurveyHasTheStableEndsThatLeadersGive(t *testing.T) {
	c := open(t)
	producer, err := kgo.NewClient(kgo.SeedBrokers(c.Brokers...), kgo.TransactionalID("t"),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()
	write := func(partition int32) error {
		return errors.Join(producer.BeginTransaction(),
			producer.ProduceSync(t.Context(), &kgo.Record{Topic: "words", Partition: partition}).FirstErr())
	}
	if err := errors.Join(write(0), producer.EndTransaction(t.Context(), kgo.TryCommit), write(1)); err != nil {
		t.Fatal(err)
	}
	asked := []progress.TopicPartition{{Topic: "words"}, {Topic: "totals", Partition: 2}, {Topic: "words", Partition: 1},
		{Topic: "words", Partition: 7}}
	for n, wantErr := range map[int]error{0: nil, 3: nil, 4: kerr.UnknownTopicOrPartition} {
		s, err := c.SurveyEnds(t.Context(), asked[:n])
		if !errors.Is(err, wantErr) || s.HasOffsets {
			t.Errorf("%d partitions: error %v, want %v", n, err, wantErr)
		}
		for i, want := range []int64{2, 0, 0, -1} {
			if got, ok := s.End(asked[i]); ok != (i < n && want >= 0) || ok && got != want {
				t.Errorf("%d partitions: %v ends at %d, %v; want %d", n, asked[i], got, ok, want)
			}
		}
	}
}
