package carried

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// sortingTopic is what a task knows of the sorting topic that it fills. The commit that adds
// records says that they wait: the reader might not commit again before a rollback.
type sortingTopic struct {
	name      string // without the application's; empty if the task fills none
	waits     bool   // committed records may be unprocessed
	commits   int    // of this owner, with records
	isUnsaved bool   // no commit has said yet that the topic is drained
}

func sortingTopicOf(s *graph.Sub) sortingTopic {
	for _, in := range s.Inputs {
		if in.SortedBy != nil {
			return sortingTopic{name: in.SortedBy.Full("")}
		}
	}
	return sortingTopic{}
}

func (s *sortingTopic) start(committed meta.Sorting) {
	s.waits = s.waits || s.name != "" && committed.Waits
}

// waitsAfter reports whether records may wait after the next commit.
func (s *sortingTopic) waitsAfter(hasRecords bool) bool { return s.waits || s.name != "" && hasRecords }

func (s *sortingTopic) committed(hasRecords bool) {
	s.waits, s.isUnsaved = s.waitsAfter(hasRecords), false
	if hasRecords {
		s.commits++
	}
}

func (s *sortingTopic) drained() { s.waits, s.isUnsaved = false, true }

func (f *Facts) hasNewRecords() bool {
	return slices.ContainsFunc(f.inputs, func(in inputParts) bool { return in.hasNewRecords })
}

// Copies identifies the records that a task has committed to its sorting topic. It is zero if none
// is known to wait there, and while the task has records to commit.
type Copies struct {
	Topic   string // without the name of the application
	commits int
}

// Copies returns the records that may wait in the task's sorting topic.
func (f *Facts) Copies() Copies {
	if !f.sorting.waits || f.hasNewRecords() {
		return Copies{}
	}
	return Copies{f.sorting.name, f.sorting.commits}
}

// NoteDrained says that the reader of the sorting topic has committed its end, as looked up after
// Copies. Unless the task has copied more since, its next commit allows a rollback.
func (f *Facts) NoteDrained(copies Copies, reader *meta.Committed) {
	if copies != f.Copies() {
		return
	}
	f.sorting.drained()
	for i := range f.inputs {
		reader.HandBack(f.inputs[i].formerParts)
	}
}
