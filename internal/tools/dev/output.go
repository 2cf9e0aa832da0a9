package dev

import (
	"cmp"
	"context"
	"encoding/json/jsontext"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/text"
)

// show passes on the records that are committed by now, and the drops.
func (s *session) show(ctx context.Context) error {
	ends := make(map[partition]int64)
	for name := range s.broker.outputs.Range {
		for _, info := range s.broker.PartitionInfos(name.(string)) {
			p := partition{name.(string), info.Partition}
			if _, ok := s.read[p]; !ok {
				s.read[p] = 0
				s.client.AddConsumePartitions(map[string]map[int32]kgo.Offset{p.topic: {p.index: kgo.NewOffset().At(0)}})
			}
			ends[p] = info.LastStableOffset
		}
	}
	var records []*kgo.Record
	for p, end := range ends {
		for s.read[p] < end && ctx.Err() == nil {
			fetches := s.client.PollFetches(ctx)
			if err := fetches.Err(); err != nil && ctx.Err() == nil {
				return fmt.Errorf("read the output: %w", err)
			}
			for r := range fetches.RecordsAll() {
				if s.read[partition{r.Topic, r.Partition}] = r.Offset + 1; r.Attrs.IsTransactional() && !r.Attrs.IsControl() {
					records = append(records, r) // others are input, in a topic that is also read
				}
			}
		}
	}
	slices.SortStableFunc(records, func(a, b *kgo.Record) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	decoded := make([]Record, len(records))
	for i, r := range records {
		decoded[i] = s.decode(r)
	}
	return s.Results(decoded, s.lineage.takeDrops())
}

// showRest is show after the application's last commit, when a signal may have ended ctx.
func (s *session) showRest(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 30*time.Second)
	defer cancel()
	if err := s.show(ctx); err != nil || ctx.Err() == nil {
		return err
	}
	return fmt.Errorf("read the last results from the embedded broker: %w; some may be missing", ctx.Err())
}

func (s *session) decode(r *kgo.Record) Record {
	out := Record{Topic: r.Topic, Time: text.Time(r.Timestamp.UnixMilli()), Headers: map[string]jsontext.Value{}}
	if s.Partitions > 1 {
		out.Partition = &r.Partition
	}
	var headers []engine.Header
	for _, h := range r.Headers {
		out.Headers[h.Key], _ = rawBytes.JSON(h.Value) // all bytes have a text
		headers = append(headers, engine.Header(h))
	}
	header := func(name string) string { return text.Plain(out.Headers[name]) }
	known, _ := s.broker.outputs.Load(r.Topic)
	t := known.(*text.Topic)
	if _, hasSerdes := s.catalog.Topic(r.Topic); !hasSerdes && header("kolk.reason") != "" {
		t, _ = s.catalog.Topic(header("__streams.errors.topic"))
		out.Failure = fmt.Sprintf("%sdead letter from node %s: %s", s.lineage.prefix(positionOf(r)),
			s.lineage.aliases.Label(header("kolk.node")), cmp.Or(header("__streams.errors.message"), header("kolk.reason")))
	}
	// Bytes that cannot be decoded are shown raw.
	var err error
	if out.Key, err = t.Key.JSON(r.Key, headers...); err == nil && out.Key.Kind() == '{' {
		// A key that is a JSON object keeps the spelling that consumers see, such as that of its times.
		if key := jsontext.Value(r.Key).Clone(); key.Compact() == nil && key.IsValid() && key.Kind() == '{' {
			out.Key = key
		}
	}
	out.Value, _ = t.Value.JSON(r.Value, headers...)
	return out
}
