//go:build scenarios

package simulator_test

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/testing/simulator"
	"github.com/kolkstreams/kolk/internal/testing/tier"
)

// Each set is the seeds from 1 on. The campaign runs the fixed set, which is large enough to reach
// every command. The long and the short form run a part of it.
const fixedSet, longSet, shortSet = simulator.FixedSet, 100, 10

// agedSet has the histories that the long form adds. They need a repair to keep cut windows (7, 49),
// a dry run to name compaction (11), explain to list only true drops (16), a replay to hold back what
// a backfill has counted (19), an erasure to outlast a restore (5), and reconcile to allow for
// disorder at a cut (277). The last one needs the first snapshot to wait for an expiry that traffic
// makes due only after about three times MaxIdle.
var agedSet = []string{"5+aged", "7+aged", "11+aged", "16+aged", "19+aged", "49+aged", "277+aged", "23402459"}

// strictSet has more of them. They need the alert for a slow producer at a join (4, 20), and the
// drop of wrong dates by their Kafka timestamps (18, 24).
var strictSet = []string{"1+strict", "4+strict", "18+strict", "20+strict", "24+strict"}

var (
	histories  = flag.Int("histories", 0, "how many histories to run; 0 means a part of the fixed set")
	firstSeed  = flag.Uint64("seed", 0, "the first seed of -histories; 0 means a new one")
	only       = flag.String("history", "", "run only these histories, with commas between them, and tell their stories")
	withMove   = flag.String("move", "", "run only those of -histories that have one of these moves, with commas between them")
	withEntry  = flag.String("operator", "", "run only those of -histories that have this operator, such as Table.Filter")
	forced     = flag.String("force", "", "add this move to each of -histories")
	failures   = flag.Int("failures", 1, "stop after so many failed histories; 0 means never")
	shrinkFor  = flag.Duration("shrink", time.Minute, "how long to shrink each failure; 0 means not at all")
	processes  = flag.Int("processes", runtime.GOMAXPROCS(0), "how many run histories; 0 means this one, for profiles")
	hangsAfter = flag.Duration("hang", 2*time.Minute, "real time after which a history has failed")
)

// campaign runs many histories.
type campaign struct {
	mu       sync.Mutex
	waiting  []string
	coverage simulator.Coverage
	failed   map[string]string // the first line of the failure, by history
	took     time.Duration     // virtual
	cpu      time.Duration
}

