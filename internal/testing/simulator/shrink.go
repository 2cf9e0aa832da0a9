//go:build scenarios

package simulator

import (
	"fmt"
	"strings"
	"time"
)

// Shrink returns the smallest history that it finds within a time, and that fails in the same
// place. A schedule is never the same twice, so a history that does not always fail gets several
// tries.
func Shrink(h *History, r Result, within time.Duration, run func(*History) Result) (*History, Result) {
	end := time.Now().Add(within)
	fails := func(h *History, tries int) bool {
		for ; tries > 0 && time.Now().Before(end); tries-- {
			if again := run(h); again.place() == r.place() {
				r = again
				return true
			}
		}
		return false
	}
	tries := 1
	if !fails(h, 1) {
		tries = 3
	}
	// A round goes on behind the candidates that have passed. The last round, which tries all and
	// finds nothing, is more patient.
	for passed := 0; time.Now().Before(end); {
		i, isSmaller := 0, false
		for s := range h.smaller() {
			if i++; i > passed && fails(s, tries) {
				h, passed, isSmaller = s, i-1, true
				break
			}
		}
		switch {
		case isSmaller:
		case passed == 0 && tries > 1:
			return h, r
		default:
			passed, tries = 0, max(tries, 2)
		}
	}
	return h, r
}

// place returns the node whose results are wrong, or else the first words of the failure.
func (r Result) place() string {
	words := strings.Fields(r.Failure)
	if len(words) > 0 && strings.ContainsAny(words[0], "0123456789") {
		return words[0]
	}
	return strings.Join(words[:min(3, len(words))], " ")
}

// Report tells a history and how it has ended.
func (r Result) Report(h *History) string {
	verdict := "passes"
	if r.Failure != "" {
		verdict = "fails: " + r.Failure
	}
	return fmt.Sprintf("=== history %s\n%v\nstory, in seconds:\n%s\nhistory %[1]s %[4]s", h.Name, h,
		strings.Join(r.Story, "\n"), verdict)
}
