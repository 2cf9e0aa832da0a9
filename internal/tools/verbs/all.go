// Package verbs is the command line of package cli and of cmd/kolk. A verb reads its flags, calls a
// package that returns data, and prints the data.
package verbs

import "github.com/spf13/cobra"

// verb is a command of the first level.
type verb struct {
	group   string
	command func(*Env) *cobra.Command
}

// The headings of the help.
const (
	running  = "Run:"
	reading  = "Inspect:"
	changing = "Repair and migrate (nothing is changed without --execute):"
)

func all() []verb {
	return []verb{
		{running, runCommand},
		{reading, statusCommand},
		{reading, reconcileCommand},
		{reading, explainCommand},
		{reading, stateCommand},
		{running, devCommand},
		{reading, describeCommand},
		{reading, topicsCommand},
		{changing, pauseCommand},
		{changing, resumeCommand},
		{changing, dualrunCommand},
		{reading, planCommand},
		{changing, doctorCommand},
		{changing, dlqCommand},
		{changing, backfillCommand},
		{changing, resetCommand},
		{changing, savepointCommand},
	}
}

// needsTopology are the annotations of the commands that cmd/kolk does not have.
var needsTopology = map[string]string{"kolk.needs": "topology"}
