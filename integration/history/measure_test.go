//go:build measuring

package history_test

import (
	"context"
	"testing"
	"time"
)

// Each contender must have a measurement, and the delay must belong to the right window.
func TestMeasurements(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	b := bed(t)
	perSecond, err := b.Years(ctx, 7*24*time.Hour, 1)
	if err != nil || len(perSecond) != 1 || perSecond[0] <= 0 {
		t.Errorf("records a second: %v, %v", perSecond, err)
	}
	delays, err := b.Delays(ctx, 10*time.Second)
	if err != nil || len(delays) != 1 || delays[0].Results == 0 || delays[0].Median <= 0 ||
		delays[0].P99 < delays[0].Median {
		t.Errorf("delays: %+v, %v", delays, err)
	}
	backlog, backlogErr := b.BacklogCosts(ctx, 20_000, 1)
	live, liveErr := b.LiveCosts(ctx, 100, 2*time.Second, 1)
	if backlogErr != nil || liveErr != nil {
		t.Fatal(backlogErr, liveErr)
	}
	for _, c := range append(backlog, live...) {
		if c.Strict[0] <= 0 || c.New[0] <= 0 {
			t.Errorf("the cost of NewStrict: %+v", c)
		}
	}
}
