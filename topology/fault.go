package topology

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
)

// Fault is a mistake in a topology.
type Fault struct {
	Node    string // name of the node, store or topic
	Problem string // what is wrong
	Remedy  string // how to correct it
	Source  string // file:line of the declaration
}

// Faults is the error that Build returns: all mistakes, in the order of declaration.
type Faults []Fault

// Error returns the faults, one per line.
func (f Faults) Error() string {
	var b strings.Builder
	for i, x := range f {
		if i > 0 {
			b.WriteByte('\n')
		}
		fmt.Fprintf(&b, "%s: %s: %s; %s", x.Source, x.Node, x.Problem, x.Remedy)
	}
	return b.String()
}

// declaredFault is a Fault with its position in the order of declaration.
type declaredFault struct {
	Fault
	at int
}

type faults []declaredFault

//go:noinline
func (f *faults) add(at int, node, problem, remedy, source string) {
	if node == "" {
		node = "(no name)"
	}
	*f = append(*f, declaredFault{Fault{node, problem, remedy, source}, at})
}

// sorted returns the faults in the order of declaration, without duplicates.
func (f faults) sorted() Faults {
	f = slices.Clone(f)
	slices.SortStableFunc(f, func(a, b declaredFault) int { return a.at - b.at })
	var out Faults
	for _, x := range f {
		if !slices.Contains(out, x.Fault) {
			out = append(out, x.Fault)
		}
	}
	return out
}

const self = "github.com/kolkstreams/kolk/topology."

// debezium declares sources for its callers, so its lines are not the user's either.
const debezium = "github.com/kolkstreams/kolk/debezium."

// caller returns file:line of the code that called this package.
func caller() string {
	var pcs [16]uintptr
	frames := runtime.CallersFrames(pcs[:runtime.Callers(2, pcs[:])])
	for {
		f, more := frames.Next()
		if !strings.HasPrefix(f.Function, self) && !strings.HasPrefix(f.Function, debezium) {
			return fmt.Sprintf("%s:%d", f.File, f.Line)
		}
		if !more {
			return "unknown"
		}
	}
}
