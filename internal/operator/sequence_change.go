package operator

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/kolkstreams/kolk/internal/state/span"
)

// misreads returns state.Decl.Misreads for the store of a pattern, which it takes as Pattern.text.
func misreads(pattern string) func(string) func([]byte) error {
	return func(format string) func([]byte) error {
		old := strings.TrimSuffix(format[strings.LastIndexByte(format, ';')+1:], ")")
		if old == pattern {
			return nil
		}
		var c patternChange
		c.was, _ = parsePattern(old)
		c.now, c.within = parsePattern(pattern)
		return c.check
	}
}

// writtenStep is a step in Pattern.text. The last one has no name, and only holds a final ThenNot.
type writtenStep struct {
	name, not        string
	strict, optional bool
	times            int // 0 unless it repeats
}

func parsePattern(text string) (steps []writtenStep, within int64) {
	list, ms, _ := strings.Cut(text, ",within=")
	var s writtenStep
	for word := range strings.SplitSeq(list, ",") {
		if not, ok := strings.CutPrefix(word, "!"); ok {
			s.not = not
			continue
		}
		word, s.strict = strings.CutPrefix(word, ".")
		word, s.optional = strings.CutSuffix(word, "?")
		s.name, word, _ = strings.Cut(word, "*")
		s.times, _ = strconv.Atoi(word)
		steps, s = append(steps, s), writtenStep{}
	}
	within, _ = strconv.ParseInt(strings.TrimSuffix(ms, "ms"), 10, 64)
	return append(steps, s), within
}

// patternChange judges the partial matches of one pattern for another. They know steps by number.
type patternChange struct {
	was, now []writtenStep
	within   int64 // of now
}

func (c patternChange) check(row []byte) error {
	if len(row) == 0 { // a dueRow
		return nil
	}
	stored := partials[struct{}]{width: len(c.was) - 1}
	if err := stored.decode(row); err != nil {
		return err
	}
	for _, p := range stored.parts {
		if !c.fits(p) {
			return fmt.Errorf("partial matches at step %q depend on steps that have changed", c.was[p.step].name)
		}
		awaitsEnd := c.now[p.step+1].name == "" && p.count >= c.now[p.step].times
		if end := span.Add(p.first, c.within); p.last > end || awaitsEnd && stored.dueAt > end {
			return errors.New("partial matches depend on the former, longer Within")
		}
	}
	return nil
}

// fits reports whether all steps stay that have taken or passed over records for a partial match.
func (c patternChange) fits(p partial) bool {
	for i := 0; c.keeps(i); i++ {
		switch was, now := c.was[i], c.now[i]; {
		case i == p.step && p.count < min(was.times, now.times), i > p.step && !was.optional:
			return true
		case i <= p.step && was.times != now.times:
			return false
		}
	}
	return false
}

// keeps reports whether a step has its place and its kind in both patterns, apart from Times.
func (c patternChange) keeps(i int) bool {
	was, now := c.was[i], c.now[i]
	return was.strict == now.strict && was.optional == now.optional &&
		c.isSame(was.name, now.name) && c.isSame(was.not, now.not)
}

// isSame takes a new name for the same step. That is like a new function, which no format shows.
func (c patternChange) isSame(was, now string) bool {
	has := func(steps []writtenStep, name string) bool {
		return slices.ContainsFunc(steps, func(s writtenStep) bool { return s.name == name || s.not == name })
	}
	return was == now || was != "" && now != "" && !has(c.now, was) && !has(c.was, now)
}
