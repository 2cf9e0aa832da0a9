//go:build drills

package drills

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The input of the drill "repair" has one order for each minute of event time. It is accepted two
// minutes later, and arrives after a quarter of an hour. So each repair meets orders under way.
const restaurants, acceptedAfter, arrivesAfter = 7, 2, 15

type order struct {
	id, restaurant string
	cents, percent int64
	placed         time.Time
	isAccepted     bool
	arrived        time.Time // zero if it has not
}

// orders writes that input. Each record is in Kafka before the next is sent. Between start and stop,
// use only the atomic fields.
type orders struct {
	prefix   string
	producer *kgo.Client
	all      []order
	percents map[string]int64 // by restaurant
	sent     atomic.Int64

	running  sync.WaitGroup
	stopping atomic.Bool
	err      error
}

func (o *orders) start(ctx context.Context) {
	o.stopping.Store(false)
	o.running.Go(func() {
		for tick := time.Tick(300 * time.Millisecond); o.err == nil && !o.stopping.Load(); <-tick {
			o.err = o.step(ctx)
		}
	})
}

func (o *orders) stop() error {
	o.stopping.Store(true)
	o.running.Wait()
	return o.err
}

func (o *orders) now() time.Time { return minute(len(o.all)) }

// step sends the records of the next minute.
func (o *orders) step(ctx context.Context) (err error) {
	n, now := len(o.all), o.now()
	restaurant := fmt.Sprint("r", n%restaurants)
	if n%10 == 9 {
		err = o.setRate(ctx, restaurant, int64(10+n%13))
	}
	o.all = append(o.all, order{id: fmt.Sprint("o", n), restaurant: restaurant, cents: int64(500 + n*137%2500),
		percent: o.percents[restaurant], placed: now})
	err = cmp.Or(err, o.event(ctx, "placed", o.all[n], now))
	if i := n - acceptedAfter; i >= 0 && i%9 > 0 {
		o.all[i].isAccepted = true
		err = cmp.Or(err, o.event(ctx, "accepted", o.all[i], now.Add(10*time.Second)))
	}
	if i := n - arrivesAfter; i >= 0 && i%11 > 0 {
		o.all[i].arrived = now.Add(20 * time.Second)
		err = cmp.Or(err, o.produce(ctx, "arrivals", o.all[i].id, `{"at": %q}`, o.all[i].arrived.Format(time.RFC3339)))
	}
	o.sent.Add(1)
	return err
}

// close sends records of unknown orders, which make all alerts and bills due.
func (o *orders) close(ctx context.Context) (err error) {
	for i := range 8 {
		unknown, at := order{id: fmt.Sprint("unknown", i)}, o.now().Add(time.Duration(3+i)*time.Hour)
		err = cmp.Or(err, o.event(ctx, "accepted", unknown, at),
			o.produce(ctx, "arrivals", unknown.id, `{"at": %q}`, at.Format(time.RFC3339)))
	}
	return err
}

func (o *orders) setAllRates(ctx context.Context, percent int64) (err error) {
	for i := range restaurants {
		err = cmp.Or(err, o.setRate(ctx, fmt.Sprint("r", i), percent))
	}
	return err
}

func (o *orders) setRate(ctx context.Context, restaurant string, percent int64) error {
	o.percents[restaurant] = percent
	since := o.now().Add(-time.Second).Format(time.RFC3339)
	return o.produce(ctx, "rates", restaurant, `{"percent": %d, "since": %q}`, percent, since)
}

func (o *orders) event(ctx context.Context, kind string, of order, at time.Time) error {
	return o.produce(ctx, "orders", of.id, `{"kind": %q, "order": %q, "restaurant": %q, "cents": %d, "at": %q}`,
		kind, of.id, of.restaurant, of.cents, at.Format(time.RFC3339))
}

func (o *orders) produce(ctx context.Context, topic, key, format string, args ...any) error {
	record := &kgo.Record{Topic: o.prefix + topic, Key: []byte(key), Value: fmt.Appendf(nil, format, args...)}
	return o.producer.ProduceSync(ctx, record).FirstErr()
}

// resultOf names a result: an event by its key and time, and a total by its key alone.
type resultOf struct {
	key string
	at  time.Time
}

// batch returns the results of the right build by topic, once all are due. It uses no code of kolk.
func (o *orders) batch() map[string]map[resultOf]int64 {
	alerts, commissions := make(map[resultOf]int64), make(map[resultOf]int64)
	owed, bills := make(map[resultOf]int64), make(map[resultOf]int64)
	billAt := make(map[string]time.Time)
	for _, x := range o.all { // orders arrive in the order of their placing
		if !x.isAccepted {
			alerts[resultOf{x.id, x.placed.Add(5 * time.Minute)}] = x.cents
		}
		if x.arrived.IsZero() {
			continue
		}
		cents := int64(math.Round(float64(x.cents*x.percent) / 100))
		commissions[resultOf{x.id, x.arrived}] = cents
		owed[resultOf{key: x.restaurant}] += cents
		if x.arrived.After(billAt[x.restaurant]) {
			billAt[x.restaurant] = x.arrived.Add(40*time.Minute + 5*time.Second)
		}
		bills[resultOf{x.restaurant, billAt[x.restaurant]}] += cents
	}
	return map[string]map[resultOf]int64{"alerts": alerts, "commissions": commissions, "owed": owed, "bills": bills}
}
