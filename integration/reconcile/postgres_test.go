//go:build unix && cdc

package reconcile

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/integration/postgres"
	"github.com/kolkstreams/kolk/internal/testing/shoptest"
)

// A recomputation repeats the shop's cap of prices. SQL over the same events does not.
func TestAWrongFunctionIsFoundAgainstPostgreSQL(t *testing.T) {
	s, db, dir := newShop(t), postgres.Start(t), t.TempDir()
	var events []byte
	for i := range *records {
		e, at := s.event(i)
		events = fmt.Appendf(events, "%s,%s,%d,%s\n", e.ID, e.Customer, e.Cents, at.Format(time.RFC3339Nano))
	}
	s.ok(os.WriteFile(dir+"/events", events, 0o600))
	db.SQL("create table events (id text, customer text, cents bigint, at timestamptz)",
		`\copy events from '`+dir+`/events' csv`,
		`create table hourly as select customer, date_trunc('hour', at) as hour, count(*) as events,
			sum(cents / (2 - substr(customer, 2)::int % 2))::numeric(20, 2) as cents
			from (select distinct on (id) * from events order by id, at) e group by 1, 2`,
		"set timezone = 'Asia/Kolkata'",
		`\copy (select customer, hour, cents from hourly) to '`+dir+`/hourly.csv' csv header`,
		`\copy (select json_build_object('customer', customer, 'events', sum(events), 'cents', sum(cents)) `+
			`from hourly group by customer) to '`+dir+`/totals.jsonl'`)
	capped := []string{"c11 different", "c12 different", "c13 different"}
	s.finds(capped, "--store", "totals", "--file", dir+"/totals.jsonl")
	// The file also has the last hour, whose windows are open. They would be listed as unknown.
	closed := shoptest.Start.Add(closedHours * time.Hour).Format(time.RFC3339)
	s.finds(capped, "--topic", s.Prefix+"hourly", "--file", dir+"/hourly.csv", "--until", closed)

	clean, err := os.ReadFile(dir + "/hourly.csv")
	s.ok(err)
	saved := strings.NewReplacer(",", ";", ".", ",", "\n", "\r\n;;\r\n").Replace(string(clean))
	saved = "\ufeffHourly sums;;\r\n\r\n" + regexp.MustCompile("^.*").ReplaceAllStringFunc(saved, strings.ToUpper)
	s.ok(os.WriteFile(dir+"/saved.csv", []byte(saved), 0o600))
	s.finds(capped, "--topic", s.Prefix+"hourly", "--file", dir+"/saved.csv", "--until", closed)
}
