package report

import (
	"maps"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/notice"
)

// endedLife is how long a notice of wrong results is listed after its end. The results stay wrong,
// and a notice can begin and end between two scrapes, as when its task moves.
const endedLife = 5 * time.Minute

// ListedNotice is a notice with the time of its end, which is zero while it lasts.
type ListedNotice struct {
	notice.Notice
	Ended time.Time
}

// AllNotices returns the notices of all severities. They are followed by the notices of wrong
// results that have ended within endedLife, and have not come back.
func (s *Snapshot) AllNotices() (all []ListedNotice) {
	lasts := make(map[string]bool)
	for _, n := range slices.Concat(s.Notices, s.Infos) {
		lasts[identityOf(n)] = true
		all = append(all, ListedNotice{Notice: n})
	}
	for _, n := range s.ended {
		if !lasts[identityOf(n.Notice)] {
			all = append(all, n)
		}
	}
	return all
}

// identityOf has the kind too, because notices of different kinds may share a subject.
func identityOf(n notice.Notice) string { return string(n.Kind) + " " + n.Subject }

// endedNotices keeps the notices of wrong results for endedLife. The zero value has none.
type endedNotices struct{ byIdentity map[string]ListedNotice }

// add takes notices that end now.
func (e *endedNotices) add(all ...notice.Notice) {
	e.prune()
	if e.byIdentity == nil {
		e.byIdentity = make(map[string]ListedNotice)
	}
	for _, n := range all {
		if n.Kind.MeansWrongResults() {
			e.byIdentity[identityOf(n)] = ListedNotice{n, time.Now()}
		}
	}
}

// recent returns those that have ended within endedLife.
func (e *endedNotices) recent() []ListedNotice {
	e.prune()
	return sorted(e.byIdentity)
}

func (e *endedNotices) prune() {
	maps.DeleteFunc(e.byIdentity, func(_ string, n ListedNotice) bool { return time.Since(n.Ended) >= endedLife })
}
