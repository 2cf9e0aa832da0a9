package bench

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/integration/contract"
)

// The lines around the generated section of a page.
const (
	beginMark = "<!-- begin: make benchpage -->\n"
	endMark   = "<!-- end: make benchpage -->\n"
)

// pageRows are the measurements that the documentation shows. README.md has the headlines.
var pageRows = []struct {
	scenario, title string
	keys            int
	dist            string
	headline        bool
}{
	{Count, "count of 100,000 keys, in memory", 100_000, Uniform, true},
	{Window, "counts in windows of a minute", 100_000, Uniform, false},
	{Join, "join of a stream with a table of 100,000 rows", 100_000, Uniform, false},
	{StreamJoin, "join of two streams, 10 s apart at most", 100_000, Uniform, false},
	{Steady, "count of 3 million keys, larger than memory", 3_000_000, Uniform, false},
	{Restore, "restore of 1 million keys", 1_000_000, Each, false},
}

// PageOptions returns the session that the documentation shows.
func PageOptions(runs int) Options {
	o := Options{
		Contenders: []string{Kolk, Streams}, Guarantees: []string{contract.ExactlyOnce},
		// The filling for the restore is not shown, so it serves as the broker's warm-up.
		Scenarios: []string{Restore, Count, Window, Join, StreamJoin, Steady},
		Runs:      runs, Threads: 2, Nodes: 1, noRestarts: true, inputs: map[string]Input{},
		Input: Input{Records: 1_000_000, Keys: 100_000, Dist: Uniform, Seed: 1, Partitions: 4, Step: time.Millisecond,
			Base: time.Now().Add(-2 * time.Hour).Truncate(time.Hour).UTC()},
	}
	for _, row := range pageRows {
		in := o.Input
		in.Keys, in.Dist = row.keys, row.dist
		o.inputs[row.scenario] = in
	}
	return o
}

// Pages are the pages of a checkout that show measurements.
type Pages struct{ root, commit, cpu, streams string }

// OpenPages notes the versions and the machine. Call it before the session, so that it fails early.
func OpenPages(ctx context.Context, root string) (Pages, error) {
	commit, err := exec.CommandContext(ctx, "git", "-C", root, "describe", "--always", "--dirty").CombinedOutput()
	if err != nil {
		return Pages{}, fmt.Errorf("find the commit of %s, which must be a git checkout: %w: %s", root, err, commit)
	}
	return Pages{
		root: root, commit: strings.TrimSpace(string(commit)),
		cpu:     findIn("/proc/cpuinfo", `model name\s*: (.+)`),
		streams: findIn(filepath.Join(root, "integration/java/pom.xml"), `<kafka.version>(.+?)<`),
	}, nil
}

// findIn returns the first group of a pattern in a file, or "unknown".
func findIn(path, pattern string) string {
	text, _ := os.ReadFile(path)
	if m := regexp.MustCompile(pattern).FindSubmatch(text); m != nil {
		return string(m[1])
	}
	return "unknown"
}

// Write replaces the generated sections of docs/benchmarks.md and README.md. It refuses a report with
// a wrong or missing run.
func (p Pages) Write(r *Report) error {
	if wrong := r.Wrong(); len(wrong) > 0 {
		return fmt.Errorf("the pages stay as they are, because runs were wrong: %s", strings.Join(wrong, "; "))
	}
	_, runs := r.groups()
	of := func(scenario, contender string) []Result {
		return runs[group{scenario, contract.ExactlyOnce, contender}]
	}
	for _, row := range pageRows {
		if len(of(row.scenario, Kolk)) == 0 || len(of(row.scenario, Streams)) == 0 {
			return fmt.Errorf("the pages stay as they are, because a run of %s is missing", row.scenario)
		}
	}
	table := func(title string, digits int, all bool, f func(Result) float64) string {
		text := "| " + title + " | kolk | Kafka Streams | Ratio |\n|---|---|---|---|\n"
		for _, row := range pageRows {
			if all || row.headline {
				ours, theirs := median(of(row.scenario, Kolk), f), median(of(row.scenario, Streams), f)
				text += fmt.Sprintf("| %s | %.*f | %.*f | %.2f |\n", row.title, digits, ours, digits, theirs, ours/theirs)
			}
		}
		return text
	}
	cpu := func(all bool) string {
		return table("CPU seconds per million records", 1, all, func(r Result) float64 { return r.perMillion(r.CPU) })
	}
	section := strings.Join([]string{
		fmt.Sprintf("`make benchpage RUNS=%d` at commit %s, with Kafka Streams %s, on %d CPUs (%s).\n",
			len(of(Count, Kolk)), p.commit, p.streams, r.CPUs, p.cpu),
		cpu(true),
		table("Thousand records a second", 0, true, func(r Result) float64 { return r.rate() / 1000 }),
		table("Peak memory with mapped files, MiB", 0, true, func(r Result) float64 { return r.PeakRSS }),
	}, "\n")
	if err := p.replace("docs/benchmarks.md", section); err != nil {
		return err
	}
	return p.replace("README.md", cpu(false))
}

func (p Pages) replace(page, section string) error {
	path := filepath.Join(p.root, page)
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	head, rest, _ := strings.Cut(string(text), beginMark)
	_, tail, ok := strings.Cut(rest, endMark)
	if !ok {
		return fmt.Errorf("%s has no generated section; add this one:\n%s", path, beginMark+section+endMark)
	}
	return os.WriteFile(path, []byte(head+beginMark+section+endMark+tail), 0o644)
}
