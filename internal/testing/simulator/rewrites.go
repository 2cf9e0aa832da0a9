//go:build scenarios

package simulator

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/tools/migrate"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde"
)

// A restore can rewrite the rows of a store. Here it writes what they were, so no result may
// change. The plan may refuse a store, but a plan that is accepted must work.

const (
	converted = "savepoint restore with --convert"
	loaded    = "savepoint restore with --rows"
)

// conversions returns a function for each store that keeps its values.
func (s *run) conversions(application string) (all []migrate.Func) {
	top, err := s.build(application)
	if !s.check(err) {
		return nil
	}
	for _, d := range graph.GraphOf(top).Stores() {
		all = append(all, migrate.Func{Store: d.Name, Old: serde.Int64(),
			Convert: func(v int64) (int64, error) { return v, nil }})
	}
	return all
}

// rewrite returns the flags with which a restore rewrites some stores, and what to note if it
// succeeds. Both are empty if the plan refuses each store.
func (s *run) rewrite(r *rand.Rand, application, dir string) (flags []string, check string) {
	top, err := s.build(application)
	if check = pick(r, "", converted, loaded); !s.check(err) || check == "" {
		return nil, ""
	}
	saved, err := savepoint.Open(dir)
	if !s.check(err) {
		return nil, ""
	}
	// An instance may have stopped before it had created all changelogs.
	stores := slices.DeleteFunc(graph.GraphOf(top).Stores(), func(d *state.Decl) bool { return saved.Log(d) == nil })
	for _, i := range r.Perm(len(stores))[:min(len(stores), 4)] {
		flag := "--convert " + stores[i].Name
		if check == loaded {
			if flag = s.export(application, dir, stores[i].Name); flag == "" {
				continue
			}
		}
		plan := s.newCall(application, "savepoint restore", append([]string{dir, flag}, flags...)...)
		if plan.isPlan = true; s.execute(plan).code == 0 {
			flags = append(flags, flag)
		}
	}
	if flags == nil {
		return nil, ""
	}
	return flags, check
}

// export writes the rows of a store to a file, and returns the flag that loads it.
func (s *run) export(application, dir, store string) string {
	c := s.execute(s.newCall(application, "savepoint inspect", dir, "--rows", store))
	if c.code != verbs.Usage { // which refuses a store whose rows have no text
		s.check(c.err())
	}
	file := filepath.Join(s.dir, c.name+".jsonl")
	if c.code != 0 || c.text == "" || !s.check(os.WriteFile(file, []byte(c.text), 0o600)) {
		return ""
	}
	return fmt.Sprintf("--rows %s=%s", store, file)
}
