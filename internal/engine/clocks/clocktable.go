package clocks

import (
	"fmt"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/kolkstreams/kolk/internal/engine/progress"
)

// ClockTable has a row for each clock of a task, and for the watermark of each input that needs
// one. The package comment has examples.
type ClockTable []clockRow

type clockRow struct {
	name                             string
	time, received, limit, hold, due int64
	cause                            progress.Cause // of the limit
}

// ClockTable returns the present state of the clocks.
func (view View) ClockTable() (table ClockTable) {
	for _, g := range view.limits.gates {
		row := clockRow{name: g.name, time: -1, received: -1, limit: g.limit, hold: Never, due: Never}
		if g.time != nil {
			row.time, row.received = g.time.Now(), g.time.Received()
		}
		if g.limit != Never {
			row.cause = view.causeOf(g)
		}
		for _, x := range view.agenda.items {
			if x.Time == nil || x.Time.link.gate != g.index {
				continue
			}
			row.due = min(row.due, view.agenda.pendingAt(x))
			if x.Hold != nil {
				row.hold = min(row.hold, x.Hold())
			}
		}
		table = append(table, row)
	}
	return table
}

// String returns the table with a heading. Times are in ms, and a dash means none.
func (table ClockTable) String() string {
	text := func(at int64) string {
		if at < 0 || at == Never {
			return "-"
		}
		return strconv.FormatInt(at, 10)
	}
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "clock\ttime\treceived\tlimit\tcause\thold\tdue")
	for _, r := range table {
		cells := []string{r.name, text(r.time), text(r.received), text(r.limit), r.causeText(), text(r.hold), text(r.due)}
		fmt.Fprintln(w, strings.Join(cells, "\t"))
	}
	w.Flush()
	return b.String()
}

func (r clockRow) causeText() string {
	switch by := r.cause; {
	case by.Holder != nil && by.Topic != "":
		return fmt.Sprintf("hold before %s, at %s/%d", by.Holder.Label(), by.Topic, by.Partition)
	case by.Holder != nil:
		return "hold of " + by.Holder.Label()
	case by.Topic != "":
		return fmt.Sprintf("%s/%d", by.Topic, by.Partition)
	}
	return "-"
}
