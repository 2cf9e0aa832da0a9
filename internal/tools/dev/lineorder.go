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

// add reports whether an earlier line of another topic is newer.
func (n newestLines) add(topic string, at int64) (isOlder bool) {
	n[topic] = max(n[topic], at)
	for other, newest := range n {
		if other != topic && newest > at {
			return true
		}
	}
	return false
}

// checkOrder calls OlderLine for the first line that Ordered may take before an earlier one.
func (s *session) checkOrder(r *kgo.Record) {
	// The timestamp of a tombstone may be of another clock than the times of TimedBy.
	if s.newest == nil || r.Value == nil || s.isLoadedFirst(r.Topic) {
		return
	}
	rec := engine.Record{Key: r.Key, Value: r.Value, Time: cmp.Or(r.Timestamp, time.Now()).UnixMilli()}
	for _, h := range r.Headers {
		rec.Headers = append(rec.Headers, engine.Header(h))
	}
	t, _ := s.catalog.Topic(r.Topic)
	at, err := t.EventTime(&rec)
	if err != nil || at < 0 { // the application reports it
		return
	}
	isOlder := s.newest.add(r.Topic, at)
	if isOlder {
		s.newest = nil
		s.OlderLine(causeOf(r).line)
	}
}

// isLoadedFirst reports whether the rows of a topic may come first, whatever their times.
func (s *session) isLoadedFirst(topic string) bool {
	isGlobal := func(t *graph.GlobalTable) bool { return t.Topic == topic }
	loads := func(in *graph.Input) bool { return in.Name == topic && in.Load != graph.LoadsNothing }
	return slices.ContainsFunc(s.graph.Globals, isGlobal) || slices.ContainsFunc(s.graph.Inputs(), loads)
}
