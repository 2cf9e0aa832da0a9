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
// The table resent has the hours for which that is expected.
const storySchema = `
	CREATE TABLE accounts (customer TEXT PRIMARY KEY, readings INTEGER, cents INTEGER);
	CREATE TABLE hourly (customer TEXT, window_start TEXT, window_end TEXT, value INTEGER,
		PRIMARY KEY (customer, window_start, window_end));
	CREATE TABLE invoices (customer TEXT, window_start TEXT, value INTEGER, PRIMARY KEY (customer, window_start));
	CREATE TABLE best (board TEXT, window_start TEXT, slot INTEGER, customer TEXT, cents INTEGER,
		PRIMARY KEY (board, window_start, slot));
	CREATE TABLE totals (customer TEXT PRIMARY KEY, value INTEGER);
	CREATE TABLE resent (first_hour TEXT, last_hour TEXT);
	CREATE TRIGGER twice AFTER UPDATE ON invoices WHEN old.value = new.value AND NOT EXISTS
		(SELECT 1 FROM resent WHERE datetime(new.window_start) BETWEEN first_hour AND last_hour) BEGIN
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
		isLost       bool // retention has removed it, and all its duplicates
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

func (r reading) hour() hour { return hour{r.customer, r.at.Truncate(time.Hour)} }

// books has the input without its duplicates, in the order of time. A repair corrects the cost of
// the readings that history or the savepoint lets it reach. All others stay as they were billed.
type books struct {
	savedAt          time.Time   // the savepoint has all earlier readings
	hasRightAccounts atomic.Bool // from savedAt on

	// Only the test's goroutine uses these.
	completeFrom  time.Time // the topics have all readings and prices from then on
	hasRightHours bool      // in those that begin at completeFrom or later
	erased        string    // a customer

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

// retainOnly marks the readings that do not have one of some ids as lost.
func (b *books) retainOnly(ids []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for i, r := range b.readings {
		b.readings[i].isLost = !slices.Contains(ids, r.id)
	}
}

// now returns the time of the latest reading.
func (b *books) now() time.Time {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.readings[len(b.readings)-1].at
}

// cost needs the lock. Without the fix, bulk usage pays the full price, and a refund does not count.
func (b *books) cost(r reading, isFixed bool) (cents int64, counts bool) {
	if r.units < 0 && !isFixed {
		return 0, false
	}
	for _, p := range b.prices {
		if p.customer == r.customer && !p.since.After(r.at) {
			cents = r.units * p.cents
		}
	}
	if isFixed && r.units >= bulk {
		return cents / 100, true
	}
	return cents, true
}

// account sums the first n readings of a subscriber.
func (b *books) account(customer string, n int, isRepaired bool) (a account) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, r := range b.readings {
		if r.customer == customer && a.Readings < n {
			cents, _ := b.cost(r, isRepaired && !r.at.Before(b.savedAt))
			a = account{a.Readings + 1, a.Cents + cents}
		}
	}
	return a
}

// rows returns what the build with these flags must have written, in the form of storyRows.
func (b *books) rows(flags []string) map[string]string {
	b.mu.Lock()
	defer b.mu.Unlock()
	rows := make(map[string]string)
	b.addCustomers(rows, flags)
	b.addHours(rows)
	return rows
}

// addCustomers adds the rows without a window. It needs the lock.
func (b *books) addCustomers(rows map[string]string, flags []string) {
	accounts, units := make(map[string]account), make(map[string]int64)
	for _, r := range b.readings {
		if r.customer == b.erased {
			continue
		}
		if slices.Contains(flags, "--totals") && !r.isLost { // this store is newer than the loss
			units[r.customer] += r.units
			rows["units of "+r.customer] = fmt.Sprint(units[r.customer])
		}
		cents, counts := b.cost(r, b.hasRightAccounts.Load() && !r.at.Before(b.savedAt))
		if !counts {
			continue
		}
		a := account{accounts[r.customer].Readings + 1, accounts[r.customer].Cents + cents}
		accounts[r.customer] = a
		rows["account of "+r.customer] = fmt.Sprint(a.Readings, a.Cents)
		if slices.Contains(flags, "--latest") {
			rows["latest of "+r.customer] = r.id
		}
	}
}

// addHours adds the rows with a window. It needs the lock.
func (b *books) addHours(rows map[string]string) {
	hourly, invoices := make(map[hour]int64), make(map[hour]int64)
	now := b.readings[len(b.readings)-1].at
	for _, r := range b.readings {
		// An erased customer keeps only the invoices, as they were sent.
		h, isErased := r.hour(), r.customer == b.erased
		cents, counts := b.cost(r, b.hasRightHours && !h.start.Before(b.completeFrom) && !isErased)
		if counts && now.Sub(h.start) >= time.Hour+grace {
			invoices[h] += cents
			rows["invoice of "+h.String()] = fmt.Sprint(invoices[h])
		}
		if counts && !isErased {
			hourly[h] += cents
			rows["hour of "+h.String()] = fmt.Sprint(hourly[h])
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
