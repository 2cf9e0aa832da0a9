// Package span computes how windows, sessions and joins lie in time, and checks their declarations.
// Times are whole milliseconds since 1970. Package window has the public types. They contain the
// types of this package, which Of, OfSessions, OfJoin and TailOf return.
//
// No window starts before 1970, because no record is older. Sums of times do not overflow, but stop
// at the largest int64.
package span

import (
	"fmt"
	"math"
	"time"

	"github.com/kolkstreams/kolk/internal/state"
)

// Add returns a + b, limited to the range of an int64.
func Add(a, b int64) int64 {
	switch s := a + b; {
	case a > 0 && b > 0 && s < 0:
		return math.MaxInt64
	case a < 0 && b < 0 && s >= 0:
		return math.MinInt64
	default:
		return s
	}
}

// Sub returns a - b, limited to the range of an int64.
func Sub(a, b int64) int64 {
	switch d := a - b; {
	case a >= 0 && b < 0 && d < 0:
		return math.MaxInt64
	case a < 0 && b > 0 && d >= 0:
		return math.MinInt64
	default:
		return d
	}
}

// faults collects what is wrong with a declaration.
type faults []state.Fault

func (f *faults) add(remedy, problem string, args ...any) {
	*f = append(*f, state.Fault{Problem: fmt.Sprintf(problem, args...), Remedy: remedy})
}

// duration checks a time of a declaration. The time must be a whole number of milliseconds, and not
// less than least.
func (f *faults) duration(what string, d time.Duration, least int64) {
	switch {
	case d.Milliseconds() < least || d < 0 && least == 0:
		f.add(fmt.Sprintf("give at least %v", time.Duration(least)*time.Millisecond), "%s is %v", what, d)
	case d%time.Millisecond != 0:
		f.add("times of records have a resolution of one millisecond: give whole ones", "%s is %v", what, d)
	}
}

// longest is the longest time in ms for which a store can keep entries.
const longest = int64(math.MaxInt64 / time.Millisecond)

// sum checks the time in ms for which a store must keep windows.
func (f *faults) sum(what string, least int64) {
	if len(*f) == 0 && least > longest {
		f.add(fmt.Sprintf("give times that are %s together at most", ms(longest)),
			"%s are %s together, longer than anything can be kept", what, ms(least))
	}
}

// retention checks a retention that was declared. least is the shortest possible one in ms.
func (f *faults) retention(d time.Duration, least int64, sum string) {
	if n := len(*f); n > 0 {
		return // least was computed from wrong times
	}
	f.duration("the retention", d, 0)
	if len(*f) == 0 && d.Milliseconds() < least {
		f.add(fmt.Sprintf("give Retain at least %s, or leave it out", ms(least)),
			"the retention is %v, less than %s, which is %s", d, sum, ms(least))
	}
}

// ms returns a time in ms as text. Times that are too long for a time.Duration stay numbers.
func ms(n int64) string {
	if n > math.MaxInt64/int64(time.Millisecond) {
		return fmt.Sprintf("%d ms", n)
	}
	return (time.Duration(n) * time.Millisecond).String()
}
