package dlq

import "fmt"

// HeldLetters counts the letters of records that an operator has held back, or that its timer has
// sent. They name that operator in place of a topic and an offset.
type HeldLetters struct {
	present, beforeReset heldGroup
	repair               string // the step that processes their input again
}

type heldGroup struct {
	count     int
	operators names
}

func (h *HeldLetters) add(operator string, isBeforeReset bool) {
	g := &h.present
	if isBeforeReset {
		g = &h.beforeReset
	}
	g.count++
	g.operators = g.operators.with(operator)
}

// Count returns the number of the letters.
func (h *HeldLetters) Count() int { return h.present.count + h.beforeReset.count }

// Describe returns lines that say why the letters cannot be replayed, and what to do.
func (h *HeldLetters) Describe() (lines []string) {
	describe := func(g heldGroup, step string) {
		if g.count > 0 {
			lines = append(lines, fmt.Sprintf("%d %s: they were held back or made by %s, so they name no input record, "+
				"and cannot be replayed; %s", g.count, NoSource, g.operators, step))
		}
	}
	describe(h.present, "to process their input again, fix the cause, and then, "+h.repair)
	// The restore may have been done for these letters. It must not be advised for ever.
	describe(h.beforeReset, "they are from before a reset, a restore or `backfill --all`; "+
		"if that has read their input again, dismiss them")
	return lines
}
