package verbs

import (
	"context"

	"github.com/kolkstreams/kolk/internal/cluster/admin"
)

// An instance knows a recreated changelog by its topic id. Without ids, nothing shows that in all
// cases: a reset deletes the offsets with their marks, and the new changelog soon grows beyond the
// position of an old checkpoint. To distrust every disk would cost a restore at each start. So the
// commands that recreate changelogs leave it to the operator.
const (
	oldDirsAreSetAside = "Delete its state directories, or the next start sets their stores aside."
	oldDirsComeBack    = "Delete all its state directories before the next start, or their old state comes back: " +
		"these brokers have no topic ids, so an instance cannot tell that a changelog is new."
)

// noteOldDirs adds a warning to the notes of a plan if the brokers have no topic ids, and reports
// whether it has.
func noteOldDirs(ctx context.Context, c *admin.Client, notes *[]string) (mustDelete bool, err error) {
	mustDelete, err = c.LacksTopicIDs(ctx)
	if mustDelete {
		*notes = append(*notes, oldDirsComeBack)
	}
	return mustDelete, err
}
