//go:build drills

package drills

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"
)

// The batch says what the shop must send. It uses no code of kolk or of the shop.

type (
	// hour is the window of a customer or a region.
	hour struct {
		key   string
		start time.Time
	}
	total struct {
		Events int64 `json:"events"`
		Cents  int64 `json:"cents"`
	}
	spender struct {
		Customer string `json:"customer"`
		Cents    int64  `json:"cents"`
	}
	timeOut struct {
		cents int64
		at    time.Time
	}
	rating struct{ cart, event string }
)

// results are the five outputs, and the table in the database.
type results struct {
	totals        map[string]total
	hourly, table map[hour]int64
	best          map[hour][3]spender
	abandoned     map[string]timeOut
	risks         map[rating]int64
}

func newResults() results {
	return results{make(map[string]total), make(map[hour]int64), make(map[hour]int64), make(map[hour][3]spender),
		make(map[string]timeOut), make(map[rating]int64)}
}

// sums goes through the input once. Its hours and carts include the open ones.
func (d *drill) sums() results {
	r, seen := newResults(), make(map[string]bool)
	for _, e := range d.input {
		if seen[e.id] {
			continue
		}
		seen[e.id] = true
		if r.abandoned[e.cart] = (timeOut{r.abandoned[e.cart].cents + e.cents, e.at.Add(time.Hour)}); e.isCheckout {
			delete(r.abandoned, e.cart)
		}
		if e.cents > 800 && !d.service.refuses(e.cents) {
			r.risks[rating{e.cart, e.id}] = risk(e.cents)
		}
		cents := e.cents
		if cents < 0 && !d.build.hasRefunds {
			continue
		}
		if e.plan == "gold" {
			cents /= 2
		}
		if d.build.cap > 0 {
			cents = min(cents, d.build.cap)
		}
		r.totals[e.customer] = total{r.totals[e.customer].Events + 1, r.totals[e.customer].Cents + cents}
		r.hourly[hour{e.customer, e.at.Truncate(time.Hour)}] += cents
	}
	return r
}

// batch returns the results that are due.
func (d *drill) batch() results {
	r := d.sums()
	if d.announced != nil {
		d.announced(r)
	}

	// A cart times out by the clock of its own partition.
	clocks, homes := make(map[int32]time.Time), make(map[string]int32)
	for _, e := range d.input {
		if homes[e.cart] = e.record.Partition; e.at.After(clocks[e.record.Partition]) {
			clocks[e.record.Partition] = e.at
		}
	}
	maps.DeleteFunc(r.abandoned, func(cart string, t timeOut) bool { return t.at.After(clocks[homes[cart]]) })

	maps.DeleteFunc(r.hourly, func(h hour, _ int64) bool { return h.start.Add(time.Hour + grace).After(at(d.next)) })
	r.table = maps.Clone(r.hourly)
	regions := make(map[hour][]spender)
	for h, cents := range r.hourly {
		region := hour{regionOf(h.key), h.start}
		regions[region] = append(regions[region], spender{h.key, cents})
	}
	for region, all := range regions {
		slices.SortFunc(all, func(a, b spender) int {
			return cmp.Or(cmp.Compare(b.Cents, a.Cents), cmp.Compare(a.Customer, b.Customer))
		})
		var best [3]spender
		copy(best[:], all)
		r.best[region] = best
	}
	return r
}

func (got results) differences(want results) error {
	return errors.Join(difference("totals", got.totals, want.totals), difference("hourly", got.hourly, want.hourly),
		difference("best", got.best, want.best), difference("abandoned", got.abandoned, want.abandoned),
		difference("risks", got.risks, want.risks), difference("the table", got.table, want.table))
}

func (h hour) String() string    { return h.key + " at " + h.start.Format(time.DateTime) }
func (t timeOut) String() string { return fmt.Sprint(t.cents, " at ", t.at.Format(time.DateTime)) }

func difference[K, V comparable](name string, got, want map[K]V) error {
	var rows []string
	for k, v := range got {
		if w, ok := want[k]; !ok {
			rows = append(rows, fmt.Sprintf("%v is %v, want none", k, v))
		} else if v != w {
			rows = append(rows, fmt.Sprintf("%v is %v, want %v", k, v, w))
		}
	}
	for k, w := range want {
		if _, ok := got[k]; !ok {
			rows = append(rows, fmt.Sprintf("%v is missing, want %v", k, w))
		}
	}
	slices.Sort(rows)
	return unless(rows == nil, "%s: %d rows differ: %q", name, len(rows), rows[:min(len(rows), 5)])
}
