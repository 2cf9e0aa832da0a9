package window_test

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/internal/testing/defaults"
	"github.com/kolkstreams/kolk/window"
)

func TestDefaultsOfTheLatestReleaseHold(t *testing.T) {
	var list defaults.List
	add := func(name string, grace, retention int64) {
		list.Add(name+".Grace", time.Duration(grace)*time.Millisecond)
		list.Add(name+".Retain", time.Duration(retention)*time.Millisecond)
	}
	for name, spec := range map[string]window.Spec{
		"Tumbling(1h)":    window.Tumbling(time.Hour),
		"Hopping(1h, 1m)": window.Hopping(time.Hour, time.Minute),
		"Sliding(1h)":     window.Sliding(time.Hour),
		"Daily(UTC)":      window.Daily(time.UTC),
	} {
		add(name, span.Of(spec).Grace(), span.Of(spec).Retention())
	}
	sessions := span.OfSessions(window.Sessions(time.Hour))
	add("Sessions(1h)", sessions.Grace(), sessions.Retention())
	join := span.OfJoin(window.Within(time.Hour))
	add("Within(1h)", join.Grace(), join.Retention())
	list.Check(t, "window")
}
