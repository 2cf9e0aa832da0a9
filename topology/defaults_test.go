package topology

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/testing/defaults"
)

func TestDefaultsOfTheLatestReleaseHold(t *testing.T) {
	var list defaults.List
	list.Add("Pattern.MaxPartial", defaultMaxPartial)
	for name, b := range map[string]*Builder{"New": New(), "NewStrict(2s)": NewStrict(2 * time.Second)} {
		maxIdle, maxAhead := b.strict.Resolve(0, 0)
		list.Add("with "+name+", Ordered", b.strict != nil)
		list.Add("with "+name+", MaxIdle", maxIdle)
		list.Add("with "+name+", MaxAhead", maxAhead)
		list.Add("with "+name+", Grace", b.strict.Grace())
	}
	list.Check(t, "topology")
}
