//go:build scenarios

package everystate_test

import (
	"flag"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/everystate"
	"github.com/kolkstreams/kolk/internal/testing/logtest"
	"github.com/kolkstreams/kolk/internal/testing/tier"
)

// Each release has processed the first half of the input, or has left it at a moment. The rest must
// give the output of an uninterrupted run.
func TestStateOfReleasesOpens(t *testing.T) {
	t.Parallel()
	moments := slices.Clone(everystate.Moments)
	for _, name := range []string{"app", "tables", everystate.Aborted, everystate.Killed} {
		moments = append(moments, everystate.Moment{Name: name, Step: everystate.Half - 1})
	}
	for i, release := range everystate.Releases {
		for _, m := range moments {
			for _, hasDisk := range []bool{true, false} {
				if !everystate.Has(release, m.Name) || !isInTier(release, m, hasDisk) {
					continue
				}
				t.Run(fmt.Sprint(release, " ", m.Name, " disk=", hasDisk), func(t *testing.T) {
					t.Parallel()
					runRelease(t, release, m.Name, func(w *releaseWorld) {
						// The checkpoints of the first release do not say which rows belong to which store.
						w.goOn(m, hasDisk, hasDisk && i == 0)
					})
				})
			}
		}
	}
}

var everyCase = flag.Bool("all", false, "open every recording of every release, with its state directory and without")

// chosenReleases returns those that have a recording: the latest, and with -all the earlier ones too.
func chosenReleases(recording string) []string {
	return slices.DeleteFunc(slices.Clone(everystate.Releases), func(release string) bool {
		return !everystate.Has(release, recording) || !*everyCase && release != everystate.Latest
	})
}

// isInTier chooses the cases of TestStateOfReleasesOpens. The long tier opens each part of each
// release, and each moment of the latest.
func isInTier(release string, m everystate.Moment, hasDisk bool) bool {
	switch {
	case *everyCase:
		return true
	case isKillOfBase(m): // make test has other kills, and these take longest
		return false
	case !tier.IsLong():
		isLatestStop := release == everystate.Latest && m.Kind == everystate.Stopped
		return hasDisk && (isLatestStop || m.Name == "app")
	case release == everystate.Latest:
		return hasDisk || m.Kind == everystate.Stopped
	}
	return hasDisk && m.Kind == everystate.Stopped
}

func isKillOfBase(m everystate.Moment) bool {
	return m.Name == everystate.Aborted || m.Name == everystate.Killed
}

func (w *releaseWorld) goOn(m everystate.Moment, hasDisk, isWiped bool) {
	d := w.driver
	d.Replay(&w.recorded)
	if left := everystate.Left(d.Committed()); left != m.Kind && m.Kind != everystate.Paused {
		w.T.Fatalf("the offsets are of a moment of kind %d, want %d", left, m.Kind)
	}
	c := w.config(d.App)
	if hasDisk {
		c.StateDir = w.stateDir
		if m.Kind == everystate.CallsUnderWay || m.Kind == everystate.BetweenSteps || isKillOfBase(m) {
			isWiped = !w.keepBoot() || isWiped
		}
	}
	var log logtest.Buffer
	c.Logger = slog.New(slog.NewTextHandler(&log, nil))
	r := w.Start(w.topology(), c).Ready()
	if wiped := strings.Contains(log.String(), "; it is read from "); wiped != isWiped {
		w.T.Errorf("local stores were wiped: %v\n%s", wiped, log.String())
	}
	if notices := r.App.Health().Notices; len(notices) > 0 {
		w.T.Errorf("notices: %+v", notices)
	}
	if m.Kind == everystate.Paused {
		w.checkPause(r.App)
		w.OK(r.App.Resume(w.T.Context()))
	}
	if m.Kind == everystate.Paused || m.Kind == everystate.BetweenSteps {
		w.finish(m.Step, m.Step+1)
	} else {
		w.finish(m.Step+1, m.Step+1)
	}
}

// checkPause checks that the recorded pause still holds the input back.
func (w *releaseWorld) checkPause(app *kolk.App) {
	w.Wait(30 * time.Second)
	if pauses := app.Health().Pauses; len(pauses) != 1 || pauses[0].Stage != "paused" {
		w.T.Errorf("pauses: %+v", pauses)
	}
	bids := w.driver.App + ".bids"
	for i, p := range w.recorded.Topics[bids].Partitions {
		if at := w.driver.Committed()[bids][int32(i)].At; at != p.Committed || at == p.End {
			w.T.Errorf("partition %d is at %d of %d, and was paused at %d", i, at, p.End, p.Committed)
		}
	}
}

// The savepoint has the extension with calls under way. Only the outputs of the recording are used.
func TestSavepointOfReleasesGoesOn(t *testing.T) {
	t.Parallel()
	releases := chosenReleases("savepoint")
	if tier.IsLong() && !*everyCase {
		releases = append(releases, "598abfd") // the first with savepoints
	}
	for _, release := range releases {
		runRelease(t, release, "savepoint", func(w *releaseWorld) {
			w.restoreSavepoint()
			w.Start(w.topology(), w.Config(w.driver.Group)).Ready()
			w.finish(everystate.Half, everystate.Half)
		})
	}
}

// restoreSavepoint restores that of the recording "savepoint" under another name.
func (w *releaseWorld) restoreSavepoint() {
	d := w.driver
	var outputs []*kgo.Record
	for name, topic := range w.recorded.Topics {
		for _, p := range topic.Partitions {
			for _, r := range p.Records {
				if strings.HasPrefix(name, d.App+".out") {
					outputs = append(outputs, &kgo.Record{Topic: name, Key: r.Key, Value: r.Value})
				}
			}
		}
	}
	d.Produce(outputs)
	d.Group, w.WrapConn = d.App+"2", nil // the inputs are other topics, as on another cluster
	w.call(0, "savepoint", "restore", w.stateDir, "--execute")
}
