package overview

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/text"
)

// The view has the latest 50 committed records of a topic. The partitions share these, and each
// gets at least one. At most the last 150 offsets of a partition are read, so it may show nothing
// after a large aborted transaction. A key or value is cut at 1,000 bytes, and one that cannot be
// decoded is shown as bytes, with the error.

const (
	recordsShown   = 50  // divided among the partitions; each gets at least one
	spareOffsets   = 100 // markers and aborted records take offsets too
	readsAtOnce    = 4
	recordsTimeout = 20 * time.Second
)

// Records has the last committed records of each partition of a topic, the latest timestamp first.
type Records struct {
	Topic   string        `json:"topic"`
	Records []TopicRecord `json:"records"`
}

// TopicRecord is a record as the application's serdes read it.
type TopicRecord struct {
	Partition int32          `json:"partition"`
	Offset    int64          `json:"offset"`
	Time      time.Time      `json:"time,omitzero"`
	Key       jsontext.Value `json:"key"`
	Value     jsontext.Value `json:"value"`
	Error     string         `json:"error,omitzero"` // why key or value is shown as its bytes
}

// records serves one request at a time, because the reads compete with restores.
func (s *server) records() http.Handler {
	turn := make(chan struct{}, 1)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), recordsTimeout) // the wait for the turn counts
		defer cancel()
		select {
		case turn <- struct{}{}:
		case <-ctx.Done():
			http.Error(w, "other requests for records take too long; try again", http.StatusServiceUnavailable)
			return
		}
		body, status, err := func() ([]byte, int, error) {
			defer func() { <-turn }() // before the write, which a slow client holds up
			return s.recordsOf(ctx, r.URL.Query().Get("topic"))
		}()
		if err != nil {
			http.Error(w, err.Error(), status)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write(body) // an error means that nobody waits for the answer
	})
}

// recordsOf returns the JSON of Records, or an error with its HTTP status.
func (s *server) recordsOf(ctx context.Context, name string) ([]byte, int, error) {
	c := s.kafka()
	if c == nil {
		return nil, http.StatusServiceUnavailable, errors.New("the instance has not joined the group yet; try again")
	}
	topic, ok := text.New(ctx, c.Resolved(), c.Application).Topic(name)
	if !ok || name == "" { // the application's login may be allowed to read more
		return nil, http.StatusNotFound,
			fmt.Errorf("the topology has no topic %.249q; give one that it reads or writes as ?topic=", name)
	}
	raw, _ := text.New(ctx, nil, "").Topic(name)
	all, err := tail{c.Cluster, topic, raw.Value}.read(ctx)
	if err != nil {
		return nil, http.StatusServiceUnavailable, fmt.Errorf("read the latest records: %w", err)
	}
	body, err := Marshal(Records{name, all})
	return body, http.StatusInternalServerError, err
}

// tail reads the end of a topic.
type tail struct {
	cluster *cluster.Cluster
	topic   *text.Topic
	raw     *text.Codec
}

func (t tail) read(ctx context.Context) ([]TopicRecord, error) {
	ranges, err := t.cluster.Ranges(ctx, cluster.Stable, t.topic.Name)
	if err != nil {
		return nil, err
	}
	found, errs := make([][]TopicRecord, len(ranges)), make([]error, readsAtOnce)
	var readers sync.WaitGroup
	for k := range readsAtOnce {
		readers.Go(func() {
			for i := k; i < len(ranges) && errs[k] == nil; i += readsAtOnce {
				found[i], errs[k] = t.last(ctx, ranges[i], max(1, recordsShown/len(ranges)))
			}
		})
	}
	readers.Wait()
	all := slices.Concat(found...)
	slices.SortStableFunc(all, func(a, b TopicRecord) int { return b.Time.Compare(a.Time) })
	return all, cmp.Or(errs...)
}

// last returns up to n records of a partition, the last one first.
func (t tail) last(ctx context.Context, r changelog.Range, n int) (out []TopicRecord, err error) {
	r.From = max(r.From, r.End-int64(n)-spareOffsets)
	var kept []changelog.Record
	err = t.cluster.Read(ctx, r, func(x changelog.Record) error {
		kept = append(kept[max(0, len(kept)+1-n):], detached(x))
		return nil
	})
	if err != nil && !errors.Is(err, changelog.ErrTruncated) { // repartition topics are purged all the time
		return nil, err
	}
	for _, x := range slices.Backward(kept) {
		out = append(out, t.decode(r.Partition, x))
	}
	return out, nil
}

// detached copies a record, which would otherwise keep its whole batch in memory.
func detached(x changelog.Record) changelog.Record {
	x.Key, x.Value, x.Headers = bytes.Clone(x.Key), bytes.Clone(x.Value), slices.Clone(x.Headers)
	for i, h := range x.Headers {
		x.Headers[i].Key, x.Headers[i].Value = strings.Clone(h.Key), bytes.Clone(h.Value)
	}
	return x
}

func (t tail) decode(partition int32, x changelog.Record) TopicRecord {
	out := TopicRecord{Partition: partition, Offset: x.Offset}
	if x.Timestamp >= 0 {
		out.Time = text.Time(x.Timestamp)
	}
	var headers []engine.Header
	for _, h := range x.Headers {
		headers = append(headers, engine.Header(h))
	}
	decode := func(c *text.Codec, b []byte) jsontext.Value {
		v, err := c.JSON(b, headers...)
		if err != nil {
			out.Error = cmp.Or(out.Error, cut(err.Error()))
			v, _ = t.raw.JSON(b) // bytes cannot fail
		}
		return cutJSON(v)
	}
	out.Key, out.Value = decode(t.topic.Key, x.Key), decode(t.topic.Value, x.Value)
	return out
}
