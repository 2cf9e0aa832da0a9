package reconcile

import (
	"fmt"
	"regexp"
	"strings"
)

// mode is a set of comparisons.
type mode uint8

const (
	allKeys     mode = 1 << iota // reconcile with a recomputation
	oneKey                       // explain
	withFile                     // reconcile --file
	withVersion                  // dualrun compare

	withLog  = allKeys | oneKey
	rowByRow = oneKey | withFile // these take rows as the log has them
)

// kind is a reason for "cannot tell": see kinds.go.
type kind struct {
	name   string
	in     mode   // the comparisons to which it applies
	text   string // with a <placeholder> for each argument; a <node> is quoted
	remedy string // is printed after the text
	help   string // is only in the manual
	// needsDisorder is set if the kind explains nothing where ordering holds: see view.isDecided.
	needsDisorder bool
	isOfLetters   bool // it explains only the rows that dead letters reach: see trail

	format string // of text and remedy
}

var (
	kinds       []*kind
	placeholder = regexp.MustCompile(`<[a-z ]+>`)
)

func define(k kind) *kind {
	k.format = k.text
	if k.remedy != "" {
		k.format += "; " + k.remedy
	}
	k.format = placeholder.ReplaceAllString(strings.ReplaceAll(k.format, "<node>", "%q"), "%v")
	kinds = append(kinds, &k)
	return &k
}

// say returns the sentence for the user.
func (k *kind) say(args ...any) string {
	if len(args) == 0 {
		return k.format
	}
	return fmt.Sprintf(k.format, args...)
}

// Kinds returns the names of all kinds of doubt.
func Kinds() (names []string) {
	for _, k := range kinds {
		names = append(names, k.name)
	}
	return names
}

// KindsIn returns the names of the kinds of doubt in the output of a command.
func KindsIn(output string) (names []string) {
	for line := range strings.Lines(output) {
		var best *kind // one sentence may be part of another, so the longest counts
		for _, k := range kinds {
			if k.isIn(line) && (best == nil || len(k.format) > len(best.format)) {
				best = k
			}
		}
		if best != nil {
			names = append(names, best.name)
		}
	}
	return names
}

func (k *kind) isIn(line string) (found bool) {
	for words := range strings.SplitSeq(strings.ReplaceAll(k.format, "%q", `"%v"`), "%v") {
		_, line, found = strings.Cut(line, words)
		if !found {
			return false
		}
	}
	return true
}
