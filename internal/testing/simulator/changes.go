//go:build scenarios

package simulator

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/testing/catalog"
)

// drawChanges adds the moves that change the service, and one of the forced kind unless that is
// empty. Each has its own random numbers, so a history without them does not depend on them.
func (h *History) drawChanges(forced string) {
	stream := func(n uint64) *rand.Rand { return rand.New(rand.NewPCG(h.Seed, 1<<34+n)) }
	other, growth, deploys, backfills := stream(0), stream(1), stream(2), stream(3)
	isOther := forced != "" && forced != growMove && forced != deployMove && forced != backfillMove
	if isOther && !h.has(forced) {
		h.Moves = append(h.Moves, h.drawMove(other, forced))
	}
	h.drawCopies(forced)
	growsByChance := growth.IntN(12) == 0 && !isOther // growth rules some moves out
	mayGrow := !h.Case.IsWatched()                    // a growth replaces the input
	if growsByChance && mayGrow || forced == growMove {
		h.drawGrowth(growth)
	}
	deploysByChance := deploys.IntN(8) == 0 && !isOther
	if deploysByChance || forced == deployMove {
		h.drawDeploys(deploys)
	}
	backfillsByChance := backfills.IntN(8) == 0 && !isOther && !h.isLean
	if forced == backfillMove && backfills.IntN(8) > 0 {
		h.isLean = false
	}
	if backfillsByChance || forced == backfillMove {
		h.drawBackfill(backfills)
	}
	h.drawRemovals(forced)
	h.drawOldOffsets(forced)
	if h.isLean && !h.canReadAgain() {
		h.leaveOut("dual run")
	}
	slices.SortStableFunc(h.Moves, func(a, b Move) int { return a.Burst - b.Burst })
}

func (h *History) drawMove(r *rand.Rand, kind string) Move {
	return Move{Kind: kind, Burst: r.IntN(max(1, len(h.Case.Bursts)-1)), After: drawMoment(r), Seed: r.Uint64()}
}

func (h *History) leaveOut(kind string) {
	h.Moves = slices.DeleteFunc(h.Moves, func(m Move) bool { return m.Kind == kind })
}

// canReadAgain reports whether a second version that reads all input must get the same results.
func (h *History) canReadAgain() bool { return !h.Case.Grows() && !h.addsAggregate() }

// isConsistent reports whether the moves of a shrunk history still fit its case.
func (h *History) isConsistent() bool {
	isLost := func(x catalog.Extra) bool { return x.Kind != catalog.Operator && !h.Case.Admits(x) }
	if h.Simulation == Bugs {
		_, _, hasEvent := h.Case.LastEvent()
		isComparable := !h.Case.IsWatched() || h.Case.IsExact()
		return h.has(repairMove) && h.Case.AdmitsBug(h.Incident.Bug) && isComparable && (hasEvent || !h.Incident.Replays)
	}
	if h.Simulation == Faults {
		return h.Case.IsExact()
	}
	return h.has(growMove) == h.Case.Grows() && !slices.ContainsFunc(h.extras(), isLost)
}

const refusedFor = " is refused: "

// particulars are the names and numbers in which two refusals of one cause differ.
var particulars = regexp.MustCompile(`"[^"]+"|\[[^]]*]|\(/[^)]*\)|[\w-]*\d[\w-]*`)

// refused counts the refusal of a move under the first clause of its message.
func (s *run) refused(move, message string) {
	s.tell("%s%s%s", move, refusedFor, message)
	cause, _, _ := strings.Cut(message, "\n")
	cause, _, _ = strings.Cut(cause, "; ")
	cause, _, _ = strings.Cut(cause, ", and the same holds")
	s.note(fmt.Sprintf("%s%s%s", move, refusedFor, particulars.ReplaceAllString(cause, "_")))
}

// Refusals says in how many histories each move that changes the service was refused, by cause.
func (c *Coverage) Refusals() string {
	var b strings.Builder
	for _, move := range []string{backfillMove, deployMove, growMove} {
		var causes string
		for _, note := range slices.Sorted(maps.Keys(c.moves)) {
			if cause, ok := strings.CutPrefix(note, move+refusedFor); ok {
				causes += fmt.Sprintf("\n%6d %s", c.moves[note], cause)
			}
		}
		fmt.Fprintf(&b, "%d histories with the move %q; refusals:%s\n", c.moves[move], move, cmp.Or(causes, " none"))
	}
	return b.String()
}
