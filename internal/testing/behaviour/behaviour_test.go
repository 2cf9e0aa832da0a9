//go:build scenarios

package behaviour

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/kolkstreams/kolk/internal/testing/behaviour/programs"
	"github.com/kolkstreams/kolk/internal/testing/everystate"
	_ "github.com/kolkstreams/kolk/internal/testing/tier" // checks the engine's invariants
)

var (
	programsFlag = flag.Int("programs", 0, "run about so many programs; 0: a part that has every operator and option")
	seedFlag     = flag.Uint64("seed", 1, "the first seed of each family")
	programFlag  = flag.String("program", "", "run only this program, such as catalogue/17")
	releaseFlag  = flag.String("release", everystate.Releases[len(everystate.Releases)-1], "the release that is right")
	codeFlag     = flag.String("code", everystate.Main, "the later release that is judged, in place of this code")
)

const (
	// usualPrograms is the default of "make behaviour". The part is chosen from these.
	usualPrograms = 600
	// mostRuns of each build decide that a difference is no chance. If both builds are equal, an
	// aspect survives them with a probability of under one in 100,000, however often it varies.
	mostRuns = 20
)

// In this program, expired rows start calls that block the next record. The limits of the task's
// clocks must still advance, or an invariant fails.
var blockedAfterExpiry = programs.Name{Family: "catalogue", Seed: 815878203}

func TestProgramsBehaveAsInTheRelease(t *testing.T) {
	released, code := buildOf(t, *releaseFlag), buildOf(t, *codeFlag)
	var total tally
	t.Cleanup(func() {
		t.Log(&total)
		if *programFlag == "" && total.whole <= total.results/2 {
			t.Error("most results were not compared in full")
		}
		if *programFlag == "" && total.lostDisks > 0 && total.restored == 0 {
			t.Error("no program has restored a record after the loss of its disk")
		}
	})
	for _, p := range choose(t, released) {
		t.Run(p.Name.String(), func(t *testing.T) {
			t.Parallel()
			c, open := judge(*releaseFlag, p, func(attempt int) *programs.Outcome { return released.run(t, p.Name, attempt) },
				func(attempt int) *programs.Outcome { return code.run(t, p.Name, attempt) })
			if c.code[0].Story != p.Story {
				t.Fatalf("the seed gives another program, so Build accepts other topologies than in the release:\n%s\n\n%s",
					p.Story, c.code[0].Story)
			}
			if first := c.release[0]; !strings.HasPrefix(first.Endings[0], "Run ") {
				t.Fatalf("the release does not run the program, so nothing is compared: %v %v", first.Endings, first.Errors)
			}
			total.add(p, c)
			checkAborts(t, p, c)
			checkCalls(t, c.release[0])
			if p.MeasuresDelays() {
				t.Logf("%v, %s: the median delays in ms are %v, and were %v",
					p.Name, p.Service, c.code[0].Delays, c.release[0].Delays)
			}
			for _, a := range open[:min(len(open), 6)] {
				t.Error(c.show(a))
			}
			if len(open) > 0 {
				t.Logf("%d aspects differ in %d runs of each build. Ordered: %v; %.3000s", len(open), mostRuns, p.IsOrdered, p.Story)
			}
			checkExamples(t, p, c)
		})
	}
}

// judge runs a program with both builds until no difference is left, or chance is ruled out. It
// returns the differences that no correction excuses.
func judge(
	release string, p programs.Description, runRelease, runCode func(attempt int) *programs.Outcome,
) (c *comparison, open []aspect) {
	c = &comparison{release: []*programs.Outcome{runRelease(0)}, code: []*programs.Outcome{runCode(0)}}
	for {
		open = slices.DeleteFunc(c.differences(), func(a aspect) bool { return isCorrected(release, p, c, a) })
		switch {
		case len(open) == 0 || len(c.code) == mostRuns:
			return c, open
		case len(c.release) == len(c.code):
			c.release = append(c.release, runRelease(len(c.release)))
		default:
			c.code = append(c.code, runCode(len(c.code)))
		}
	}
}

// checkAborts fails if a build has committed results without the aborts that the program asks for.
// The guard would then no longer see a rollback.
func checkAborts(t *testing.T, p programs.Description, c *comparison) {
	for _, o := range []*programs.Outcome{c.release[0], c.code[0]} {
		if p.HasAborts && len(o.Results) > 0 && o.Aborts == 0 {
			t.Error("no transaction was aborted; adapt abortTransactions to the requests of a commit")
		}
	}
}

// checkCalls fails if the release does not answer the caller. Both builds would then have the delay
// of a timeout, which shows nothing.
func checkCalls(t *testing.T, released *programs.Outcome) {
	if released.FailedCalls > 0 {
		t.Errorf("%d calls fail with the release: %.300v", released.FailedCalls, released.Errors[0])
	}
}

