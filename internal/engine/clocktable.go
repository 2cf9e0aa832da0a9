package engine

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

// ClockTable returns the present state of the clocks. After an error, the task must be rolled back
// or closed.
func (t *Task) ClockTable() (table ClockTable, err error) {
	if t.failed != nil || !t.hasBegun {
		return nil, t.failed
	}
	defer t.recoverError("process", &err)
	t.globals.Pin()
	for _, g := range t.limits.gates {
		row := clockRow{name: g.name, time: -1, received: -1, limit: g.limit, hold: Never, due: Never}
		if g.time != nil {
			row.time, row.received = g.time.Now(), g.time.Received()
		}
		if g.limit != Never {
			row.cause = t.causeOf(g)
		}
		for _, x := range t.agenda.items {
			if x.Time == nil || x.Time.gate != g {
				continue
			}
			row.due = min(row.due, t.pendingAt(x))
			if x.Hold != nil {
				row.hold = min(row.hold, x.Hold())
			}
		}
		table = append(table, row)
	}
	return table, nil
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
