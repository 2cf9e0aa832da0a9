//go:build scenarios

package everystate_test

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// These recordings have what "pause --at" of 0.7.0 has left of everystate.AddVisits. The topic web has
// records at 1, 5, 7, 15 and 25 s, and phone at 2, 6, 16 and 100 s. phone is paused at its end.
const (
	// overtaken has a pause at web/0@2, which the later records of phone have overtaken. All offsets
	// have the mark of that. It also has a savepoint that was made during the pause.
	overtaken = "overtaken"
	// peeked is the same with Ordered, where the offset of web has the place of its next record.
	peeked = "peeked"
	// unreached has a pause at web/0@50, for which the tasks were still waiting.
	unreached = "unreached"
)

var pausesAtOffsets = []string{overtaken, peeked, unreached}

func afterPauseAt(t *testing.T, name string, body func(w *releaseWorld)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		runRelease(t, "e52e1da4", name, func(w *releaseWorld) {
			w.driver.Replay(&w.recorded)
			body(w)
		})
	})
}

func TestPauseAtOffsetsOfReleasesOpensAsAPlainPause(t *testing.T) {
	t.Parallel()
	for _, name := range pausesAtOffsets {
		afterPauseAt(t, name, func(w *releaseWorld) {
			d, web := w.driver, name+".web"
			before := d.Committed()[web][0].At
			d.SendOne("web", "ann", "visit", 101)
			app := w.startIn(w.stateDir, name).App
			w.Wait(time.Minute)
			if pauses := app.Health().Pauses; len(pauses) != 1 || pauses[0].Stage != "paused" {
				w.T.Errorf("pauses: %+v", pauses)
			}
			if at := d.Committed()[web][0].At; at != before {
				w.T.Errorf("web is at %d, and was paused at %d", at, before)
			}
			w.call(0, "resume", "--execute")
			w.finishVisits()
		})
	}
}

func TestSavepointOfReleasesAtOffsetsGoesOn(t *testing.T) {
	t.Parallel()
	for _, name := range []string{overtaken, peeked} {
		afterPauseAt(t, name, func(w *releaseWorld) {
			d := w.driver
			d.Group = name + "2"
			w.call(0, "savepoint", "restore", filepath.Join(w.stateDir, "savepoint"), "--execute")
			d.SendOne("web", "ann", "visit", 101)
			w.startIn(w.T.TempDir(), d.Group)
			w.finishVisits()
		})
	}
}

// finishVisits closes all windows. They must count every record, also those that were overtaken.
func (w *releaseWorld) finishVisits() {
	w.T.Helper()
	d := w.driver
	d.Settle()
	d.SendOne("web", "ann", "visit", 1000)
	d.SendOne("phone", "ann", "visit", 1000)
	var want []string
	for _, series := range []string{"total all ", "visits ann "} {
		want = append(want, series+"0-10 5", series+"10-20 2", series+"100-110 2", series+"20-30 1")
	}
	if diff := cmp.Diff(want, d.OutputWith("total all 100-110 ", "visits ann 100-110 ")); diff != "" {
		w.T.Errorf("the output differs (-batch +got):\n%s", diff)
	}
}
