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
// every command and every operator. The long and the short form run a part of it.
const fixedSet = simulator.FixedSet

var (
	longSet = map[simulator.Simulation]int{simulator.Faults: 20, simulator.Commands: 60, simulator.Repeats: 10,
		simulator.Bugs: 5}
	shortSet = map[simulator.Simulation]int{simulator.Faults: 3, simulator.Commands: 6, simulator.Repeats: 1,
		simulator.Bugs: 1}
)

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
	onlyKind   = flag.String("kind", "", "run only this simulation: faults, commands, repeats or bugs")
	histories  = flag.Int("histories", 0, "how many histories of each simulation to run; 0 means a part of the fixed set")
	firstSeed  = flag.Uint64("seed", 0, "the first seed of -histories; 0 means a new one")
	only       = flag.String("history", "", "run only these histories, with commas between them, and tell their stories")
	withMove   = flag.String("move", "", "run only those of -histories that have one of these moves, with commas between them")
	withEntry  = flag.String("operator", "", "run only those of -histories that have this operator, such as Table.Filter")
	forced     = flag.String("force", "", "add this move to each of -histories, and run only the simulation commands")
	failures   = flag.Int("failures", 1, "stop a simulation after so many failed histories; 0 means never")
	shrinkFor  = flag.Duration("shrink", time.Minute, "how long to shrink each failure; 0 means not at all")
	processes  = flag.Int("processes", runtime.GOMAXPROCS(0), "how many run histories; 0 means this one, for profiles")
	hangsAfter = flag.Duration("hang", 2*time.Minute, "real time after which a history runs again alone, and then has failed")
)

// campaign runs many histories.
type campaign struct {
	mu       sync.Mutex
	waiting  []string
	overdue  []string // have run out of real time beside others
	coverage simulator.Coverage
	failed   map[string]string // the first line of the failure, by history
	void     int               // see simulator.Result.IsVoid
	took     time.Duration     // virtual
	cpu      time.Duration

	standIn func(name string) simulator.Result // takes the place of the child processes, if it is set
}

func TestSimulation(t *testing.T) {
	if os.Getenv(childEnv) != "" {
		serve(t)
		return
	}
	if *only != "" {
		c := &campaign{failed: make(map[string]string)}
		c.runAll(t, strings.Split(*only, ","))
		fmt.Print(c.finish(t))
		return
	}
	seeds, summary := simulator.Seeds(*firstSeed, *histories), ""
	if len(seeds) > 0 {
		fmt.Printf("seeds %s to %s\n", seeds[0], seeds[len(seeds)-1])
	}
	for _, kind := range chosenSimulations(t) {
		fmt.Printf("--- simulation %s\n", kind)
		c, names := &campaign{failed: make(map[string]string)}, chosen(kind, seeds)
		c.runAll(t, names)
		if kind == simulator.Commands {
			c.coverCommands(t, names)
		}
		if *histories > 0 {
			fmt.Print(c.coverage.String())
		}
		if kind == simulator.Bugs {
			fmt.Print(c.coverage.Repairs())
			if err := c.coverage.Uncorrected(); err != nil {
				t.Error(err)
			}
		}
		if kind == simulator.Faults && *histories > 0 {
			report, lacking := c.coverage.Accounts()
			fmt.Print(report)
			if len(lacking) > 0 && c.isWhole() {
				t.Errorf("these bad records or reasons have not occurred: %q", lacking)
			}
		}
		if kind == simulator.Faults && c.isWhole() {
			report, unexplained := c.coverage.KeptOut()
			fmt.Print(report)
			if len(unexplained) > 0 {
				t.Errorf("these operators have not occurred, and plan names no limit of theirs: %q", unexplained)
			}
		}
		if idle := c.coverage.Idle(); len(idle) > 0 {
			t.Errorf("%s: these commands were always refused, or these faults have never hit: %q", kind, idle)
		}
		summary += fmt.Sprintf("%s: %s", kind, c.finish(t))
	}
	fmt.Print(summary)
}

// isWhole reports whether enough histories have run to have every operator and command.
func (c *campaign) isWhole() bool {
	return c.coverage.Histories >= fixedSet && *withMove+*withEntry+*forced == ""
}

// finish fails the test for each failed history, and returns a line with the counts.
func (c *campaign) finish(t *testing.T) string {
	for _, name := range slices.Sorted(maps.Keys(c.failed)) {
		t.Errorf("FAILED %s: %.300s", name, c.failed[name])
	}
	void := ""
	if c.void > 0 {
		void = fmt.Sprintf(", %d not judged because the producer missed its moment", c.void)
	}
	return fmt.Sprintf("%d histories, %d failed%s; %v of virtual time, %v of CPU time\n", c.coverage.Histories,
		len(c.failed), void, c.took.Round(time.Second), c.cpu.Round(time.Second))
}

