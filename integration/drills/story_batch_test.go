//go:build drills

package drills

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// This batch says what the story's database must have. It uses no code of kolk or of the service.

// storyTables are filled by sinks, from the topics of these names.
var storyTables = []string{"accounts", "hourly", "invoices", "best", "totals"}

// The trigger spoils an invoice that is sent twice with the same value, which an upsert would hide.
const storySchema = `
	CREATE TABLE accounts (customer TEXT PRIMARY KEY, readings INTEGER, cents INTEGER);
	CREATE TABLE hourly (customer TEXT, window_start TEXT, window_end TEXT, value INTEGER,
		PRIMARY KEY (customer, window_start, window_end));
	CREATE TABLE invoices (customer TEXT, window_start TEXT, value INTEGER, PRIMARY KEY (customer, window_start));
	CREATE TABLE best (board TEXT, window_start TEXT, slot INTEGER, customer TEXT, cents INTEGER,
		PRIMARY KEY (board, window_start, slot));
	CREATE TABLE totals (customer TEXT PRIMARY KEY, value INTEGER);
	CREATE TRIGGER twice AFTER UPDATE ON invoices WHEN old.value = new.value BEGIN
		UPDATE invoices SET value = 'sent twice' WHERE rowid = new.rowid;
	END`

// storyRows selects each row as a name and a value.
const storyRows = `
	SELECT 'account of ' || customer, readings || ' ' || cents FROM accounts UNION ALL
	SELECT 'units of ' || customer, value FROM totals UNION ALL
	SELECT 'hour of ' || customer || ' at ' || datetime(window_start), value FROM hourly UNION ALL
	SELECT 'invoice of ' || customer || ' at ' || datetime(window_start), value FROM invoices UNION ALL
	SELECT 'rank ' || slot || ' of ' || board || ' at ' || datetime(window_start), customer || ' ' || cents FROM best`

// A reading of so many units should cost a hundredth of the price.
const bulk = 1000

type (
	reading struct {
		id, customer string
		units        int64
		at           time.Time
	}
	price struct {
		customer string
		cents    int64
		since    time.Time
	}
	account struct {
		Readings int
		Cents    int64
	}
)

// books has the input without its duplicates, in the order of time.
type books struct {
	isRepaired atomic.Bool // bulk usage has got its discount
	erased     string      // a customer; only the test's goroutine uses it

	mu       sync.Mutex
	readings []reading
	prices   []price
}

// addReading returns how many readings the customer now has.
func (b *books) addReading(r reading) (n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.readings = append(b.readings, r)
	for _, other := range b.readings {
		if other.customer == r.customer {
			n++
		}
	}
	return n
}

func (b *books) addPrice(p price) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.prices = append(b.prices, p)
}

// cost needs the lock.
func (b *books) cost(r reading, hasDiscount bool) (cents int64) {
	for _, p := range b.prices {
		if p.customer == r.customer && !p.since.After(r.at) {
			cents = r.units * p.cents
		}
	}
	if hasDiscount && r.units >= bulk {
		return cents / 100
	}
	return cents
}

// account sums the first n readings of a customer.
func (b *books) account(customer string, n int, hasDiscount bool) (a account) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, r := range b.readings {
		if r.customer == customer && a.Readings < n {
			a = account{a.Readings + 1, a.Cents + b.cost(r, hasDiscount)}
		}
	}
	return a
}

// rows returns what the build with these flags must have written, in the form of storyRows.
func (b *books) rows(flags []string) map[string]string {
	b.mu.Lock()
	defer b.mu.Unlock()
	rows, accounts, hourly := make(map[string]string), make(map[string]account), make(map[hour]int64)
	invoices, units := make(map[hour]int64), make(map[string]int64)
	now := b.readings[len(b.readings)-1].at
	for _, r := range b.readings {
		// An erased customer keeps only the invoices, as they were sent.
		isErased := r.customer == b.erased
		cents := b.cost(r, b.isRepaired.Load() && !isErased)
		h := hour{r.customer, r.at.Truncate(time.Hour)}
		if now.Sub(h.start) >= time.Hour+grace {
			invoices[h] += cents
			rows["invoice of "+h.String()] = fmt.Sprint(invoices[h])
		}
		if isErased {
			continue
		}
		a := account{accounts[r.customer].Readings + 1, accounts[r.customer].Cents + cents}
		accounts[r.customer] = a
		hourly[h] += cents
		units[r.customer] += r.units
		rows["account of "+r.customer] = fmt.Sprint(a.Readings, a.Cents)
		rows["hour of "+h.String()] = fmt.Sprint(hourly[h])
		if slices.Contains(flags, "--totals") {
			rows["units of "+r.customer] = fmt.Sprint(units[r.customer])
		}
		if slices.Contains(flags, "--latest") {
			rows["latest of "+r.customer] = r.id
		}
	}
	boards := make(map[hour][]spender)
	for h, cents := range hourly {
		board := hour{"all", h.start}
		boards[board] = append(boards[board], spender{h.key, cents})
	}
	for board, all := range boards {
		slices.SortFunc(all, func(a, b spender) int {
			return cmp.Or(cmp.Compare(b.Cents, a.Cents), cmp.Compare(a.Customer, b.Customer))
		})
		for rank, s := range all[:min(len(all), 3)] {
			rows[fmt.Sprintf("rank %d of %v", rank, board)] = fmt.Sprint(s.Customer, " ", s.Cents)
		}
	}
	return rows
}

func (s *story) compareTables() error {
	query := storyRows
	if slices.Contains(s.flags, "--latest") {
		query += " UNION ALL SELECT 'latest of ' || customer, coalesce(latest, 'null') FROM accounts"
	}
	rows, err := s.db.QueryContext(s.Context(), query)
	if err != nil {
		return err
	}
	defer rows.Close()
	got := make(map[string]string)
	for rows.Next() {
		var name, value string
		s.ok(rows.Scan(&name, &value))
		got[name] = value
	}
	return errors.Join(rows.Err(), difference("the database", got, s.books.rows(s.flags)))
}
