package backfilled

import (
	"crypto/sha256"
	"fmt"
)

// Record is a record that a task has read, and that has become a dead letter.
type Record struct {
	Topic      string
	Partition  int32
	Offset     int64
	IsInternal bool // a recomputation has other offsets in the topic
	Key, Value []byte
	Time       int64 // event time
	IsKept     bool  // it was dropped, and kolk has kept it unasked
}

// hash is equal for a record in the application and in a recomputation.
func (r *Record) hash() string {
	text := fmt.Appendf(nil, "%s %d %d", r.Topic, r.Partition, r.Offset)
	if r.IsInternal {
		text = fmt.Appendf(nil, "%s %d %q %q", r.Topic, r.Time, r.Key, r.Value)
	}
	return fmt.Sprintf("%.8x", sha256.Sum256(text))
}

// mostFailures keeps a note small. Each start of an instance reads the control topic.
const mostFailures = 2000

// Failures are the records that a recomputation has skipped, or made dead letters.
type Failures struct {
	ByNode map[string][]failure `json:"nodes,omitempty"`
	IsCut  bool                 `json:"cut,omitzero"` // there were more
	// Kept are the dropped records that an application would keep. They are apart, because the many
	// misses of a join that filters would cut the list. Release 0.7.0 does not note them.
	Kept *Failures `json:"kept,omitzero"`
}

// failure has no key and no value, so that an erased key does not live on here.
type failure struct {
	Hash       string `json:"hash"`
	Time       int64  `json:"time"`
	IsInternal bool   `json:"internal,omitzero"`
}

// Add notes that a record has failed at a node.
func (f *Failures) Add(node string, r Record) {
	count := 0
	for _, all := range f.ByNode {
		count += len(all)
	}
	if count == mostFailures {
		f.IsCut = true
		return
	}
	if f.ByNode == nil {
		f.ByNode = make(map[string][]failure)
	}
	f.ByNode[node] = append(f.ByNode[node], failure{r.hash(), r.Time, r.IsInternal})
}

// Passed answers whether a record has passed some nodes without a failure.
func (f *Failures) Passed(r *Record, nodes []string) Answer {
	answer := f.lacks(r, nodes)
	switch {
	case !r.IsKept:
		return answer
	case f.Kept == nil:
		return min(answer, Maybe)
	}
	return min(answer, f.Kept.lacks(r, nodes))
}

// lacks answers whether ByNode lacks a record for some nodes.
func (f *Failures) lacks(r *Record, nodes []string) Answer {
	answer, hash := Yes, r.hash()
	if f.IsCut {
		answer = Maybe
	}
	for _, node := range nodes {
		for _, x := range f.ByNode[node] {
			// Only its time ties a record in a repartition topic to the record that caused it.
			isRelated := x.IsInternal || r.IsInternal
			if x.Hash == hash {
				return No
			} else if isRelated && x.Time == r.Time {
				answer = Maybe
			}
		}
	}
	return answer
}
