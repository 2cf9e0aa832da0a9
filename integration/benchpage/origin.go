package benchpage

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"syscall"
)

// origin is what all figures of a part have in common.
type origin struct {
	Commit   string
	Machine  string
	Versions string
	Sizes    sizes
}

// admit returns an error if results of next do not belong with those of o. Zero admits all.
func (o origin) admit(next origin) error {
	if o == (origin{}) {
		return nil
	}
	for _, d := range [][3]any{
		{"commits", o.Commit, next.Commit}, {"machines", o.Machine, next.Machine},
		{"versions", o.Versions, next.Versions}, {"sizes", o.Sizes, next.Sizes},
	} {
		if d[1] != d[2] {
			return fmt.Errorf("a section cannot mix %s: %+v and %+v", d[0], d[1], d[2])
		}
	}
	return nil
}

func (o Options) origin(ctx context.Context) (from origin, err error) {
	from = origin{Commit: "none", Sizes: o.sizes()}
	if !o.IsTiny {
		if from.Commit, err = cleanCommit(ctx, o.Root); err != nil {
			return from, err
		}
	}
	java, err := output(ctx, o.Root, io.Discard, "java", "--version")
	if err != nil {
		return from, err
	}
	version := func(project, tag string) string {
		return findIn(filepath.Join(o.Root, "integration", project, "pom.xml"), "<"+tag+">(.+?)<")
	}
	from.Versions = fmt.Sprintf("Apache Kafka %s, Kafka Streams %s, Flink %s, Java %s and %s",
		version("kafka", "kafka.version"), version("java", "kafka.version"), version("nexmark/flink", "flink"),
		regexp.MustCompile(`\d[\d.]*`).FindString(java), runtime.Version())
	kib, _ := strconv.ParseFloat(findIn("/proc/meminfo", `MemTotal:\s*(\d+)`), 64)
	from.Machine = fmt.Sprintf("%d CPUs (%s) with %.0f GiB of memory", runtime.NumCPU(),
		findIn("/proc/cpuinfo", `model name\s*: (.+)`), kib/(1<<20))
	return from, nil
}

// ShortCommit returns the commit as the pages print it.
func (o origin) ShortCommit() string { return fmt.Sprintf("%.7s", o.Commit) }

// cleanCommit returns the commit of a checkout in which at most the results and the generated
// files have changed.
func cleanCommit(ctx context.Context, root string) (string, error) {
	changes, err := output(ctx, root, io.Discard, "git", "status", "--porcelain", "--untracked-files=normal",
		"--", ".", ":!"+pageFile, ":!"+chartFile, ":!"+readmeFile, ":!"+resultsDir)
	if err != nil {
		return "", err
	}
	if changes != "" {
		return "", fmt.Errorf("the figures must be those of a commit; commit or undo these changes:\n%s", changes)
	}
	return output(ctx, root, io.Discard, "git", "rev-parse", "HEAD")
}

// findIn returns the first group of a pattern in a file, or "unknown".
func findIn(path, pattern string) string {
	text, _ := os.ReadFile(path)
	if m := regexp.MustCompile(pattern).FindSubmatch(text); m != nil {
		return string(m[1])
	}
	return "unknown"
}

// output returns the standard output of a command, which also goes to progress.
func output(ctx context.Context, dir string, progress io.Writer, name string, args ...string) (string, error) {
	var out, errs strings.Builder
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, io.MultiWriter(&out, progress), &errs
	// go test passes no signal on to its test.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("%v in %s: %w\n%s", cmd, dir, err, &errs)
	}
	return strings.TrimSpace(out.String()), nil
}
