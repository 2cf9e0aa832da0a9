// Package fetch builds the fetch requests that kolk sends past a client's consumer. Package
// changelog imports nothing of kolk, so it builds its own, with the same bound.
package fetch

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/changelog"
)

// maxResponse is the MaxBytes of a request, as in Java's consumer. The protocol's default is 2 GiB,
// and MSK Serverless refuses a fetch of over 55 MB.
const maxResponse = 50 << 20

// Request returns a request for up to maxBytes of batches from r.From on, also uncommitted ones.
// The broker answers at once. It sends the first batch whole, however large the batch is.
func Request(r changelog.Range, maxBytes int32) *kmsg.FetchRequest {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = r.Partition, r.From, maxBytes
	req := kmsg.NewPtrFetchRequest()
	req.MaxBytes = maxResponse
	req.Topics = []kmsg.FetchRequestTopic{
		{Topic: r.Topic, TopicID: r.ID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	return req
}
