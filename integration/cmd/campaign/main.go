// Command campaign runs the long checks for "make campaign", in the root of the repository. Each
// gets a new seed. A failure does not stop the others, and the output ends on one table.
//
// Results and logs stay in .campaign. The next run resumes: it leaves out what has passed with the
// same source, and repeats failed and interrupted checks with their seeds. The status is 0 only if
// all chosen checks have passed.
package main

import (
	"context"
	"crypto/sha256"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
	"time"
)

func main() {
	ok, err := run()
	if err != nil {
		fmt.Fprintln(os.Stderr, "campaign:", err)
	}
	if !ok {
		os.Exit(1)
	}
}

func run() (ok bool, err error) {
	c := campaign{dir: ".campaign", out: os.Stdout}
	only := flag.String("only", "", "run only these `checks`, with commas between them")
	flag.BoolVar(&c.isNew, "new", false, "forget earlier results, and draw new seeds")
	flag.BoolVar(&c.keepsPasses, "keep", false, "also leave out what has passed at an earlier commit")
	flag.DurationVar(&c.limit, "limit", 4*time.Hour, "after which a check has failed")
	flag.Parse()

	c.checks, err = choose(*only)
	if err != nil {
		return false, err
	}
	c.source, err = sourceOf(".")
	if err != nil {
		return false, fmt.Errorf("ask git for the commit: %w; run the campaign in a clone", err)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	return c.run(ctx)
}

// sourceOf names the code in a checkout: its commit, and a hash of the changes since, if it has any.
func sourceOf(dir string) (string, error) {
	cmd := exec.Command("sh", "-c", `git rev-parse --short=8 HEAD && git diff --binary HEAD &&
		git ls-files --others --exclude-standard | git hash-object --stdin-paths`)
	cmd.Dir = dir
	out, err := cmd.Output()
	if err != nil {
		return "", err
	}
	commit, changes, _ := strings.Cut(string(out), "\n")
	if changes == "" {
		return commit, nil
	}
	return fmt.Sprintf("%s+%.3x", commit, sha256.Sum256([]byte(changes))), nil
}
