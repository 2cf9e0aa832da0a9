//go:build drills

package drills

import (
	"fmt"
	"time"
)

// eraseCustomer comes before the backfills, which read the customer's records again.
func (s *story) eraseCustomer() {
	s.ok(s.traffic.stop())
	s.traffic.departed = "c7"
	s.ok(s.traffic.steps(s.Context(), 60)) // so that the audit closes the customer's last hour
	s.traffic.start(s.Context())
	s.audit()

	s.traffic.start(s.Context())
	s.settings = []string{"KOLK_HTTP_WRITE_TOKEN=to-write-" + s.app} // the plan needs it too
	s.open("state.md", "Erase a key")
	s.do(0, "shop state erase --all-stores c7").says(`accounts`, `hourly`, `prices`)
	s.do(0, "shop state erase --all-stores c7 --reason 'request 4711' --execute").
		says(`may remain in`, s.topic("usage"), s.topic("invoices"))
	s.books.erased = "c7"
}

func (s *story) addAggregate() {
	s.plan("--totals").lists(`^(\S+) +(?:new|removed)`, "totals").says(`backfill totals`)
	s.deploy("shop run")
	s.open("backfill.md", "Backfill")
	s.do(0, "shop backfill totals")
	s.do(0, "shop backfill totals --execute").says(`stays erased`)
}

// fixBug begins with a customer who disputes the invoice for an hour with bulk usage.
func (s *story) fixBug() {
	disputed := hour{"c5", minute(60)}
	explain := func(code int) printout {
		s.Helper()
		s.open("reconcile.md", "Why this value?")
		return s.do(code, "shop explain totals c21", "totals c21", fmt.Sprintf("hourly %s --since %s --until %s",
			disputed.key, disputed.start.Format(time.RFC3339), disputed.start.Add(time.Hour).Format(time.RFC3339)))
	}
	invoice := func() string { return `\b` + s.books.rows(s.flags)["invoice of "+disputed.String()] + `\b` }
	billed := invoice()
	explain(0).says(billed, minute(bulkMinutes[1]).Format(time.RFC3339), `has the same value`)

	s.plan("--discount")
	s.deploy("shop run")
	differs := explain(negative).lists(`has the same value`)

	s.callers.isRepairing.Store(true)
	s.open("backfill.md", "Outputs")
	s.do(0, "shop backfill hours --send-past invoices --execute",
		"hours", "accounts hourly", "invoices", s.topic("invoices")).says(`stays erased`)
	s.books.isRepaired.Store(true)
	differs.says(billed, invoice())
	explain(0).says(invoice(), `has the same value`)
}
