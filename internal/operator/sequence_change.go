package operator

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// misreads implements state.Decl.Misreads. Partial matches refer to steps by number, so each old
// step must keep its place and its kind. A new name is like a new function, which no format shows.
func (p *Pattern[V]) misreads(format string) error {
	was, within := parsePattern(strings.TrimSuffix(format[strings.LastIndexByte(format, ';')+1:], ")"))
	now, _ := parsePattern(p.text())
	for i, old := range was {
		at := slices.IndexFunc(now, func(s writtenStep) bool { return s.name == old.name })
		if i >= len(now) || now[i].marks != old.marks || at >= 0 && at != i {
			return fmt.Errorf("step %q of its partial matches has moved, changed or gone", old.name)
		}
	}
	if p.Not.Is != nil && p.Within < within {
		return errors.New("its partial matches would time out by the former, longer Within")
	}
	return nil
}

// writtenStep is a step in Pattern.text. Its marks say whether it is strict, repeats and so on.
type writtenStep struct{ name, marks string }

// parsePattern reads a Pattern.text.
func parsePattern(text string) (steps []writtenStep, within int64) {
	list, ms, _ := strings.Cut(text, ",within=")
	for s := range strings.SplitSeq(list, ",") {
		name, _, _ := strings.Cut(strings.TrimLeft(strings.TrimSuffix(s, "?"), "!."), "*")
		steps = append(steps, writtenStep{name, strings.Replace(s, name, "", 1)})
	}
	within, _ = strconv.ParseInt(strings.TrimSuffix(ms, "ms"), 10, 64)
	return steps, within
}
