package nexmark

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
)

// Pages are the pages of a checkout that show the figures.
type Pages struct{ root, origin string }

// OpenPages notes the commit and the machine. Call it before the run, so that it fails early.
func OpenPages(ctx context.Context, root string) (Pages, error) {
	commit, err := command(ctx, root, "git", "describe", "--always", "--dirty")
	if err != nil {
		return Pages{}, fmt.Errorf("find the commit of %s, which must be a git checkout: %w", root, err)
	}
	info, _ := os.ReadFile("/proc/cpuinfo")
	return Pages{root, fmt.Sprintf("at commit %s, on %d CPUs (%s)", commit, runtime.NumCPU(), findIn(info, `model name\s*: (.+)`))}, nil
}

func findIn(text []byte, pattern string) string {
	if m := regexp.MustCompile(pattern).FindSubmatch(text); m != nil {
		return string(m[1])
	}
	return "unknown"
}

// Write replaces the sections about Nexmark in docs/benchmarks.md and README.md. It refuses a
// report with a wrong result, or without all queries of both engines.
func (p Pages) Write(r *Report) error {
	if err := r.Wrong(); err != nil {
		return fmt.Errorf("the pages stay as they are: %w", err)
	}
	if len(r.Rows) != len(Queries) || r.KolkOnly || r.Cold {
		return errors.New("the pages stay as they are, because they show all queries, with Flink, after warm-up")
	}
	pom, _ := flinkFiles.ReadFile("flink/pom.xml")
	origin := fmt.Sprintf("`make nexmark N=%d RUNS=%d PAGES=1` %s, with Flink %s and DuckDB %s.\n",
		r.Events, r.Runs, p.origin, findIn(pom, `<flink>(.+?)<`), duckDB)
	if err := p.replace("docs/benchmarks.md", "nexmark", origin+r.String()); err != nil {
		return err
	}
	return p.replace("README.md", "nexmark", r.headlines())
}

// WriteCosts replaces the section about the costs in docs/benchmarks.md.
func (p Pages) WriteCosts(c *Costs) error {
	if err := c.Wrong(); err != nil {
		return fmt.Errorf("the page stays as it is: %w", err)
	}
	return p.replace("docs/benchmarks.md", "growth", fmt.Sprintf("`make growth N=%d RUNS=%d PAGES=1` %s.\n%v", c.Events, c.Runs, p.origin, c))
}

// replace replaces what a page has between the marks of a target of make.
func (p Pages) replace(page, target, section string) error {
	begin, end := "<!-- begin: make "+target+" -->\n", "<!-- end: make "+target+" -->\n"
	path := filepath.Join(p.root, page)
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	head, rest, _ := strings.Cut(string(text), begin)
	_, tail, ok := strings.Cut(rest, end)
	if !ok {
		return fmt.Errorf("%s has no generated section; add this one:\n%s", path, begin+section+end)
	}
	return os.WriteFile(path, []byte(head+begin+section+end+tail), 0o644)
}
