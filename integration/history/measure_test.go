//go:build measuring

package history_test

import (
	"context"
	"testing"
	"time"
)

func TestMeasurements(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	b := bed(t)
	backlog, backlogErr := b.BacklogCosts(ctx, 20_000, 1)
	live, liveErr := b.LiveCosts(ctx, 100, 2*time.Second, 1)
	if backlogErr != nil || liveErr != nil {
		t.Fatal(backlogErr, liveErr)
	}
	for _, c := range append(backlog, live...) {
		if c.Default[0] <= 0 || c.Unordered[0] <= 0 {
			t.Errorf("the cost of event-time order: %+v", c)
		}
	}
}