// checkExamples fails if the program is the example of a correction, and does not need it.
func checkExamples(t *testing.T, p programs.Description, c *comparison) {
	for _, x := range corrections {
		if x.release != *releaseFlag || x.example != p.Name {
			continue
		}
		if !slices.ContainsFunc(c.differences(), func(a aspect) bool { return x.excuses(p, c, a) }) {
			t.Errorf("the results are those of the release, which are listed as wrong: %s", x.wrong)
		}
	}
}

// choose returns the programs that the flags ask for, as the release draws them.
func choose(t *testing.T, released build) []programs.Description {
	if *programFlag == "" && *programsFlag > 0 {
		return released.list(t, *programsFlag, *seedFlag)
	}
	if *programFlag == "" {
		return append(partOf(released.list(t, usualPrograms, *seedFlag)), released.describe(t, blockedAfterExpiry))
	}
	family, seedText, _ := strings.Cut(*programFlag, "/")
	seed, err := strconv.ParseUint(seedText, 10, 64)
	if err != nil {
		t.Fatalf("there is no program %q; give a name such as catalogue/17", *programFlag)
	}
	return []programs.Description{released.describe(t, programs.Name{Family: family, Seed: seed})}
}

// featuresOf returns what a program adds to a part.
func featuresOf(p programs.Description) map[string]bool {
	features := p.Operators()
	for _, variant := range p.Variants() {
		features[p.Family+variant] = true
	}
	if p.MeasuresDelays() {
		features = featuresOfSteady(p)
	}
	for _, x := range corrections {
		if x.example == p.Name {
			features[x.wrong] = true
		}
	}
	return features
}

// featuresOfSteady chooses few of the programs with steady traffic, because they are long. Each
// service runs with Ordered under exactly-once, where a worker has the most reasons to wait. One
// also runs under at-least-once.
func featuresOfSteady(p programs.Description) map[string]bool {
	switch {
	case !p.IsOrdered:
		return make(map[string]bool)
	case p.IsAtLeastOnce:
		return map[string]bool{"steady under at-least-once": true}
	}
	return map[string]bool{p.Service: true}
}

// partOf returns programs that have all features of the list, and take little time together.
func partOf(all []programs.Description) (part []programs.Description) {
	missing := make([]map[string]bool, len(all))
	for i, p := range all {
		missing[i] = featuresOf(p)
	}
	// A program with many outputs takes long, and is more likely to vary and so to run again.
	const costOfStart = 4
	worth := func(i int) float64 { return float64(len(missing[i])) / float64(costOfStart+len(all[i].Outputs)) }
	for {
		best := 0
		for i := range all {
			if worth(i) > worth(best) {
				best = i
			}
		}
		added := maps.Clone(missing[best])
		if len(added) == 0 {
			return part
		}
		part = append(part, all[best])
		for _, features := range missing {
			maps.DeleteFunc(features, func(name string, _ bool) bool { return added[name] })
		}
	}
}

// tally counts the results of the release's first runs, by how they were compared.
type tally struct {
	mu                       sync.Mutex
	programs, runs, results  int
	whole, partly, corrected int
	drops, variedDrops       int
	lostDisks                int
	aborts, restored         int64 // by the first runs of the code
}

func (t *tally) add(p programs.Description, c *comparison) {
	differences := c.differences()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.programs++
	t.runs += len(c.release) + len(c.code)
	t.aborts += c.code[0].Aborts
	// A store in memory is restored at each start, so it would not show that the disk was lost.
	if p.LosesDisk && p.HasOnlyDiskStores {
		t.lostDisks++
		t.restored += c.code[0].RestoredAfterLoss
	}
	for topic, keys := range c.release[0].Results {
		for key, results := range keys {
			t.results += len(results)
			isExcused := func(a aspect) bool {
				return a.topic == topic && a.key == key && isCorrected(*releaseFlag, p, c, a)
			}
			switch {
			case slices.ContainsFunc(differences, isExcused):
				t.corrected += len(results)
			case !c.varies(aspect{records, topic, key}):
				t.whole += len(results)
			case !c.varies(aspect{values, topic, key}) || !c.varies(aspect{lastValue, topic, key}):
				t.partly += len(results)
			}
		}
	}
	for kind, times := range c.release[0].Drops {
		t.drops += len(times)
		if c.varies(aspect{drops, "", kind}) {
			t.variedDrops += len(times)
		}
	}
}

func (t *tally) String() string {
	share := func(n, of int) string { return fmt.Sprintf("%.1f %%", 100*float64(n)/float64(max(of, 1))) }
	return fmt.Sprintf("%d programs in %d runs. Of %d results, %s were compared in full, and %s differ by a correction. "+
		"The others vary between runs of the release: of %s, the values or each key's last value were compared, "+
		"and %s were left out. Of %d drops, %s were left out. A program runs again only after a difference, "+
		"so more results could vary. The code had %d aborts, and restored %d records of stores on disk.",
		t.programs, t.runs, t.results, share(t.whole, t.results), share(t.corrected, t.results),
		share(t.partly, t.results), share(t.results-t.whole-t.partly-t.corrected, t.results),
		t.drops, share(t.variedDrops, t.drops), t.aborts, t.restored)
}
