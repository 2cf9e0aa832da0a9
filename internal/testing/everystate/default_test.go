//go:build scenarios

package everystate_test

import (
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/everystate"
	"github.com/kolkstreams/kolk/internal/testing/logtest"
	"github.com/kolkstreams/kolk/internal/testing/tier"
	"github.com/kolkstreams/kolk/topology"
)

// atStops runs body on what releases have left after the first half of each part.
func atStops(t *testing.T, body func(w *releaseWorld)) {
	t.Parallel()
	for _, name := range tier.Pick([]string{"tables"}, []string{"app", "stopped", "tables"}) {
		for _, release := range chosenReleases(name) {
			t.Run(fmt.Sprint(release, " ", name), func(t *testing.T) {
				t.Parallel()
				runRelease(t, release, name, func(w *releaseWorld) {
					w.driver.Replay(&w.recorded)
					body(w)
				})
			})
		}
	}
}

// The topics have no event time of their own, so the results are those of the releases. Only
// Throttle sends other intermediate counts: its clock now moves before a record, and not with it.
func TestStateOfReleasesOpensWithTheDefault(t *testing.T) {
	atStops(t, func(w *releaseWorld) {
		w.startWhole(w.declare(topology.New()))
		w.finish(everystate.Half, everystate.Half, "throttle")
	})
}

func TestStateOfReleasesOpensWithSortingTopics(t *testing.T) {
	atStops(t, func(w *releaseWorld) {
		w.sorts = true
		w.sortOneStep(w.startWhole(w.topology()))
	})
}

func TestSavepointOfReleasesIsRestoredWithSortingTopics(t *testing.T) {
	t.Parallel()
	for _, release := range tier.Pick(nil, chosenReleases("savepoint")) {
		runRelease(t, release, "savepoint", func(w *releaseWorld) {
			w.sorts = true
			w.restoreSavepoint()
			w.stateDir = w.T.TempDir()
			w.sortOneStep(w.startWhole(w.topology()))
		})
	}
}

// sortOneStep lets an instance with sorting topics process the next step, and the recorded topology
// the rest. Later steps are out of order, so sorting would give other results than the releases have.
func (w *releaseWorld) sortOneStep(r *apptest.Instance) {
	d := w.driver
	d.Settle()
	d.Process(everystate.Half, everystate.Half+1)
	isSorting := func(topic string) bool { return strings.HasSuffix(topic, "-sorted-repartition") }
	if !slices.ContainsFunc(d.Committed().Offsets().TopicsSet().Topics(), isSorting) {
		w.T.Error("the application has no sorting topic")
	}
	w.OK(r.Stop())
	w.sorts = false
	w.startWhole(w.topology())
	w.finish(everystate.Half, everystate.Half+1)
}

var wipedStore = regexp.MustCompile(`.*; it is read from .*`)

// startWhole starts a build in the recorded state directory. No store may be incomplete or wiped.
func (w *releaseWorld) startWhole(b *topology.Builder) *apptest.Instance {
	w.T.Helper()
	var log logtest.Buffer
	c := w.config(w.driver.Group)
	c.StateDir, c.Logger = w.stateDir, slog.New(slog.NewTextHandler(&log, nil))
	r := w.Start(b, c).Ready()
	// The checkpoints of the first release do not say which rows belong to which store.
	if line := wipedStore.FindString(log.String()); line != "" && w.release != everystate.Releases[0] {
		w.T.Errorf("a local store was wiped: %s", line)
	}
	w.checkComplete(r.App.Health())
	return r
}
