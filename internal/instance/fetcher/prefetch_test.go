package fetcher

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/cluster"
)

// fetchOf returns a record that counts as 1,000 bytes for each of some partitions of "in".
func fetchOf(err error, partitions ...int32) kgo.Fetches {
	topic := kgo.FetchTopic{Topic: "in"}
	for _, p := range partitions {
		records := []*kgo.Record{{Value: make([]byte, 1000-cluster.RecordCost)}}
		topic.Partitions = append(topic.Partitions, kgo.FetchPartition{Partition: p, Err: err, Records: records})
	}
	return kgo.Fetches{{Topics: []kgo.FetchTopic{topic}}}
}

func TestPrefetcher(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p prefetcher
		fill := func(err error, partitions ...int32) {
			p.start(t.Context(), 3000, func(context.Context) kgo.Fetches { return fetchOf(err, partitions...) })
			synctest.Wait()
		}
		expect := func(what string, afterPoll func(), want ...int32) {
			var got []int32
			p.drain(func(fs kgo.Fetches) {
				fs.EachPartition(func(part kgo.FetchTopicPartition) { got = append(got, part.Partition) })
				afterPoll()
			})
			if !slices.Equal(got, want) {
				t.Errorf("%s: partitions %v, want %v", what, got, want)
			}
		}
		fill(nil, 0)
		fill(nil, 0)
		expect("two commits share the room", func() {}, 0, 0, 0)

		fill(kerr.OffsetOutOfRange, 0)
		expect("an error ends the polling", func() {}, 0)

		fill(nil, 0, 1)
		p.forget("other", 1)
		expect("a partition is forgotten halfway", func() { p.forget("in", 0) }, 0, 1, 1, 1)

		p.start(t.Context(), 3000, func(ctx context.Context) kgo.Fetches {
			if ctx.Err() != nil {
				return kgo.NewErrFetch(ctx.Err())
			}
			<-ctx.Done()
			return fetchOf(nil, 2)
		})
		synctest.Wait()
		expect("records arrive during the stop", func() {}, 2)
	})
}
