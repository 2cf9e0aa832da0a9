//go:build drills

package drills

import (
	"fmt"
	"time"
)

// eraseCustomer comes after a savepoint, and before the backfills. Both the savepoint and the input
// still have the customer's data.
func (s *story) eraseCustomer() {
	s.ok(s.traffic.stop())
	s.extra("c5", 2*bulk) // the savepoint has these two with their wrong cost
	s.extra("c7", 2*bulk)
	s.traffic.departed = "c7"
	s.ok(s.traffic.steps(s.Context(), 60)) // so that the audit closes the customer's last hour
	s.traffic.start(s.Context())
	s.audit()

	s.books.savedAt = minute(s.traffic.next)
	s.traffic.start(s.Context())
	s.open("savepoints.md", "Create")
	s.do(0, "shop savepoint create sp --execute")

	s.settings = append(s.settings, "KOLK_HTTP_WRITE_TOKEN=to-write-"+s.app) // the plan needs it too
	s.open("state.md", "Erase a key")
	s.do(0, "shop state erase --all-stores c7").says(`accounts`, `hourly`, `prices`)
	s.do(0, "shop state erase --all-stores c7 --reason 'request 4711' --execute").
		says(`may remain in`, s.topic("usage"), s.topic("invoices"))
	s.books.erased = "c7"
}

// meetBugs sends a reading that is overcharged, and a poison record.
func (s *story) meetBugs() {
	s.disputed = s.extra("c5", 2*bulk)
	s.extra(visitor, 10)
	s.extra(visitor, -4)
	s.ok(s.traffic.steps(s.Context(), 60)) // so that the audit closes their hour
}

// extra sends a reading out of turn, while the traffic is stopped.
func (s *story) extra(customer string, units int64) reading {
	r, err := s.traffic.extra(s.Context(), customer, units)
	s.ok(err)
	return r
}

func (s *story) findLetter() {
	s.until(func() error { return unless(len(s.records("dead")) > 0, "there is no dead letter") })
	s.open("errors.md", "Dead letters")
	s.do(0, "shop dlq list").lists(`waiting .* (\w+) .*"units".*refunds have no price`, visitor)
}

// dispute asks for the reasons of two invoices, and deploys the fix.
func (s *story) dispute() {
	s.explain(0, s.disputed).says(s.invoice(s.disputed), s.disputed.at.Format(time.RFC3339), `has the same value`)
	// The prices of this hour are gone, but the application has dropped none of its readings.
	old := reading{customer: "c5", at: minute(3 * 60)}
	s.explain(cannotTell, old).lists(`^(\S+@\d+) .*no_row`)

	s.plan("--fixed")
	s.deploy("shop run")
}

// repair recomputes the hours from the input, and the accounts from the savepoint. Neither needs a
// flag that accepts a loss.
func (s *story) repair() {
	s.dispute()
	s.nextCase()
	billed := s.invoice(s.disputed)
	differs := s.explain(negative, s.disputed).lists(`has the same value`)

	s.open("backfill.md", "Outputs")
	s.do(0, "shop backfill hours --send-past invoices --execute", "hours", "hourly", "invoices", s.topic("invoices")).
		says(`stays erased`, `^Kept: windows of hourly .*compaction`, `^Results in \S+invoices that were kept`)
	s.books.hasRightHours = true
	differs.says(billed, s.invoice(s.disputed))
	s.explain(0, s.disputed).says(s.invoice(s.disputed), `has the same value`)

	s.open("backfill.md", "Backfill")
	s.do(negative, "shop backfill totals", "totals", "accounts").says(`retention`, `--start`)
	s.callers.isRepairing.Store(true)
	s.open("backfill.md", "Start from a savepoint")
	const example = "/backup/20260228T030000Z"
	s.do(0, "shop backfill totals --start "+example+" --execute", "totals", "accounts", example, "sp").
		says(`stays erased`)
	s.books.hasRightAccounts.Store(true)

	from, until := hourOfReading(s.disputed)
	s.open("reconcile.md", "Recompute")
	s.do(0, "shop reconcile --since 2023-11-14 --until 2023-11-15", "2023-11-14", from, "2023-11-15", until).
		says(`-invoices +equal +[1-9]`, `-hourly +equal +[1-9]`, `-best +equal +[1-9]`)

	s.nextCase() // the backfills have counted the poison record
	s.open("errors.md", "Dead letters")
	const letter = `^(\S+@\d+) +risky .*counts? twice in "accounts"`
	id := s.do(0, "shop dlq list").says(letter).all(letter)[0]
	s.do(0, "shop dlq replay --execute").says(`Letters sent: 0\.`)
	s.open("errors.md", "Dismiss a dead letter")
	s.do(0, "shop dlq dismiss dead/0@17 --execute", "dead/0@17", id)
}

// explain asks for the invoice that has a reading.
func (s *story) explain(code int, r reading) printout {
	s.Helper()
	from, until := hourOfReading(r)
	s.open("reconcile.md", "Why this value?")
	return s.do(code, "shop explain totals c21", "totals c21",
		fmt.Sprintf("hourly %s --since %s --until %s", r.customer, from, until))
}

func hourOfReading(r reading) (from, until string) {
	start := r.at.Truncate(time.Hour)
	return start.Format(time.RFC3339), start.Add(time.Hour).Format(time.RFC3339)
}

// invoice returns a pattern for the amount of the invoice that has a reading, by the batch.
func (s *story) invoice(r reading) string {
	return `\b` + s.books.rows(s.flags)["invoice of "+r.hour().String()] + `\b`
}

// restore returns to a savepoint, after which an hour has closed.
func (s *story) restore() {
	first := s.books.now().Truncate(time.Hour)
	s.open("savepoints.md", "Create")
	s.do(0, "shop savepoint create sp --execute", " sp ", " later ")
	s.ok(s.traffic.stop())
	s.ok(s.traffic.steps(s.Context(), 60))
	s.traffic.start(s.Context())
	s.served()

	s.balancer.remove(s.instances...)
	s.stop()
	// The hours that have closed since the savepoint get their invoices again.
	s.sql(fmt.Sprintf("INSERT INTO resent VALUES ('%s', '%s')",
		first.Format(time.DateTime), s.books.now().Format(time.DateTime)))
	s.open("savepoints.md", "Restore under the same name")
	const replace = "shop savepoint restore sp --replace --execute"
	s.do(negative, replace).says(`was erased from store`) // its rankings have the erased customer
	s.do(0, replace, " sp ", " later ")
	s.addInstance("shop run")
	s.addInstance("shop run")
	s.open("state.md", "Read")
	s.do(negative, "shop state get totals c7", "totals", "accounts").says(`has no such entry`)
}

// addAggregate gives a new store the history that is left.
func (s *story) addAggregate() {
	s.plan("--totals").lists(`^(\S+) +(?:new|removed)`, "totals").says(`backfill totals`)
	s.deploy("shop run")
	s.open("backfill.md", "Backfill")
	s.do(negative, "shop backfill totals").says(`retention`, `--allow-missing-history`)
	s.do(0, "shop backfill totals --execute", "--execute", "--allow-missing-history --execute").says(`stays erased`)
}
