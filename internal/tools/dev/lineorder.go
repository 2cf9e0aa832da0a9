package dev

import (
	"cmp"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// newestLines has the latest event time of each topic, in ms.
type newestLines map[string]int64

// add reports whether an earlier line of another topic is newer. With isSorted, its own counts too.
func (n newestLines) add(topic string, at int64, isSorted bool) (isOlder bool) {
	n[topic] = max(n[topic], at)
	for other, newest := range n {
		if (other != topic || isSorted) && newest > at {
			return true
		}
	}
	return false
}

// checkOrder calls OlderLine for the first line that a backlog may have before an earlier one.
func (s *session) checkOrder(r *kgo.Record) {
	if s.newest == nil {
		return
	}
	rec := engine.Record{Key: r.Key, Value: r.Value, Time: cmp.Or(r.Timestamp, time.Now()).UnixMilli()}
	for _, h := range r.Headers {
		rec.Headers = append(rec.Headers, engine.Header(h))
	}
	if s.isOlder(s.newest, r.Topic, &rec) {
		s.newest = nil
		s.OlderLine(causeOf(r).line)
	}
}

// isOlder adds a record to the newest lines, and reports whether it should go before one of them.
func (s *session) isOlder(newest newestLines, topic string, r *engine.Record) bool {
	// The timestamp of a tombstone may be of another clock than the times of TimedBy.
	if r.Value == nil || s.isLoadedFirst(topic) {
		return false
	}
	t, _ := s.catalog.Topic(topic)
	at, err := t.EventTime(r)
	if err != nil || at < 0 { // the application reports it
		return false
	}
	anchors := s.graph.Matching(s.App.Application, topic)
	isSorted := slices.ContainsFunc(s.sources, func(in *graph.Input) bool {
		return in.Disorder > 0 && (in.Name == topic || slices.Contains(anchors, in))
	})
	return newest.add(topic, at, isSorted)
}

// isLoadedFirst reports whether the rows of a topic may come first, whatever their times.
func (s *session) isLoadedFirst(topic string) bool {
	isGlobal := func(t *graph.GlobalTable) bool { return t.Topic == topic }
	loads := func(in *graph.Input) bool { return in.Name == topic && in.Load != graph.LoadsNothing }
	return slices.ContainsFunc(s.graph.Globals, isGlobal) || slices.ContainsFunc(s.sources, loads)
}