func TestSimulation(t *testing.T) {
	if os.Getenv(childEnv) != "" {
		serve(t)
		return
	}
	c, names := &campaign{failed: make(map[string]string)}, chosen()
	c.runAll(t, names)
	// Fewer histories cannot have all pairs, and finding the possible ones takes seconds.
	needsAllPairs := c.coverage.Histories >= 5000 && *withMove+*withEntry == ""
	if needsAllPairs && *only+*forced == "" {
		last, err := strconv.ParseUint(names[len(names)-1], 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		c.runAll(t, simulator.SeedsWith(c.coverage.Missing(), last))
	}
	n := c.coverage.Histories
	if *histories > 0 && *only == "" {
		fmt.Print(c.coverage.String())
	}
	fmt.Print(c.coverage.Refusals(), c.coverage.AgedCommands(), c.coverage.Shapes(), c.coverage.Steps(),
		c.coverage.StrictOutcomes())
	fmt.Printf("%d histories, %d failed; %v of virtual time, %v of CPU time\n", n, len(c.failed), c.took.Round(time.Second),
		c.cpu.Round(time.Second))
	compared, stateful := c.coverage.Compared, c.coverage.Stateful
	fmt.Printf("with Ordered, %d of %d nodes with state were compared with the reference\n", compared, stateful)
	if n >= fixedSet && *withMove+*withEntry == "" && compared < stateful*2/5 {
		t.Error("too few nodes were compared: look for an exception that covers too much")
	}
	for _, name := range slices.Sorted(maps.Keys(c.failed)) {
		t.Errorf("FAILED %s: %.300s", name, c.failed[name])
	}
	if idle := c.coverage.Idle(); len(idle) > 0 && *only == "" {
		t.Errorf("these commands were always refused, or these faults have never hit: %q", idle)
	}
	if err := c.coverage.Undecided(); err != nil {
		t.Error(err)
	}
	if err := errors.Join(c.coverage.Unfilled(), c.coverage.Unrepaired(), c.coverage.Unfollowed()); err != nil && *only == "" {
		t.Error(err)
	}
	if unused := c.coverage.Unused(); len(unused) > 0 && n >= fixedSet && *only+*withMove+*withEntry+*forced == "" {
		t.Errorf("these verbs write, and no move has run them with success: %q; add them to moves.go", unused)
	}
	if !needsAllPairs {
		return
	}
	if missing := c.coverage.Missing(); len(missing) > 0 {
		t.Errorf("%d pairs of neighbours that Build accepts have not occurred: %v", len(missing), missing)
	}
}

// chosen returns the names of the histories that the flags ask for.
func chosen() []string {
	switch {
	case *only != "":
		return strings.Split(*only, ",")
	case *histories > 0:
		names := simulator.Seeds(*firstSeed, *histories)
		fmt.Printf("seeds %s to %s\n", names[0], names[len(names)-1])
		for i := 0; *forced != "" && i < len(names); i++ {
			names[i] += "+" + *forced
		}
		return slices.DeleteFunc(names, func(name string) bool {
			return *withMove != "" && !hasMove(name) || *withEntry != "" && !hasOperator(name)
		})
	}
	return tier.Pick(simulator.Seeds(1, shortSet), slices.Concat(simulator.Seeds(1, longSet), agedSet, strictSet))
}

func hasOperator(name string) bool {
	h, err := simulator.Named(name)
	return err != nil || slices.Contains(h.Case.Operators(), *withEntry)
}

func hasMove(name string) bool {
	h, err := simulator.Named(name)
	if err == nil && h.Settings.Callers {
		h.Moves = append(h.Moves, simulator.Move{Kind: "callers"})
	}
	if err == nil && h.Ages {
		h.Moves = append(h.Moves, simulator.Move{Kind: simulator.Aged})
	}
	return err != nil || slices.ContainsFunc(h.Moves, func(m simulator.Move) bool {
		return slices.Contains(strings.Split(*withMove, ","), m.Kind)
	})
}

// runAll runs some histories side by side, and waits for them.
func (c *campaign) runAll(t *testing.T, names []string) {
	c.waiting = names
	var all sync.WaitGroup
	for range max(1, *processes) {
		all.Go(func() { c.work(t) })
	}
	all.Wait()
}

func (c *campaign) next() (name string, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.waiting) == 0 || *failures > 0 && len(c.failed) >= *failures {
		return "", false
	}
	name, c.waiting = c.waiting[0], c.waiting[1:]
	return name, true
}

func (c *campaign) work(t *testing.T) {
	runner := &child{t: t, limit: *hangsAfter}
	run := func(h *simulator.History) simulator.Result {
		if *processes == 0 {
			return runHere(t, h.Name)
		}
		return runner.run(h.Name)
	}
	for name, ok := c.next(); ok; name, ok = c.next() {
		h, err := simulator.Named(name)
		if err != nil {
			t.Error(err)
			continue
		}
		r := run(h)
		c.note(h, r)
		if r.Failure != "" && !strings.HasPrefix(r.Failure, hang) {
			h, r = simulator.Shrink(h, r, *shrinkFor, run)
		}
		if r.Failure != "" || *only != "" {
			fmt.Printf("%s\nTo run it again:\n    make simulate HISTORY=%s\n\n", r.Report(h), h.Name)
		}
	}
	runner.close()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cpu += runner.cpu
}

func (c *campaign) note(h *simulator.History, r simulator.Result) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.coverage.Add(h, r)
	c.took += r.Took
	if r.Failure != "" {
		c.failed[h.Name] = firstLine(r.Failure)
	}
	if n := c.coverage.Histories; n%250 == 0 {
		fmt.Printf("%d histories so far, %d failed\n", n, len(c.failed))
	}
}
