package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"text/tabwriter"
	"time"
)

type outcome string

const (
	passed      outcome = "passed"
	failed      outcome = "FAILED"
	interrupted outcome = "interrupted"
	notRun      outcome = "not run"
)

// result is the last run of a check.
type result struct {
	Outcome outcome
	Seed    uint64
	Source  string // see sourceOf
	Took    time.Duration
	// Failures counts the failed runs with this seed, so that a later pass hides no flaky check.
	Failures int
}

// results has the result of each check that has begun, by its name.
type results map[string]result

func loadResults(path string) (results, error) {
	all := make(results)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return all, nil
	}
	if err == nil {
		err = json.Unmarshal(text, &all)
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w; delete it to start over", path, err)
	}
	return all, nil
}

// save replaces the file in one step, so that a kill leaves the old results or the new ones.
func (all results) save(path string) error {
	text, err := json.MarshalIndent(all, "", "\t")
	if err != nil {
		return err
	}
	if err := os.WriteFile(path+".new", text, 0o644); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

// print writes the table of some checks, and reports whether all of them have passed.
func (all results) print(w io.Writer, checks []check) bool {
	counts := make(map[outcome]int)
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "\nCHECK\tRESULT\tFAILURES\tTIME\tCOMMIT\tCOMMAND")
	for _, c := range checks {
		r, hasBegun := all[c.name]
		counts[cmp.Or(r.Outcome, notRun)]++
		if !hasBegun {
			fmt.Fprintf(table, "%s\t%s\t\t\t\t\n", c.name, notRun)
			continue
		}
		fmt.Fprintf(table, "%s\t%s\t%d\t%v\t%s\t%s\n", c.name, r.Outcome, r.Failures, r.Took.Round(time.Second),
			r.Source, strings.Join(c.command(r.Seed), " "))
	}
	table.Flush()
	fmt.Fprintf(w, "%d passed, %d failed, %d to do\n", counts[passed], counts[failed], counts[interrupted]+counts[notRun])
	return counts[passed] == len(checks)
}
