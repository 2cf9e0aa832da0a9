package overview

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/notice"
)

// checkOldMembers names the members that are older than cluster.OldestMember.
func (t *triage) checkOldMembers() {
	severity := notice.Info // an application that runs only the old release is healthy
	if slices.ContainsFunc(t.members, func(m member) bool { return m.Version >= cluster.OldestMember }) {
		severity = notice.Warning
	}
	for _, m := range t.members {
		if cluster.IsTooOld(m.Version) {
			t.add("old", Attention{Severity: severity, Kind: "versions", Subject: "application " + t.application,
				Problem: "an instance runs " + cluster.OldRelease, Remedy: "to upgrade, " + cluster.OldRemedy,
				Instances: []string{m.id()}})
		}
	}
}
