package topology

import (
	"testing"

	"github.com/kolkstreams/kolk/internal/testing/defaults"
)

// The guard of behaviour sees the other defaults of operators in their results. Its programs have
// too few records to reach this limit.
func TestDefaultsOfEveryReleaseHold(t *testing.T) {
	var list defaults.List
	list.Add("Pattern.MaxPartial", defaultMaxPartial)
	list.Check(t)
}