// coverCommands adds histories for the pairs that some of the simulation Commands have lacked. Then
// it checks that the commands have done enough to be judged.
func (c *campaign) coverCommands(t *testing.T, names []string) {
	// Fewer histories cannot have all pairs, and finding the possible ones takes seconds.
	needsAllPairs := c.coverage.Histories >= 5000 && *withMove+*withEntry == ""
	if needsAllPairs && *forced == "" {
		last, err := strconv.ParseUint(names[len(names)-1], 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		c.runAll(t, simulator.SeedsWith(c.coverage.Missing(), last))
	}
	n := c.coverage.Histories
	fmt.Print(c.coverage.Refusals(), c.coverage.AgedCommands(), c.coverage.Shapes(), c.coverage.Steps(),
		c.coverage.StrictOutcomes())
	compared, stateful := c.coverage.Compared, c.coverage.Stateful
	fmt.Printf("with NewStrict, %d of %d nodes with state were compared with the reference\n", compared, stateful)
	if n >= fixedSet && *withMove+*withEntry == "" && compared < stateful*2/5 {
		t.Error("too few nodes were compared: look for an exception that covers too much")
	}
	if err := c.coverage.Undecided(); err != nil {
		t.Error(err)
	}
	if err := errors.Join(c.coverage.Unfilled(), c.coverage.Unrepaired(), c.coverage.Unfollowed()); err != nil {
		t.Error(err)
	}
	if unused := c.coverage.Unused(); len(unused) > 0 && c.isWhole() {
		t.Errorf("these verbs write, and no move has run them with success: %q; add them to moves.go", unused)
	}
	if !needsAllPairs {
		return
	}
	if missing := c.coverage.Missing(); len(missing) > 0 {
		t.Errorf("%d pairs of neighbours that Build accepts have not occurred: %v", len(missing), missing)
	}
}

// chosenSimulations returns those that the flags ask for.
func chosenSimulations(t *testing.T) []simulator.Simulation {
	kind := simulator.Simulation(*onlyKind)
	switch {
	case kind != "" && !slices.Contains(simulator.Simulations, kind):
		t.Fatalf("there is no simulation %q; choose one of %q", kind, simulator.Simulations)
	case *forced != "" && kind != "" && kind != simulator.Commands:
		t.Fatalf("only the simulation commands takes -force; use -move to choose histories of %s", kind)
	case *forced != "":
		return []simulator.Simulation{simulator.Commands}
	case kind != "":
		return []simulator.Simulation{kind}
	}
	return simulator.Simulations
}

// chosen returns the names of a simulation's histories that the flags ask for.
func chosen(kind simulator.Simulation, seeds []string) []string {
	if len(seeds) == 0 {
		long := kind.Names(simulator.Seeds(1, longSet[kind]))
		if kind == simulator.Commands {
			long = slices.Concat(long, agedSet, strictSet)
		}
		return tier.Pick(kind.Names(simulator.Seeds(1, shortSet[kind])), long)
	}
	names := kind.Names(seeds)
	for i := 0; *forced != "" && i < len(names); i++ {
		names[i] += "+" + *forced
	}
	return slices.DeleteFunc(names, func(name string) bool {
		return *withMove != "" && !hasMove(name) || *withEntry != "" && !hasOperator(name)
	})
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

func TestHistoryThatRunsOutOfRealTimeRunsAgainAlone(t *testing.T) {
	var mu sync.Mutex
	var order []string
	c := &campaign{failed: make(map[string]string), standIn: func(name string) (r simulator.Result) {
		mu.Lock()
		defer mu.Unlock()
		if name == "1" && !slices.Contains(order, name) {
			r.Failure = hang
		}
		order = append(order, name)
		return r
	}}
	c.runAll(t, []string{"1", "3"})
	if len(c.failed) > 0 || c.coverage.Histories != 2 || len(order) != 3 || order[2] != "1" {
		t.Errorf("%q have run, %d count, and %q have failed", order, c.coverage.Histories, c.failed)
	}
}

// runAll runs some histories side by side, and waits for them. A busy machine can make one run out
// of real time, so that counts only if it happens again when the others are over.
func (c *campaign) runAll(t *testing.T, names []string) {
	c.waiting = names
	var all sync.WaitGroup
	for range max(1, *processes) {
		all.Go(func() { c.work(t, false) })
	}
	all.Wait()
	c.waiting, c.overdue = c.overdue, nil
	c.work(t, true)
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

func (c *campaign) work(t *testing.T, isAlone bool) {
	runner := &child{t: t, limit: *hangsAfter}
	run := func(h *simulator.History) simulator.Result {
		if c.standIn != nil {
			return c.standIn(h.Name)
		}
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
		if strings.HasPrefix(r.Failure, hang) && !isAlone {
			c.postpone(name)
			continue
		}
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

func (c *campaign) postpone(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	fmt.Printf("history %s has run out of real time, and will run again alone\n", name)
	c.overdue = append(c.overdue, name)
}

func (c *campaign) note(h *simulator.History, r simulator.Result) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.coverage.Add(h, r)
	c.took += r.Took
	if r.IsVoid {
		c.void++
	}
	if r.Failure != "" {
		c.failed[h.Name] = firstLine(r.Failure)
	}
	if n := c.coverage.Histories; n%250 == 0 {
		fmt.Printf("%d histories so far, %d failed\n", n, len(c.failed))
	}
}
