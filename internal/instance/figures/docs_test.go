package figures_test

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/instance/figures"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/metrics"
)

func families() []metrics.Family {
	return figures.Metrics("shop", report.Snapshot{}).Families
}

// The page has a row for each metric, with the kind, the labels and the help that the collector sends.
func TestPageListsAllMetrics(t *testing.T) {
	page, err := os.ReadFile("../../../docs/metrics.md")
	if err != nil {
		t.Fatal(err)
	}
	var want, got []string
	for _, f := range families() {
		want = append(want, fmt.Sprintf("| `%s` | %v | %s | %s |", f.Name, f.Kind, strings.Join(f.Labels, ", "), f.Help))
	}
	for line := range strings.Lines(string(page)) {
		if strings.HasPrefix(line, "| `kolk_") {
			got = append(got, strings.TrimSpace(line))
		}
	}
	if strings.Join(got, "\n") != strings.Join(want, "\n") {
		t.Errorf("docs/metrics.md must have these rows:\n%s", strings.Join(want, "\n"))
	}
}

// A metric that was renamed leaves an empty panel, or an alert that never fires.
func TestDashboardsAndAlertsUseMetricsThatExist(t *testing.T) {
	exists := make(map[string]bool)
	for _, f := range families() {
		exists[f.Name] = f.Kind != metrics.Histogram
		for _, ending := range []string{"_bucket", "_count", "_sum"} {
			exists[f.Name+ending] = f.Kind == metrics.Histogram
		}
	}
	rules, err := os.ReadFile("../../../deploy/prometheus/kolk.autoscaling.yml")
	if err != nil {
		t.Fatal(err)
	}
	for _, rule := range regexp.MustCompile(`- record: (\S+)`).FindAllStringSubmatch(string(rules), -1) {
		exists[rule[1]] = true
	}
	// An expression may begin with lines that only open brackets. One that begins with * is an alias.
	expression := regexp.MustCompile(`(?m)"?expr"?: (?:>-\n(?:.*\(\n)*)?[^*].*$`)
	name := regexp.MustCompile(`\w+:kolk_\w+:\w+|\bkolk_\w+`)
	files := 0
	err = filepath.WalkDir("../../../deploy", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		for _, expr := range expression.FindAllString(string(text), -1) {
			if !name.MatchString(expr) {
				t.Errorf("%s: no metric of kolk in %s", path, expr)
			}
		}
		names := name.FindAllString(string(text), -1)
		for _, n := range names {
			if !exists[n] {
				t.Errorf("%s uses %s, which does not exist", path, n)
			}
		}
		if len(names) > 0 {
			files++
		}
		return nil
	})
	if err != nil || files < 4 {
		t.Errorf("%d files with metrics, %v", files, err)
	}
}

// Each alert leads to a section that says what to look at and what to do.
func TestAlertsHaveARunbook(t *testing.T) {
	rules, err := os.ReadFile("../../../deploy/prometheus/kolk.rules.yml")
	if err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile("../../../docs/alerts.md")
	if err != nil {
		t.Fatal(err)
	}
	runbook := regexp.MustCompile(`(?s)- alert: (\w+)\n.*?runbook_url: \S+/docs/alerts\.md#(\w+)\n`)
	alerts := runbook.FindAllStringSubmatch(string(rules), -1)
	if n := strings.Count(string(rules), "- alert: "); n == 0 || n != len(alerts) {
		t.Errorf("%d of %d alerts have a runbook", len(alerts), n)
	}
	for _, a := range alerts {
		if a[2] != strings.ToLower(a[1]) || !strings.Contains(string(page), "\n## "+a[1]+"\n") {
			t.Errorf("alert %s leads to #%s, and docs/alerts.md has no such section", a[1], a[2])
		}
	}
}
