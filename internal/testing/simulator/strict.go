//go:build scenarios

package simulator

import (
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/instance/host"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/internal/testing/catalog"
)

// Strict stands for the histories of topology.NewStrict where a move can be forced.
const Strict = "strict"

// untilDatesPass is a time after which the wall clock has passed most dates of a wrong clock.
const untilDatesPass = 200 * time.Second

// notStrict are the moves that strict histories leave out.
var notStrict = []string{
	// This does not wait for records that are on their way, so right producers can seem slow: see
	// the exceptions in the comment of NewStrict. The same is true of `savepoint catch-up`.
	"dual run",
	deployMove,     // ties may swap, and a new store rightly alerts that it starts empty
	lettersMove,    // its failures rightly fire the alert
	switchMove,     // NewUnordered keeps no promise
	correctionMove, // it comes after the verdict, and changes results
}

// noticesOfShapes are about mistakes in a topology, which random ones do have. That of keys is for
// a topic of librdkafka without PartitionedAs.
var noticesOfShapes = []notice.Kind{notice.LostDeletes, notice.SplitState, notice.SharedProcessor, notice.Keys}

// drawStrict returns a history of catalog.DrawStrict.
func drawStrict(seed uint64) *History {
	h := drawAround(catalog.DrawStrict(seed), seed, "")
	h.Moves = slices.DeleteFunc(h.Moves, func(m Move) bool {
		return slices.Contains(notStrict, m.Kind) || m.Edit.Adds // a new store rightly alerts until it is backfilled
	})
	h.Settings.Callers = false
	if rand.New(rand.NewPCG(seed, 1<<35+94)).IntN(6) == 0 {
		h.Settings.Backlog, h.Settings.StartsAfter = len(h.Case.Bursts), untilDatesPass
	}
	return h
}

// watchAlerts collects the alerts of an instance whenever it logs a notice, which may end soon. The
// log line does not say whether the notice fires the alert.
func (s *run) watchAlerts(c *kolk.Config, in *process) {
	if !s.Case.IsWatched() {
		return
	}
	watch := func(_ []string, a slog.Attr) slog.Attr {
		isNotice := a.Key == slog.MessageKey && a.Value.String() == "notice"
		if app := in.app.Load(); isNotice && app != nil {
			s.collectAlerts(in, app)
		}
		return slog.Attr{}
	}
	watcher := slog.NewTextHandler(io.Discard, &slog.HandlerOptions{ReplaceAttr: watch})
	c.Logger = slog.New(slog.NewMultiHandler(c.Logger.Handler(), watcher))
}

// collectAlerts keeps the notices of an instance that fire the alert for wrong results.
func (s *run) collectAlerts(in *process, app *kolk.App) {
	if !s.Case.IsWatched() || in.isKilled.Load() {
		return
	}
	status := host.Of(app).Snapshot()
	for _, n := range slices.Concat(status.Notices, status.Infos) {
		// A new owner of a task repeats a notice. The first one is judged, so it must have been there.
		isRepeated := n.Subject == report.FormerNotice(n.Task, n.Kind, 0).Subject
		if !isRepeated {
			s.noticeKinds.Store(n.Kind, true)
		}
		_, hasOrigin := s.noticeKinds.Load(n.Kind)
		if isRepeated && hasOrigin || s.flawOf(in.application).Topic != "" {
			continue
		}
		isOfInput := n.MeansWrongResults() && !slices.Contains(noticesOfShapes, n.Kind)
		if isOfInput && s.addAlert(catalog.Alert{Subject: n.Subject, Problem: n.Problem}) {
			s.tell("%s alerts: %s: %s", in.name, n.Subject, n.Problem)
		}
	}
}

// addAlert reports whether the alert is new.
func (s *run) addAlert(a catalog.Alert) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if slices.Contains(s.alerts, a) {
		return false
	}
	s.alerts = append(s.alerts, a)
	return true
}

// StrictOutcomes says how many strict histories had each kind of input, and what came of it.
func (c *Coverage) StrictOutcomes() string {
	var b strings.Builder
	for _, outcome := range slices.Sorted(maps.Keys(c.strict)) {
		fmt.Fprintf(&b, "%6d strict histories: %s\n", c.strict[outcome], outcome)
	}
	return b.String()
}
