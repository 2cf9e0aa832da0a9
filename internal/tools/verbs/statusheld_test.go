//go:build scenarios

package verbs

import (
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/tools/output"
	"github.com/kolkstreams/kolk/internal/tools/overview"
)

func TestStatusListsHeldClocks(t *testing.T) {
	s := &overview.Status{Tasks: make([]overview.Task, statusTasks+1)}
	for i := range s.Tasks {
		s.Tasks[i] = overview.Task{ID: "1_0", Held: []overview.HeldClock{
			{Node: "sums", Time: time.Unix(int64(3600-i), 0), BehindSeconds: 90, By: "orders/1\x1b[2J"}}}
	}
	s.Tasks[5].Held = []overview.HeldClock{{Node: "new", By: "orders/2"}}
	show := func(format output.Format) string {
		var text strings.Builder
		v := &statusVerb{Env: &Env{Out: output.Printer{Format: format, Stdout: &text, Stderr: &text}}}
		if err := v.show(s); err != nil {
			t.Fatal(err)
		}
		return strings.Join(strings.Fields(text.String()), " ")
	}
	text := show(output.Text)
	if !strings.Contains(text, "1_0 new orders/2 1_0 sums 1970-01-01T00:59:40Z 1m30s orders/1") ||
		!strings.Contains(text, "20 of 21 clocks") || strings.Contains(text, "\x1b") {
		t.Errorf("status says %q", text)
	}
	if text := show(output.CSV); strings.Contains(text, "sums") {
		t.Errorf("CSV has a second table: %q", text)
	}
}

func TestStatusMarksUnknownLag(t *testing.T) {
	s := &overview.Status{Lag: 7, LagUnknown: true,
		Instances: []overview.Instance{{ID: "a", Name: "a", LagUnknown: true}},
		Tasks:     []overview.Task{{ID: "0_0", LagUnknown: true}, {ID: "0_1", Lag: 7}}}
	for format, wants := range map[output.Format][]string{
		output.Text: {"lag >=7", "a 0 0 unknown", "0_0 unknown 0_1 7 0s"},
		output.CSV:  {"0_0,,,,0,"},
	} {
		var text strings.Builder
		v := &statusVerb{Env: &Env{Out: output.Printer{Format: format, Stdout: &text, Stderr: &text}}}
		if err := v.show(s); err != nil {
			t.Fatal(err)
		}
		for _, want := range wants {
			if got := strings.Join(strings.Fields(text.String()), " "); !strings.Contains(got, want) {
				t.Errorf("%q lacks %q", got, want)
			}
		}
	}
}

func TestHealthyStatusEndsWithoutAdvice(t *testing.T) {
	s := &overview.Status{Pending: []overview.Pending{{Node: "hours", Kind: "results", Due: time.Unix(0, 0).UTC()}}}
	var text strings.Builder
	v := &statusVerb{Env: &Env{Out: output.Printer{Format: output.Text, Stdout: &text, Stderr: &text}}}
	if err := v.show(s); err != nil {
		t.Fatal(err)
	}
	if !strings.HasSuffix(text.String(), "1970-01-01T00:00:00Z or later reaches it.\n") {
		t.Errorf("status says %q", &text)
	}
}
