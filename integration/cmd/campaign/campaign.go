package main

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// campaign runs checks, and keeps their results and logs in a directory.
type campaign struct {
	checks      []check
	dir         string
	source      string        // of the checkout; see sourceOf
	isNew       bool          // no earlier result counts
	keepsPasses bool          // passes of other sources count too
	limit       time.Duration // of one check
	out         io.Writer
}

// run runs the checks that have not passed yet, and reports whether all have passed now.
func (c campaign) run(ctx context.Context) (ok bool, err error) {
	if err := os.MkdirAll(c.dir, 0o755); err != nil {
		return false, err
	}
	path := filepath.Join(c.dir, "results.json")
	all, err := loadResults(path)
	if err != nil {
		return false, err
	}
	c.forgetOutdated(all)
	for _, k := range c.checks {
		r, hasBegun := all[k.name]
		if r.Outcome == passed || ctx.Err() != nil {
			continue
		}
		// A check that has failed keeps its seed, because another seed might pass without a fix.
		if !hasBegun {
			r.Seed = 1 + rand.Uint64N(1e9)
		}
		r.Outcome, r.Source = interrupted, c.source // what a kill leaves behind
		all[k.name] = r
		if err := all.save(path); err != nil {
			return false, err
		}
		all[k.name] = c.runCheck(ctx, k, r)
		if err := all.save(path); err != nil {
			return false, err
		}
	}
	return all.print(c.out, c.checks), nil
}

func (c campaign) forgetOutdated(all results) {
	for _, k := range c.checks {
		r := all[k.name]
		isOutdatedPass := r.Outcome == passed && r.Source != c.source && !c.keepsPasses
		if c.isNew || isOutdatedPass {
			delete(all, k.name)
		}
	}
}

func (c campaign) runCheck(ctx context.Context, k check, r result) result {
	command, log := k.command(r.Seed), filepath.Join(c.dir, k.name+".log")
	fmt.Fprintf(c.out, "%s  (log: %s)\n", strings.Join(command, " "), log)
	began := time.Now()
	err := c.execute(ctx, command, log)
	r.Took = time.Since(began)
	switch {
	case err == nil:
		r.Outcome = passed
	case ctx.Err() != nil:
		r.Outcome = interrupted
	default:
		r.Outcome = failed
		r.Failures++
		fmt.Fprintf(c.out, "%s has failed: %v\n", k.name, err)
	}
	return r
}

// execute runs a command, and appends its output to a log.
func (c campaign) execute(ctx context.Context, command []string, path string) (err error) {
	log, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	defer log.Close()
	fmt.Fprintf(log, "== %s, at commit %s\n", strings.Join(command, " "), c.source)

	// A check that is stopped leaves the data of its brokers behind.
	scratch, err := os.MkdirTemp("", "kolk")
	if err != nil {
		return err
	}
	// ctx gets a timeout below, and a check that exceeds it has failed. So pass the campaign's own.
	defer func(campaign context.Context) {
		hasFailed := err != nil && campaign.Err() == nil
		if hasFailed { // its log may name files in there, and the failure may not come again
			_ = os.Remove(scratch) // only if it is empty
		} else {
			_ = os.RemoveAll(scratch)
		}
	}(ctx)
	if err := os.Chmod(scratch, 0o755); err != nil { // under root, databases run as another user
		return err
	}

	ctx, cancel := context.WithTimeoutCause(ctx, c.limit, fmt.Errorf("it has not ended within %v", c.limit))
	defer cancel()
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.Env = append(os.Environ(), "TMPDIR="+scratch)
	// A signal to make alone would leave its tests and brokers running beside the next check.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	cmd.WaitDelay = 10 * time.Second
	if err := cmd.Start(); err != nil {
		return err
	}
	defer syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // frozen processes ignore SIGTERM
	err = cmd.Wait()
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}
