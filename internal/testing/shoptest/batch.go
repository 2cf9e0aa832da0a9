package shoptest

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Customers is the number of customers in Plans and Events: c0, c1 and so on.
const Customers = 40

// Start is the time of event 0.
var Start = time.Date(2023, 11, 14, 0, 0, 0, 0, time.UTC)

// Plan returns a row of the table that is older than all events.
func (s Shop) Plan(customer, plan string) *kgo.Record {
	return &kgo.Record{
		Topic: s.Prefix + "plans", Key: []byte(customer), Value: []byte(plan), Timestamp: Start.Add(-time.Hour),
	}
}

// Plans returns a row for each customer.
func (s Shop) Plans() (out []*kgo.Record) {
	for i := range Customers {
		out = append(out, s.Plan(fmt.Sprint("c", i), []string{"gold", "basic", "basic"}[i%3]))
	}
	return out
}

// At returns the time of event i. An hour has 120 events.
func At(i int) time.Time { return Start.Add(time.Duration(i) * 30 * time.Second) }

// Record returns an event in the JSON that Python writes.
func (s Shop) Record(e Event, at time.Time) *kgo.Record {
	customer, _ := json.Marshal(e.Customer)
	return &kgo.Record{
		Topic: s.Prefix + "events", Key: []byte(e.ID), Timestamp: at,
		Value: fmt.Appendf(nil, `{"cents": %d, "customer": %s, "id": %q}`, e.Cents, customer, e.ID),
	}
}

// Events returns the events from one number up to another. Each eleventh repeats an earlier one.
func (s Shop) Events(from, to int) (out []*kgo.Record) {
	for i := from; i < to; i++ {
		n := i
		if i%11 == 10 {
			n -= 7
		}
		e := Event{fmt.Sprint("e", n), fmt.Sprint("c", n*7%Customers), int64(100 + n*37%900)}
		out = append(out, s.Record(e, At(i)))
	}
	return out
}

// Hour names a window of a customer.
type Hour struct {
	Customer string
	Start    int64 // in ms
}

// Results are the totals and the hourly sums.
type Results struct {
	Totals map[string]Total
	Hourly map[Hour]int64
}

// Batch computes the results of plans and events in a plain loop, open windows included. It leaves
// out the records that fail.
func (s Shop) Batch(input []*kgo.Record) Results {
	out := Results{make(map[string]Total), make(map[Hour]int64)}
	plans, seen := make(map[string]string), make(map[string]bool)
	for _, r := range input {
		var e Event
		if r.Topic == s.Prefix+"plans" {
			plans[string(r.Key)] = string(r.Value)
		} else if json.Unmarshal(r.Value, &e) == nil && !seen[e.ID] {
			seen[e.ID] = true
			if plan := plans[e.Customer]; plan != "" && (e.Cents >= 0 || s.Refunds) {
				t, cents := out.Totals[e.Customer], s.Price(e, plan)
				out.Totals[e.Customer] = Total{t.Events + 1, t.Cents + cents}
				out.Hourly[Hour{e.Customer, r.Timestamp.Truncate(time.Hour).UnixMilli()}] += cents
			}
		}
	}
	return out
}

// Decode returns the results in the records of both outputs. A sum that was sent twice counts
// twice.
func Decode(totals, hourly []*kgo.Record) (Results, error) {
	out := Results{make(map[string]Total), make(map[Hour]int64)}
	for _, r := range totals {
		var t Total
		if r.Value == nil {
			delete(out.Totals, string(r.Key))
			continue
		}
		if err := json.Unmarshal(r.Value, &t); err != nil {
			return out, fmt.Errorf("the total of %q: %w", r.Key, err)
		}
		out.Totals[string(r.Key)] = t
	}
	for _, r := range hourly {
		n := len(r.Key) - 8
		if n < 0 || len(r.Value) != 8 {
			return out, fmt.Errorf("%q=%q is no hourly sum", r.Key, r.Value)
		}
		hour := Hour{string(r.Key[:n]), int64(binary.BigEndian.Uint64(r.Key[n:]))}
		out.Hourly[hour] += int64(binary.BigEndian.Uint64(r.Value))
	}
	return out, nil
}
