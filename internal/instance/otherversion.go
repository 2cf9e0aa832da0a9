package instance

import (
	"slices"
	"strings"
)

// HasTasks implements query.Instance.
func (in *Instance) HasTasks() bool { return len(in.assignment().Tasks) > 0 }

// GroupReadsOtherRepartitions implements query.Instance.
func (in *Instance) GroupReadsOtherRepartitions() bool {
	own := in.env.Graph.InputTopics(in.env.Application)
	for _, peer := range in.Peers() {
		for topic := range peer.Active {
			if strings.HasSuffix(topic, "-repartition") && !slices.Contains(own, topic) {
				return true
			}
		}
	}
	return false
}
