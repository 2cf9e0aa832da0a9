//go:build scenarios

package backfills

import (
	"context"
	"net"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/testing/tier"
)

func containsAll(text string, parts []string) bool {
	for _, part := range parts {
		if !strings.Contains(text, part) {
			return false
		}
	}
	return true
}

const corrections = "--table app.fees --table app.finals"

func TestAllRepairsAWrongFunctionUnderTraffic(t *testing.T) {
	const sendsPast = "run: app backfill --all --send-past app.fees,app.finals --execute"
	for bug, advice := range map[string]string{truncates: sendsPast, skipsShop: sendsPast,
		billsTests: "--table app.fees deletes them"} {
		inShop(t, bug, delivery(bug), func(s *shop) {
			s.Wait(50 * time.Second)
			s.deploy(false)
			s.exits(0, "backfill --all", advice, "Nothing was changed")
			s.repair(corrections, "Results that app.alerts lacks, or has with another value: 0.")
			s.endsRight()
			s.equalsTwin(".finals")
			s.exits(0, "reconcile "+corrections)
		})
	}
}

func TestAllSendsPastEventsAndRepairsAgain(t *testing.T) {
	inShop(t, "all", delivery(truncates), func(s *shop) {
		const flags = "--send-past app.fees,app.finals"
		s.Wait(30 * time.Second)
		s.deploy(false)
		first := s.repair(flags)
		s.Wait(10 * time.Second)
		s.deploy(true) // the bug comes back
		s.Wait(20 * time.Second)
		s.deploy(false)
		s.repair(flags + " --start " + first)
		s.Wait(10 * time.Second)
		s.repair(flags, "Records sent to app.fees: 0.", "Records sent to app.finals: 0.", "Records sent to app.table: 0.")
		s.endsRight()
		s.equalsTwin(".finals")
		s.exits(0, "reconcile")
		s.exits(0, "reconcile --start "+first)
	})
}

func TestAllStaysPausedUntilItsRestore(t *testing.T) {
	inShop(t, "all", delivery(truncates), func(s *shop) {
		s.Wait(20 * time.Second)
		s.deploy(false)
		stale, _ := s.recompute(corrections)
		isUnchanged := s.keeps("app.fees", "app.table", "app.alerts")
		s.deploy(false)
		s.Wait(30 * time.Second)
		isUnchanged()
		_, status := s.command(s.T.Context(), "status")
		if !strings.Contains(status, stale) {
			t.Errorf("status does not name %q: %s", stale, status)
		}
		outdone, _ := s.recompute(corrections, "Records sent to app.fees: 0.")
		s.stop()
		s.exits(3, stale, "another `backfill --all` has corrected the outputs since", outdone)
		s.exits(3, outdone+" --from usage=latest", "restore it as it is")

		s.deploy(false)
		s.exits(0, "resume --execute")
		s.Wait(5 * time.Second)
		s.stop()
		s.exits(3, outdone, "the offsets have moved")

		s.deploy(false)
		s.Wait(5 * time.Second)
		s.repair(corrections)
		s.endsRight()
	})
}

func TestAllLeavesTheOperatorsPause(t *testing.T) {
	inWorld(t, "all", groups, func(w *world) {
		w.history()
		w.exits(0, "pause --reason maintenance --execute")
		w.repair("")
		isUnchanged := w.keeps("app.table")
		w.traffic(5)
		isUnchanged()
		w.exits(0, "resume --execute", `"maintenance"`)
		w.endsLikeTwin()
	})
}

// killedAt runs a command that dies at its request number n. It reports whether there was one.
func (w *world) killedAt(n int, line string) (isKilled bool, text string) {
	ctx, cancel := context.WithCancel(w.T.Context())
	defer cancel()
	var requests atomic.Int64
	w.beforeRequest = func(kmsg.Key) error {
		if requests.Add(1) < int64(n) {
			return nil
		}
		cancel()
		return net.ErrClosed
	}
	code, text := w.command(ctx, line)
	w.beforeRequest = nil
	if ctx.Err() == nil && code != 0 {
		w.T.Fatalf("%s exits with %d: %s", line, code, text)
	}
	return ctx.Err() != nil, text
}

func TestAllSurvivesAKillAtEachRequest(t *testing.T) {
	stride := tier.Pick(97, 1)
	inWorld(t, "all", metering, func(w *world) {
		w.history()
		for n, isKilled := stride, true; isKilled; n += stride {
			line := w.all("--send-past app.finals")
			isKilled, _ = w.killedAt(n, line)
			before := w.records("app-calls-changelog")
			w.traffic(2) // the lease expires
			_, status := w.command(w.T.Context(), "status")
			sealed, _ := filepath.Glob(filepath.Join(strings.Fields(line)[5], "*", "manifest.sha256"))
			isPaused, runsOn := strings.Contains(status, "savepoint restore"), len(w.records("app-calls-changelog", before...)) > 0
			if isPaused == runsOn || isPaused && len(sealed) == 0 {
				t.Fatalf("after a kill at request %d, it runs on: %v, with the savepoints %v: %s", n, runsOn, sealed, status)
			}
		}
		w.repair("--send-past app.finals")
		w.continuesLikeTwin()
		w.equalsTwin(".table", ".finals", "-calls-changelog")
		w.exits(0, "reconcile")
	})
}

func TestRestoreOfAllSurvivesAKillAtEachRequest(t *testing.T) {
	stride := tier.Pick(61, 1)
	inWorld(t, "all", groups, func(w *world) {
		w.begin(true)
		for n, isKilled := stride, true; isKilled; n += stride {
			w.deploy(true)
			w.traffic(3)
			w.deploy(false)
			restore, _ := w.recompute("")
			w.stop()
			isKilled, _ = w.killedAt(n, restore)
			w.Wait(7 * time.Second) // for the session of the killed restore
			w.exits(0, restore)
			w.deploy(false)
			w.traffic(3)
			w.equalsTwin(".table", "-s-changelog", "-groups-changelog")
		}
		w.exits(0, "reconcile")
	})
}
