//go:build scenarios

package simulator

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/testing/catalog"
)

// Coverage counts in how many histories each operator, pair of neighbours and move has occurred.
type Coverage struct {
	Histories               int
	Stateful, Compared      int // see Result
	operators, pairs, moves counts
	tried, worked           counts // commands, and faults of the network
	aged                    counts // of commands, and not of histories
	agedHistories           int
	shapes, steps           counts // see Shapes and Steps
	strict                  counts // see catalog.StrictOutcome
	accounts                counts // see Accounts
}

type counts map[string]int

// add counts each name once.
func (c *counts) add(names []string) {
	if *c == nil {
		*c = make(counts)
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		(*c)[name]++
	}
}

func (c counts) names() []string { return slices.Sorted(maps.Keys(c)) }

// addWith counts the notes that have a prefix, without it. It returns the others.
func (c *counts) addWith(prefix string, notes []string) (others []string) {
	var names []string
	for _, note := range notes {
		if name, hasPrefix := strings.CutPrefix(note, prefix); hasPrefix {
			names = append(names, name)
		} else {
			others = append(others, note)
		}
	}
	c.add(names)
	return others
}

func pairNames(pairs [][2]string) (names []string) {
	for _, p := range pairs {
		names = append(names, p[0]+" > "+p[1])
	}
	return names
}

// Add counts a history.
func (c *Coverage) Add(h *History, r Result) {
	moves := c.addAged(r.Commands)
	moves = c.shapes.addWith(shapeNote, moves)
	moves = c.steps.addWith(stepNote, moves)
	for _, m := range h.Moves {
		moves = append(moves, m.Kind)
	}
	c.Histories++
	c.Stateful += r.Stateful
	c.Compared += r.Compared
	c.operators.add(h.Case.Operators())
	c.pairs.add(pairNames(h.Case.Pairs()))
	c.moves.add(moves)
	c.strict.add(r.Strict)
	c.accounts.add(r.Accounts)
	var tried, worked []string
	note := func(name string, hasWorked bool) {
		if tried = append(tried, name); hasWorked {
			worked = append(worked, name)
		}
	}
	for name, hasHit := range r.Hits {
		note(name, hasHit)
	}
	for _, outcome := range r.Commands {
		if verb, code, ok := strings.Cut(outcome, " exits with "); ok {
			note(verb, code == "0")
		}
	}
	c.tried.add(tried)
	c.worked.add(worked)
}

// Idle returns the commands that were always refused, and the faults that have never hit, in 20
// histories or more. A single history allows both, so it would pass without testing them.
func (c *Coverage) Idle() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c.tried)), func(name string) bool {
		return c.tried[name] < 20 || c.worked[name] > 0
	})
}

// These checks run only in some histories of their moves.
const (
	erasedRows   = "state erase of a key that has rows"
	erasedBeside = "state erase beside other keys"
	inRestore    = "savepoint create beside a task that restores"
	changedBuild = " of a changed build"
)

func (s *run) reached(check string) { s.note(check + " exits with 0") }

// Unused returns the verbs that write and have succeeded in no history, and the checks that have
// run in none.
func (c *Coverage) Unused() []string {
	all := append(writingVerbs(), erasedRows, erasedBeside, inRestore, converted, loaded, readWrites, watchedChange,
		oldOffsetsNotice, readInBacklog,
		resumedUnchanged, resumedRepartitioned, filledNew, filledRight, "dualrun cutover"+changedBuild)
	all = append(all, removalMove, afterErasure+"savepoint restore")
	return slices.DeleteFunc(all, func(verb string) bool { return c.worked[verb] > 0 })
}

// Missing returns the pairs that Build accepts, and that have not occurred.
func (c *Coverage) Missing() []string {
	return slices.DeleteFunc(pairNames(catalog.PossiblePairs()), func(name string) bool { return c.pairs[name] > 0 })
}

// mostSeedsForPairs is enough to steer to each pair several times.
const mostSeedsForPairs = 20_000

// SeedsWith returns seeds after a given one whose histories have some pairs of Coverage.Missing. It
// leaves out a pair that it does not find. Each seed steers to one pair, but a service ignores
// that, so a run of seeds can lack a few.
func SeedsWith(pairs []string, after uint64) (names []string) {
	left := slices.Clone(pairs)
	for seed := after + 1; len(left) > 0 && seed <= after+mostSeedsForPairs; seed++ {
		h, wanted := Draw(seed), len(left)
		has := pairNames(h.Case.Pairs())
		left = slices.DeleteFunc(left, func(pair string) bool { return slices.Contains(has, pair) })
		if len(left) < wanted {
			names = append(names, h.Name)
		}
	}
	return names
}

// String has a line for each operator, with the operators that have followed it.
func (c *Coverage) String() string {
	var b strings.Builder
	followers := make(map[string][]string)
	for _, pair := range slices.Sorted(maps.Keys(c.pairs)) {
		first, second, _ := strings.Cut(pair, " > ")
		followers[first] = append(followers[first], fmt.Sprint(second, " ", c.pairs[pair]))
	}
	b.WriteString("histories with each operator, and with each operator right behind it:\n")
	for _, name := range slices.Sorted(maps.Keys(c.operators)) {
		fmt.Fprintf(&b, "%6d %s\n", c.operators[name], name)
		for line := range slices.Chunk(followers[name], 4) {
			fmt.Fprintf(&b, "           %s\n", strings.Join(line, ", "))
		}
	}
	b.WriteString("histories with each move:\n")
	for _, name := range slices.Sorted(maps.Keys(c.moves)) {
		if !strings.HasPrefix(name, doubted) {
			fmt.Fprintf(&b, "%6d %s\n", c.moves[name], name)
		}
	}
	b.WriteString("histories in which each command has succeeded, and each fault of the network has hit:\n")
	for _, name := range slices.Sorted(maps.Keys(c.tried)) {
		fmt.Fprintf(&b, "%6d of %d %s\n", c.worked[name], c.tried[name], name)
	}
	b.WriteString(c.doubts())
	possible := len(catalog.PossiblePairs())
	fmt.Fprintf(&b, "%d of %d possible pairs of neighbours have occurred\n", possible-len(c.Missing()), possible)
	return b.String()
}
