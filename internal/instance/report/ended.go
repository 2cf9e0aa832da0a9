package report

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/notice"
)

// endedLife is how long the metric counts a notice of wrong results after its end. The results stay
// wrong, and a notice can begin and end between two scrapes, as when its task moves. Health has no
// such notices: a program that searches /health for a subject would take it for unresolved.
const endedLife = notice.Life

// noticeID has the kind too, because notices of different kinds may share a subject.
type noticeID struct {
	kind    notice.Kind
	subject string
}

// NoticesByKind counts the notices of all severities, and those of wrong results that have ended
// within endedLife. It leaves out slight ones.
func (s *Snapshot) NoticesByKind() map[notice.Kind]int {
	counts, lasts := make(map[notice.Kind]int), make(map[noticeID]bool)
	for _, n := range slices.Concat(s.Notices, s.Infos) {
		if n.IsSlight {
			continue
		}
		counts[n.Kind]++
		lasts[noticeID{n.Kind, n.Subject}] = true
	}
	for _, id := range s.ended {
		if !lasts[id] {
			counts[id.kind]++
		}
	}
	return counts
}

// WrongResults returns the notices that show wrong results. If those of a kind have all ended, it
// returns the first that the instance has had.
func (s *Snapshot) WrongResults() []notice.Notice {
	all := slices.DeleteFunc(slices.Clone(s.Notices), func(n notice.Notice) bool { return !n.ShowsWrongResults() })
	for _, n := range s.firstWrong {
		if !slices.ContainsFunc(all, n.IsOfSameKind) {
			all = append(all, n)
		}
	}
	return all
}

// endedNotices keeps the notices of wrong results for endedLife. The zero value has none.
type endedNotices struct {
	ends map[noticeID]time.Time
	// firstWrong has the first of each kind that shows wrong results. They stay, since a batch job
	// may run for hours after them.
	firstWrong []notice.Notice
}

// add takes notices that end now.
func (e *endedNotices) add(all ...notice.Notice) {
	e.prune()
	if e.ends == nil {
		e.ends = make(map[noticeID]time.Time)
	}
	for _, n := range all {
		if n.MeansWrongResults() {
			e.ends[noticeID{n.Kind, n.Subject}] = time.Now()
		}
		if n.ShowsWrongResults() && !slices.ContainsFunc(e.firstWrong, n.IsOfSameKind) {
			e.firstWrong = append(e.firstWrong, n)
		}
	}
}

// recent returns those that have ended within endedLife, in any order.
func (e *endedNotices) recent() []noticeID {
	e.prune()
	return slices.Collect(maps.Keys(e.ends))
}

func (e *endedNotices) prune() {
	maps.DeleteFunc(e.ends, func(_ noticeID, end time.Time) bool { return time.Since(end) >= endedLife })
}

// FormerNotice stands for a notice that a task had in another process, at a time in ms.
func FormerNotice(task string, kind notice.Kind, at int64) notice.Notice {
	return notice.Notice{Kind: kind, Task: task, Subject: fmt.Sprintf("earlier notice %s of task %s", kind, task),
		Problem: "its owner at " + time.UnixMilli(at).UTC().Format(time.RFC3339) + " has seen wrong or lost results",
		Remedy:  "the log of that instance has the cause and the remedy; `reconcile` finds the results"}
}
