//go:build drills

package drills

import (
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// age lets the broker do to the topics what it does within weeks.
func (s *story) age() {
	// As after retention, each partition is cut at another time, between 1:10 and 2:10.
	edge := func(r *kgo.Record) time.Time { return minute(70 + 20*int(r.Partition)) }
	s.cut("invoices", func(r *kgo.Record) bool { return r.Timestamp.Before(edge(r)) })
	s.cut("usage", func(r *kgo.Record) bool { return s.decode(r).At.Before(edge(r)) })
	var retained []string
	for _, r := range s.records("usage") {
		retained = append(retained, s.decode(r).ID)
	}
	s.books.retainOnly(retained)

	s.compactPrices()
	s.books.completeFrom = minute(s.traffic.next)
	// From now on the operator follows the checklist.
	s.configure("prices", map[string]string{"min.compaction.lag.ms": days(30), "segment.ms": days(7)})
	s.configure("usage", map[string]string{"retention.ms": days(30)})
}

// compactPrices gives each customer a new price, and waits until the broker has removed all others.
func (s *story) compactPrices() {
	ends, err := s.adm.ListEndOffsets(s.Context(), s.topic("prices"))
	s.ok(errors.Join(err, ends.Error()))
	isOld := func(r *kgo.Record) bool { return r.Offset < ends[r.Topic][r.Partition].Offset }
	s.configure("prices", map[string]string{"segment.ms": "1", "min.cleanable.dirty.ratio": "0.0"})
	s.until(func() error {
		// The cleaner leaves out the newest segment, and only a record closes that.
		s.ok(s.traffic.setAllPrices(s.Context(), 12))
		return unless(!slices.ContainsFunc(s.records("prices"), isOld), "the broker has not compacted the prices")
	})
}

// sentReading is the value of a record of usage.
type sentReading struct {
	ID string
	At time.Time
}

func (s *story) decode(r *kgo.Record) (v sentReading) {
	s.ok(json.Unmarshal(r.Value, &v))
	return v
}
