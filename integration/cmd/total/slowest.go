package main

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
)

// slowestShown is the length of each list.
const slowestShown = 10

// times has the seconds of packages and top-level tests, added up over the stages that ran them.
type times map[test]float64

func (t times) add(e event) {
	if e.Elapsed > 0 && !strings.Contains(e.Test, "/") {
		t[test{e.Package, e.Test}] += e.Elapsed
	}
}

// print lists the slowest packages, and then the slowest tests.
func (t times) print(w io.Writer) {
	var packages, tests []string
	for _, k := range slices.SortedFunc(maps.Keys(t), func(a, b test) int { return cmp.Compare(t[b], t[a]) }) {
		line := fmt.Sprintf("%5.0f s  %s", t[k], strings.TrimPrefix(k.pkg, "github.com/kolkstreams/kolk/"))
		if k.name == "" {
			packages = append(packages, line)
		} else {
			tests = append(tests, line+" "+k.name)
		}
	}
	printFirst(w, "Slowest packages, without compilation:", packages)
	printFirst(w, "Slowest tests:", tests)
}

func printFirst(w io.Writer, title string, lines []string) {
	if len(lines) > 0 {
		fmt.Fprintf(w, "%s\n%s\n\n", title, strings.Join(lines[:min(len(lines), slowestShown)], "\n"))
	}
}
