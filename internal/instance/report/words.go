package report

// The words by which internal/tools/overview ranks notices. It also reads those of released instances, so
// they must stay as they are.
const (
	// In subjects.
	Functions = "functions of the topology"
	SerdesOf  = "serdes of "
	Operator  = "operator "
	Reason    = ", reason "

	// In problems.
	OverBound      = "it has more than twice the"
	HaveHotKey     = "of its records have the key"
	StalledRestore = "the restore of store"
	StalledCopy    = "the copy of partition"
)
