//go:build scenarios

package verbs

import (
	"slices"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/tools/dev"
	"github.com/kolkstreams/kolk/internal/tools/output"
	"github.com/kolkstreams/kolk/processor"
)

func TestOutdatedResponsesOfAJoinAreNotCalledDropped(t *testing.T) {
	stale, late := kolk.Drop{Node: "fk", Reason: processor.Stale}, kolk.Drop{Node: "hours", Reason: processor.Late}
	var text strings.Builder
	e := &Env{Out: output.Printer{Format: output.Text, Stdout: &text, Stderr: &text}}
	d := &devRun{e: e, drops: make(map[string]int), csv: e.Out.Table()}
	if err := d.results(nil, []dev.Drop{{Drop: stale, Label: "fk"}, {Drop: late, Label: "hours"}}); err != nil {
		t.Fatal(err)
	}
	if got := strings.TrimSpace(text.String()); got != "dropped by node hours as late" {
		t.Errorf("dev says %q", got)
	}

	var c kolk.Config
	counts := countDrops(&c)
	c.Hooks.OnDrop(stale)
	c.Hooks.OnDrop(late)
	if got := counts.lines(nil); !slices.Equal(got, []string{"Dropped by node hours as late: 1 in this process."}) {
		t.Errorf("run --until-end says %q", got)
	}
}
