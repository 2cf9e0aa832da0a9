// Package places reads where the unread records of a source stand in the order of event time. For
// an ordered topology, offsets are a consistent position only if no unread record has an earlier
// place than a read one.
package places

import (
	"context"
	"time"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/order"
	"github.com/kolkstreams/kolk/internal/engine/text"
)

// Unread is a range of a source that begins at a committed offset.
type Unread struct {
	changelog.Range
	Input *graph.Input
	Marks meta.Marks // of the offset
}

// Reader reads the sources of an application.
type Reader struct {
	Cluster *cluster.Cluster
	Catalog *text.Catalog
	// MaxAhead is that of engine.Env. Without it, a record of the future counts with the last place.
	MaxAhead int64
}

// Scan visits the records with the times that a task would give their places, until visit returns
// false. It leaves out those that a task drops. If Build sorts the source, a place is that of
// the partition, and the record may go earlier by graph.InputOrder.Disorder.
func (r Reader) Scan(ctx context.Context, u Unread, visit func(offset, place int64) bool) error {
	if u.From >= u.End {
		return nil
	}
	s := scan{source: u.source(), rules: Rules(u.Input), in: u.Input, visit: visit}
	s.rules.MaxAhead = r.MaxAhead
	err := r.Cluster.Read(ctx, u.Range, func(x changelog.Record) error {
		times, err := TimesOf(r.Catalog, u.Topic, u.Input, x)
		if err != nil {
			return err
		}
		s.waiting = append(s.waiting, times)
		s.place(false)
		if s.isStopped {
			return cluster.ErrStop
		}
		return nil
	})
	if err == nil {
		s.place(true)
	}
	return err
}

// scan places the records of one partition.
type scan struct {
	source    order.Source
	rules     order.Rules
	in        *graph.Input
	waiting   []order.Times // the first waits for records behind it: see order.Lookahead
	visit     func(offset, place int64) bool
	isStopped bool
}

// place visits the waiting records whose turn is known.
func (s *scan) place(isAtEnd bool) {
	for ; len(s.waiting) > 0 && !s.isStopped; s.waiting = s.waiting[1:] {
		times := s.filled(s.waiting[0])
		if times.At == dropped {
			continue
		}
		look := s.lookAhead(times)
		if look.IsOpen() && !isAtEnd {
			return
		}
		times.At, look = s.judge(times, look)
		if times.At == dropped {
			continue
		}
		turn := s.source.Next(times, look, s.rules)
		s.source.Take(turn)
		s.isStopped = !s.visit(times.Offset, turn.Time)
	}
}

// lookAhead returns what the other waiting records say about the first.
func (s *scan) lookAhead(first order.Times) order.Behind {
	if s.isAhead(first.At) {
		return order.Behind{}
	}
	look := s.source.LookAhead(first, s.rules)
	for k := 1; look.IsOpen() && k < len(s.waiting); k++ {
		next := s.filled(s.waiting[k])
		if s.isAhead(next.At) {
			next.At = dropped
		}
		look.See(next)
	}
	return look.Behind
}

// judge returns the time that a task gives a record, or dropped, and what decides its turn.
func (s *scan) judge(times order.Times, behind order.Behind) (int64, order.Behind) {
	at := times.At
	if at == noTime && s.in.EstimatesMissingTimes() {
		at = s.source.Estimate(times, behind, s.rules)
	}
	isWrong := s.isAhead(at) || behind.IsWrongDate() || behind.IsWrongInTurn(at, s.rules.Wall)
	switch {
	case isWrong && s.in.ReplacesFutureTimes():
		return order.AtMost(s.source.Estimate(times, order.Behind{}, s.rules), s.rules.Wall), order.Behind{}
	case isWrong || at < 0:
		return dropped, behind
	}
	return at, behind
}

func (s *scan) isAhead(at int64) bool {
	return order.ExceedsMaxAhead(at, s.rules.Wall, s.rules.MaxAhead)
}

// filled applies FillTime. The last place stands for the time of the partition.
func (s *scan) filled(times order.Times) order.Times {
	if s.in.FillsTime && times.At == noTime {
		times.At = max(s.source.Time, noTime)
	}
	return times
}

// Rules returns those by which a task would place a record now.
func Rules(in *graph.Input) order.Rules {
	return order.Rules{Wall: time.Now().UnixMilli(), HasRows: in.HasRows, IsOrdered: true,
		DropsWrongDates: in.DropsWrongDates, MaxDelay: in.MaxDelay}
}

// These stand for the event time of a record that has none. Only noTime can be replaced.
const noTime, dropped = -1, -2

// TimesOf returns the times of a record of an input. At is negative if it has no event time. An
// error is an outage.
func TimesOf(catalog *text.Catalog, topic string, in *graph.Input, x changelog.Record) (order.Times, error) {
	r := recordOf(x)
	if in.TakesSentTimes {
		r.TakeSentTime(topic)
	}
	times := order.Times{Offset: x.Offset, Timestamp: r.Time, At: max(r.Time, noTime)}
	if !in.HasOwnTime {
		return times, nil
	}
	t, _ := catalog.Topic(topic)
	at, err := t.EventTime(r)
	if current.IsOutage(err) {
		return times, err
	}
	// Under TimedByTimestamp, a tombstone has the same clock as the rows.
	times.At, times.HasOtherClock = max(at, noTime), x.Value == nil && in.Node.HasTimedBy()
	if err != nil {
		times.At = dropped
	}
	return times, nil
}

func (u Unread) source() order.Source {
	o := u.Marks.Order
	return order.Source{Time: o.Place.Or(order.Beginning), Skew: o.Skew.Or(0), LoadEnd: u.Marks.LoadEnd.Or(-1)}
}

// First returns the time of the earliest place that some ranges can have, or engine.Never.
func (r Reader) First(ctx context.Context, all []Unread) (int64, error) {
	first := int64(engine.Never)
	for _, u := range all {
		err := r.Scan(ctx, u, func(_, place int64) bool {
			first = min(first, place-u.Input.Disorder)
			return false
		})
		if err != nil {
			return 0, err
		}
	}
	return first, nil
}

// FindBefore returns the offset of a record of a sorted source whose event time is before a place.
// It leaves out stragglers that follow a record which is more than the delay past the place.
func (r Reader) FindBefore(ctx context.Context, u Unread, place int64) (offset int64, isFound bool, err error) {
	if u.From >= u.End {
		return 0, false, nil
	}
	err = r.Cluster.Read(ctx, u.Range, func(x changelog.Record) error {
		times, err := TimesOf(r.Catalog, u.Topic, u.Input, x)
		offset, isFound = x.Offset, times.At >= 0 && times.At < place
		if err == nil && (isFound || times.At > place+u.Input.Disorder) {
			return cluster.ErrStop
		}
		return err
	})
	return offset, isFound, err
}
