package patterns

import (
	"context"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/notice"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// watch returns a watcher after its first look, and the problems that it reports, by subject.
func watch(t *testing.T, partitions int32, topics []string, exprs ...string) (*Watcher, map[string]string) {
	fake, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(partitions, topics...))
	must(t, err)
	t.Cleanup(fake.Close)
	s, problems := new(graph.Sub), make(map[string]string)
	for i, expr := range exprs {
		p := &graph.Pattern{Expr: expr, Regexp: regexp.MustCompile(expr), Partitions: partitions,
			Bind: func(context.Context, string) error { return nil }}
		s.Inputs = append(s.Inputs, &graph.Input{Topic: graph.Topic{Name: fmt.Sprint(i), Pattern: p}})
	}
	c, err := cluster.Open(t.Context(), cluster.Config{Application: "app", Graph: &graph.Graph{Subs: []*graph.Sub{s}},
		Brokers: fake.ListenAddrs(), Log: slog.New(slog.DiscardHandler),
		Notice: func(n notice.Notice) { problems[n.Subject] = n.Problem }})
	must(t, err)
	t.Cleanup(c.Close)
	w := New(c)
	must(t, w.Start(t.Context()))
	return w, problems
}

func reads(t *testing.T, w *Watcher, want ...string) {
	t.Helper()
	var got []string
	for _, in := range w.c.Resolved().Subs[0].Inputs[len(w.keys):] {
		got = append(got, in.Name)
	}
	if !slices.Equal(got, want) {
		t.Errorf("reads %v, want %v", got, want)
	}
}

func TestLeaderDecidesUnlessItLacksThePattern(t *testing.T) {
	w, _ := watch(t, 1, []string{"x1", "x2"}, "x")
	for key := range w.Names() {
		w.Follow(map[string][]string{key: {"x2", "x3"}})
	}
	reads(t, w, "x2")
	w.Follow(nil)
	reads(t, w, "x1", "x2")
}

func TestTasksStayUntilSeveralLooksMissATopic(t *testing.T) {
	w, _ := watch(t, 1, []string{"x1", "x2"}, "x")
	before := w.c.Resolved().Subs[0]
	_, err := w.c.Admin.DeleteTopic(t.Context(), "x1")
	must(t, err)
	for i := range goneAfter {
		if w.c.Resolved().Subs[0] != before {
			t.Fatalf("the sub-topology has changed after %d looks", i)
		}
		must(t, w.look(t.Context(), false))
	}
	reads(t, w, "x2")
}

func TestTopicOfTwoPatternsIsReported(t *testing.T) {
	w, problems := watch(t, 1, []string{"x", "xy", "y"}, "x", "y")
	reads(t, w, "x", "y")
	if got := problems["input xy"]; !strings.Contains(got, "also matches `y`") {
		t.Errorf("the problem is %q", got)
	}
}

func TestTopicsPastALimitDisplaceNoneThatWasRead(t *testing.T) {
	for partitions, most := range map[int32]int{1: maxTopics, 100: maxPartitions / 100} {
		var topics []string
		for i := range most + 1 {
			topics = append(topics, fmt.Sprintf("x%03d", i))
		}
		w, problems := watch(t, partitions, topics, "x")
		var offsets kadm.Offsets
		offsets.AddOffset(topics[most], 0, 0, -1)
		must(t, w.c.Admin.CommitAllOffsets(t.Context(), "app", offsets))
		must(t, w.look(t.Context(), false))
		if got := problems["input "+topics[most-1]]; !strings.Contains(got, "at most") {
			t.Errorf("the problem is %q", got)
		}
		reads(t, w, slices.Delete(topics, most-1, most)...)
	}
}
