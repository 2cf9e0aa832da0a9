package usertopic

import (
	"context"
	"slices"
	"testing"

	"github.com/kolkstreams/kolk/internal/notice"
)

func TestEachRunningApplicationGetsANoticeOnce(t *testing.T) {
	var got []string
	app := func(ctx context.Context, name string) context.Context {
		return WithNotices(ctx, func(n notice.Notice) { got = append(got, name+", "+n.Subject+", "+n.Problem) })
	}
	ctx, stop := context.WithCancel(t.Context())
	topic, second := New(app(ctx, "first"), "in", true), app(t.Context(), "second")
	topic.Notice("names", "a", "")
	topic.Notice("names", "b", "")
	topic.Attach(second)
	topic.Attach(second)
	topic.Attach(t.Context())
	stop()
	topic.Notice("times", "c", "")
	want := []string{"first, keys of topic in: names, a", "second, keys of topic in: names, a", "second, keys of topic in: times, c"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// A serde repeats its notice for each record that it repairs.
func TestRepeatedNoticeAllocatesNothing(t *testing.T) {
	topic := New(t.Context(), "orders", false)
	if n := testing.AllocsPerRun(10, func() { topic.Notice("names", "a", "rename the field") }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}
