//go:build scenarios

package worker

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/instance/fetcher"
)

func TestHeadersCostNoAllocationPerRecordAndStayApart(t *testing.T) {
	s, headers := new(sink), []engine.Header{{Key: "h", Value: []byte("1")}}
	record := func() *kgo.Record { return s.record("out", 0, nil, nil, eventTime, headers) }
	if n := testing.AllocsPerRun(1000, func() { record() }); n != 0 {
		t.Errorf("%v allocations per record", n)
	}
	first, second := record(), record()
	first.Headers = append(first.Headers, kgo.RecordHeader{Key: "trace"}) // as a hook of the client may
	if got := fmt.Sprintf("%s %s", first.Headers, second.Headers); got != "[{h 1} {trace }] [{h 1}]" {
		t.Errorf("the headers are %s", got)
	}
	if headers = make([]engine.Header, slabSize+1); len(record().Headers) != len(headers) {
		t.Error("a record with more headers than a slab has lost some")
	}
}

func TestFetchedHeadersCostNoAllocationPerRecordAndStayApart(t *testing.T) {
	var slab headerSlab
	headers := []kgo.RecordHeader{{Key: "h", Value: []byte("1")}}
	first, second := slab.copyOf(headers, 2), slab.copyOf(headers, 1)
	first = append(first, engine.Header{Key: "trace"})
	if got := fmt.Sprintf("%s %s", first, second); got != "[{h 1} {trace }] [{h 1}]" {
		t.Errorf("the headers are %s", got)
	}
	if n := testing.AllocsPerRun(1000, func() { slab.copyOf(headers, fetcher.PollRecords) }); n != 0 {
		t.Errorf("%v allocations per record", n)
	}
}
