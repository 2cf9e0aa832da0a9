//go:build drills

package drills

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

// This batch says what the story's database must have. It uses no code of kolk or of the service.

// storyTables are filled by sinks, from the topics of these names.
var storyTables = []string{"accounts", "hourly", "invoices", "best"}

// The trigger spoils an invoice that is sent twice, which an upsert would hide.
const storySchema = `
	CREATE TABLE accounts (customer TEXT PRIMARY KEY, readings INTEGER, cents INTEGER);
	CREATE TABLE hourly (customer TEXT, window_start TEXT, value INTEGER, PRIMARY KEY (customer, window_start));
	CREATE TABLE invoices (customer TEXT, window_start TEXT, value INTEGER, PRIMARY KEY (customer, window_start));
	CREATE TABLE best (board TEXT, window_start TEXT, slot INTEGER, customer TEXT, cents INTEGER,
		PRIMARY KEY (board, window_start, slot));
	CREATE TRIGGER twice AFTER UPDATE ON invoices BEGIN
		UPDATE invoices SET value = 'sent twice' WHERE rowid = new.rowid;
	END`

// storyRows selects each row as a name and a value.
const storyRows = `
	SELECT 'account of ' || customer, readings || ' ' || cents FROM accounts UNION ALL
	SELECT 'hour of ' || customer || ' at ' || datetime(window_start), value FROM hourly UNION ALL
	SELECT 'invoice of ' || customer || ' at ' || datetime(window_start), value FROM invoices UNION ALL
	SELECT 'rank ' || slot || ' of ' || board || ' at ' || datetime(window_start), customer || ' ' || cents FROM best`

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
func (b *books) cost(r reading) (cents int64) {
	for _, p := range b.prices {
		if p.customer == r.customer && !p.since.After(r.at) {
			cents = r.units * p.cents
		}
	}
	return cents
}

// account sums the first n readings of a customer.
func (b *books) account(customer string, n int) (a account) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, r := range b.readings {
		if r.customer == customer && a.Readings < n {
			a = account{a.Readings + 1, a.Cents + b.cost(r)}
		}
	}
	return a
}

// rows returns what the build with these flags must have written, in the form of storyRows.
func (b *books) rows(flags []string) map[string]string {
	b.mu.Lock()
	defer b.mu.Unlock()
	rows, accounts, hourly := make(map[string]string), make(map[string]account), make(map[hour]int64)
	now := b.readings[len(b.readings)-1].at
	for _, r := range b.readings {
		a, h := accounts[r.customer], hour{r.customer, r.at.Truncate(time.Hour)}
		a = account{a.Readings + 1, a.Cents + b.cost(r)}
		accounts[r.customer] = a
		hourly[h] += b.cost(r)
		rows["account of "+r.customer] = fmt.Sprint(a.Readings, a.Cents)
		rows["hour of "+h.String()] = fmt.Sprint(hourly[h])
		if now.Sub(h.start) >= time.Hour+grace {
			rows["invoice of "+h.String()] = fmt.Sprint(hourly[h])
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
