//go:build scenarios

package simulator

import (
	"slices"
	"testing"

	"github.com/kolkstreams/kolk/internal/tools/verbs"
)

func TestServicesHaveEachShape(t *testing.T) {
	var c Coverage
	for seed := range uint64(40) {
		s := &run{History: drawService(seed)}
		s.release.Store(new(release))
		s.noteShapes(drawn, "", true)
		c.Add(s.History, Result{Commands: s.commands})
	}
	for _, shape := range shapes {
		if n := c.shapes[drawn+"\t"+shape]; n < 5 {
			t.Errorf("only %d of 40 services have the shape %q:\n%s", n, shape, c.Shapes())
		}
	}
}

func TestCampaignFailsIfFewBackfillsOfOneShapeSucceed(t *testing.T) {
	for judged, passes := range map[int]bool{9: false, 10: true} {
		c := Coverage{shapes: counts{moveRuns + "\ttimers": 40, moveJudged + "\ttimers": judged}}
		if err := c.Unrepaired(); (err == nil) != passes {
			t.Errorf("%d of 40 backfills: the verdict is %v", judged, err)
		}
	}
}

func TestNextStepsAreToldFromOtherMentions(t *testing.T) {
	c := &call{code: verbs.Negative, text: "Values of `state set` are recomputed.\n" +
		"Remedy: once all instances run this build, run `backfill a b` (docs/backfill.md)\n" +
		"To see the differences first, run `app reconcile --store a`.\n" +
		"app: refused: `reset` has not finished; look at `status`, or use `dualrun start LABEL --from earliest`"}
	want := []string{"backfill a b", "reconcile --store a", "dualrun start LABEL --from earliest"}
	if got := stepsIn(c); !slices.Equal(got, want) {
		t.Errorf("the steps are %q", got)
	}
}
