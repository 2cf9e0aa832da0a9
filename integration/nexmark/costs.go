package nexmark

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
)

// The release that q15 with Go maps is compared with, and the events of that comparison.
const (
	release       = "96d1b14"
	releaseEvents = 10_000
)

// side is one side of a Cost: a query, and how many times Options.Events it gets.
type side struct {
	query string
	times int
}

var growths = []struct {
	title       string
	large, base side
}{
	{"q19: top 100 against top 1", side{"q19-top100", 1}, side{"q19-top1", 1}},
	{"q5: 100 hopping windows for each record against 5", side{"q5-hop100", 1}, side{"q5", 1}},
	{"q15, distinct count: ten times the events", side{"q15", 10}, side{"q15", 1}},
	{"q19, top 10: ten times the events", side{"q19", 10}, side{"q19", 1}},
}

// Costs compares kolk with itself.
type Costs struct {
	Options
	Rows []Cost
}

// Cost is a figure, and the one that it is compared with.
type Cost struct {
	Title    string
	Of, Base Figure
}

// RunCosts measures how the cost of an event grows with the state. It ignores Options.Queries. With
// an error it returns the rows that it has so far.
func RunCosts(ctx context.Context, o Options) (*Costs, error) {
	costs := &Costs{Options: o}
	return costs, withSession(ctx, o, func(s *session) error {
		add := func(title string, of, base contender) error {
			figures, err := s.compare(ctx, of, base)
			if err == nil {
				costs.Rows = append(costs.Rows, Cost{title, figures[0], figures[1]})
			}
			return err
		}
		ours, err := s.buildKolk(ctx, "kolk", o.Root, slices.Concat(Queries, Variants))
		if err != nil {
			return err
		}
		for _, g := range growths {
			large, err1 := Find(g.large.query)
			base, err2 := Find(g.base.query)
			if err := errors.Join(err1, err2); err != nil {
				return err
			}
			if err := add(g.title, contender{engine: ours, query: large, events: g.large.times * o.Events},
				contender{engine: ours, query: base, events: g.base.times * o.Events}); err != nil {
				return err
			}
		}
		q, err := Find("q15-maps")
		if err != nil {
			return err
		}
		old, err := s.buildAt(ctx, release, []Query{q})
		if err != nil {
			return err
		}
		return add(fmt.Sprintf("q15 with Go maps, %d events with start-up: against %s", releaseEvents, release),
			contender{ours, q, releaseEvents, true}, contender{old, q, releaseEvents, true})
	})
}

// RunAgainst measures Options.Queries beside kolk at another commit. With an error it returns the rows
// that it has so far.
func RunAgainst(ctx context.Context, o Options, commit string) (*Costs, error) {
	costs := &Costs{Options: o}
	return costs, withSession(ctx, o, func(s *session) error {
		ours, err1 := s.buildKolk(ctx, "kolk", o.Root, o.Queries)
		base, err2 := s.buildAt(ctx, commit, o.Queries)
		if err := errors.Join(err1, err2); err != nil {
			return err
		}
		for _, q := range o.Queries {
			figures, err := s.compare(ctx, contender{engine: ours, query: q, events: o.Events},
				contender{engine: base, query: q, events: o.Events})
			if err != nil {
				return err
			}
			costs.Rows = append(costs.Rows, Cost{q.Name, figures[0], figures[1]})
		}
		return nil
	})
}

// buildAt builds the program at a commit. One that is older than the program gets today's.
func (s *session) buildAt(ctx context.Context, commit string, queries []Query) (*kolk, error) {
	dir := filepath.Join(s.dir, "files")
	_, err := command(ctx, s.Root, "git", "archive", "--prefix", "files/", "-o", dir+".tar", "--end-of-options", commit)
	if err != nil {
		return nil, fmt.Errorf("get the files of commit %s, which a shallow clone may lack: %w", commit, err)
	}
	if _, err := command(ctx, s.dir, "tar", "-xf", dir+".tar"); err != nil {
		return nil, err
	}
	for _, folder := range []string{"examples/nexmark", programDir} {
		if _, err := os.Stat(filepath.Join(dir, folder)); err == nil {
			continue
		}
		if err := os.CopyFS(filepath.Join(dir, folder), os.DirFS(filepath.Join(s.Root, folder))); err != nil {
			return nil, err
		}
	}
	return s.buildKolk(ctx, "base", dir, queries)
}

// MeanRatio returns the geometric mean of the rows' ratios of CPU time.
func (c *Costs) MeanRatio() float64 {
	var sum float64
	for _, row := range c.Rows {
		sum += math.Log(row.Of.CPU / row.Base.CPU)
	}
	return math.Exp(sum / float64(len(c.Rows)))
}

// Wrong returns the wrong results, or nil.
func (c *Costs) Wrong() error {
	var all []error
	for _, row := range c.Rows {
		all = append(all, row.Of.Wrong, row.Base.Wrong)
	}
	return errors.Join(all...)
}

// String returns the costs in Markdown.
func (c *Costs) String() string {
	text := fmt.Sprintf("%d events unless a row says otherwise, medians of %d.\n\n", c.Events, c.Runs) +
		"| CPU seconds per million events | Measured | Against | Ratio |\n|---|---|---|---|\n"
	for _, row := range c.Rows {
		text += fmt.Sprintf("| %s | %.1f | %.1f | %.2f |\n", row.Title, row.Of.CPU, row.Base.CPU, row.Of.CPU/row.Base.CPU)
	}
	return text
}
