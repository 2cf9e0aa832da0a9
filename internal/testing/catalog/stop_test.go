//go:build scenarios

package catalog

import (
	"bytes"
	"encoding/json/v2"
	"fmt"
	"maps"
	"os"
	"slices"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/local"
)

// Each record is in another window than the one before it.
const stoppedRecords = "0/a@1 0/c@25 0/e@55 1/b@13 1/d@41 1/f@90"

// stoppedState is what 0.7.0 has stored for stoppedRecords in a pause at offsets. The first source
// has stopped before its record of 25, and the second has run on to 90.
type stoppedState struct {
	Operators string
	IsOrdered bool
	Offsets   map[string]local.Offset
	Logs      map[string][]engine.Record // all but the sources
}

func TestFormerPauseAtOffsetsMakesNoRecordLate(t *testing.T) {
	lines, err := os.ReadFile("testdata/overtaken-v0.7.0.jsonl")
	if err != nil || len(lines) == 0 {
		t.Fatal("no recording:", err)
	}
	for line := range bytes.Lines(lines) {
		var s stoppedState
		if err := json.Unmarshal(line, &s); err != nil {
			t.Fatal(err)
		}
		t.Run(fmt.Sprint(s.Operators, "/ordered=", s.IsOrdered), s.expectNoLoss)
	}
}

func (s stoppedState) expectNoLoss(t *testing.T) {
	c := example(s.Operators, stoppedRecords)
	c.IsStrict = s.IsOrdered
	_, g := build(t, c)
	want, got := newStopWorld(t, c, g), newStopWorld(t, c, g)
	maps.Copy(got.logs, s.Logs)
	for topic, o := range s.Offsets {
		got.group.Offsets[local.Partition{Topic: topic}] = o
	}
	if !got.hasOvertaken() {
		t.Fatal("the recording has no mark")
	}
	// The first commit drops the mark, and the process may die before it has taken a record.
	got.open()
	for _, task := range got.tasks {
		got.ok(task.Prepare())
		got.ok(got.group.Commit(task, got.writeRow, true))
	}
	if got.hasOvertaken() {
		t.Error("the mark has outlived a commit")
	}
	got.open()
	for _, w := range []*stopWorld{want, got} {
		w.finish()
		for i, source := range c.nodes[:2] {
			w.ok(w.Emit(source.input(), 0, []byte("z"), bytesOf(1), epoch+200_000+int64(i), nil))
		}
		w.finish()
	}
	last := c.nodes[len(c.nodes)-1].output()
	if a, b := got.results(last), want.results(last); len(got.lost) > 0 || len(a) == 0 || !slices.Equal(a, b) {
		t.Errorf("lost %v, and sent %v; without the pause it sends %v", got.lost, a, b)
	}
}
