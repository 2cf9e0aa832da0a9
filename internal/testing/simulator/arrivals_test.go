//go:build scenarios

package simulator

import (
	"slices"
	"testing"

	"github.com/kolkstreams/kolk/internal/testing/catalog"
)

// comparesLiveLookUp counts a history only if no move can rule the comparison out, and if half of
// its bursts or more come after the start.
func comparesLiveLookUp(h *History) bool {
	s := run{History: h, Cluster: Cluster{IsVirtual: true}}
	s.growth.Growth = h.Case.Growth()
	o := catalog.Observed{Backlog: s.backlog()}
	mayStopAtEnds := slices.ContainsFunc([]string{"dual run", "restore"}, h.has)
	return h.Case.HasArrivals() && o.Backlog <= len(h.Case.Bursts)/2 && !mayStopAtEnds && h.Case.ComparesLookUp(o)
}

func TestATenthOfTheHistoriesCompareALookUpOnLiveInput(t *testing.T) {
	count := 0
	for seed := uint64(1); seed <= 1000; seed++ {
		if catalog.Arrives(seed) && comparesLiveLookUp(Draw(seed)) {
			count++
		}
	}
	if t.Logf("%d of 1,000 histories do", count); count < 100 {
		t.Error("want 100 or more")
	}
}
