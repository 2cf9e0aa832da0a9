//go:build drills

package drills

import (
	"context"
	"fmt"
	"hash/crc32"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The producers write as Python does, with json.dumps and confluent_kafka. All records have the
// timestamps of today, so the rows of the table are years newer than the times inside the events.

const (
	customers = 40
	perHour   = 120 // events
	grace     = 5 * time.Minute
)

var librdkafka = kgo.StickyKeyPartitioner(func(key []byte, n int) int { return int(crc32.ChecksumIEEE(key) % uint32(n)) })

// at returns the time of event i.
func at(i int) time.Time { return time.Date(2023, 11, 14, 0, 0, 30*i, 0, time.UTC) }

func regionOf(customer string) string {
	return []string{"Zürich", "Bern", "Genève"}[customer[len(customer)-1]%3]
}

// event is a purchase that was sent.
type event struct {
	id, cart, customer string
	cents              int64
	at                 time.Time
	isCheckout         bool

	plan   string // of the customer, when it was sent
	record *kgo.Record
}

// events returns the events from one number up to another. Seven carts at a time get three events
// each, and every other cart has no checkout. Each eleventh event repeats an earlier one.
func events(from, to int) (all []event) {
	for n := from; n < to; n++ {
		i := n
		if i%11 == 10 {
			i -= 5
		}
		cart := i/21*7 + i%7
		all = append(all, event{id: fmt.Sprint("e", i), cart: fmt.Sprint("k", cart),
			customer: fmt.Sprint("c", (cart+1)*7%customers), cents: int64(100 + i*37%900), at: at(i),
			isCheckout: i%21 >= 14 && cart%2 == 0})
	}
	return all
}

func (d *drill) produce(all ...event) error {
	var records []*kgo.Record
	for _, e := range all {
		e.plan, e.record = d.plans[e.customer], &kgo.Record{Topic: d.topic("events"), Key: []byte(e.cart),
			Value: fmt.Appendf(nil, `{"at": "%s+00:00", "cents": %d.0, "checkout": %t, "customer": %q, "id": %q}`,
				e.at.Format("2006-01-02 15:04:05"), e.cents, e.isCheckout, e.customer, e.id)}
		d.input, records = append(d.input, e), append(records, e.record)
	}
	return d.client.ProduceSync(d.Context(), records...).FirstErr()
}

// subscribe writes a row of the table.
func (d *drill) subscribe(customer, plan string) {
	d.plans[customer] = plan
	d.ok(d.client.ProduceSync(d.Context(), &kgo.Record{Topic: d.topic("plans"), Key: []byte(customer),
		Value: fmt.Appendf(nil, `{"name": %q, "region": %+q}`, plan, regionOf(customer))}).FirstErr())
}

// step sends the next events. They span less than the grace, so none is late whichever arrives first.
func (d *drill) step() error {
	d.next += 5
	return d.produce(events(d.next-5, d.next)...)
}

// hours sends events until the clock has shown half past n more times. Then all tasks agree on which
// windows are closed. Before them comes the row of a new customer, who buys nothing.
func (d *drill) hours(n int) {
	d.subscribe(fmt.Sprint("c", len(d.plans)), "basic")
	end := d.next - (d.next+perHour/2)%perHour + n*perHour
	if len(d.instances) == 0 {
		d.ok(d.produce(events(d.next, end)...))
		d.next = end
	}
	for d.next < end {
		d.ok(d.step())
	}
}

// event sends one more event, in a cart of its own, and returns its window.
func (d *drill) event(customer string, cents int64) hour {
	id := fmt.Sprint("x", len(d.input))
	d.ok(d.produce(event{id: id, cart: id, customer: customer, cents: cents, at: at(d.next), isCheckout: true}))
	return hour{customer, at(d.next).Truncate(time.Hour)}
}

// underLoad calls f while events arrive, and a window closes every few seconds.
func (d *drill) underLoad(f func()) {
	ctx, cancel := context.WithCancel(d.Context())
	var producer sync.WaitGroup
	var err error
	producer.Go(func() {
		for tick := time.Tick(250 * time.Millisecond); err == nil && ctx.Err() == nil; <-tick {
			err = d.step()
		}
	})
	f()
	cancel()
	producer.Wait()
	d.ok(err)
	d.hours(1)
}

// riskService is what the shop looks up. It is slow, so that the verbs meet calls under way.
type riskService struct {
	url    string
	isDown atomic.Bool
	most   atomic.Int64 // the cents that it accepts; 0 means any
}

func risk(cents int64) int64 { return cents * 7 % 100 }

func (s *riskService) refuses(cents int64) bool { return s.most.Load() > 0 && cents > s.most.Load() }

func (s *riskService) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	<-time.After(30 * time.Millisecond)
	switch cents, err := strconv.ParseInt(r.FormValue("cents"), 10, 64); {
	case s.isDown.Load():
		w.WriteHeader(http.StatusServiceUnavailable)
	case err != nil || s.refuses(cents):
		w.WriteHeader(http.StatusBadRequest)
	default:
		fmt.Fprint(w, risk(cents))
	}
}
