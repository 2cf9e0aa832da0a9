package globals

import (
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/internal/notice"
)

// denialLasts is how long a notice outlasts the last denied fetch. The client soon repeats such a
// fetch, but does not report a successful fetch without records.
const denialLasts = 30 * time.Second

// denial keeps the notice of a table that may not read its topic. The instance goes on, because the
// rows may well be current.
type denial struct {
	last time.Time // of the last denied fetch; zero without a notice
}

func (d *denial) note(t *table, cause error) {
	if d.last.IsZero() {
		t.g.env.Observer.Notice(notice.Notice{Kind: notice.DeniedTopic, Subject: denialSubject(t),
			Store: t.Decl().Store.Name, Remedy: "grant READ on the topic",
			Problem: fmt.Sprintf("it may not read topic %s, so it gets no updates and serves the rows that it has (%v)",
				t.Decl().Topic, cause)})
	}
	d.last = time.Now()
}

func (d *denial) endIfOver(t *table) {
	if !d.last.IsZero() && time.Since(d.last) >= denialLasts {
		d.last = time.Time{}
		t.g.env.Observer.Notice(notice.End(denialSubject(t)))
	}
}

func denialSubject(t *table) string { return "updates of global table " + t.Decl().Store.Name }
