package cluster

import (
	"github.com/kolkstreams/kolk/changelog"
)

// MergeTopicErrors combines the errors that differ only in their topics. The result is only for
// display, since a Topic may then be a list.
func MergeTopicErrors(faults []error) (merged []error) {
	first := make(map[[2]string]*changelog.TopicError)
	for _, fault := range faults {
		e, ok := fault.(*changelog.TopicError)
		if !ok {
			merged = append(merged, fault)
			continue
		}
		key := [2]string{e.Problem, e.Remedy}
		if same := first[key]; same != nil {
			same.Topic += ", topic " + e.Topic
			continue
		}
		first[key] = new(*e)
		merged = append(merged, first[key])
	}
	return merged
}
