package report

import "time"

// HangsAfter is how long a function may take until its worker counts as hanging. The instance is
// then not live, and gives its tasks to other instances.
const HangsAfter = 5 * time.Minute
