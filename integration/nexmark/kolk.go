package nexmark

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/integration/bench"
)

const (
	programDir  = "integration/nexmark/program"
	memoryLimit = "512MiB" // as in package bench
	look        = 40 * time.Millisecond
	// A task that waits for a watermark asks for it at least twice in this time.
	watermarkWait = 1100 * time.Millisecond
)

// kolk is a build of the program. Each job is a process.
type kolk struct {
	name, binary string
	s            *session
	env          []string // overrides the usual variables
}

// buildKolk builds the program in a checkout, with the packages that the queries need, and
// further files.
func (s *session) buildKolk(ctx context.Context, name, root string, queries []Query, files ...string) (*kolk, error) {
	k := &kolk{name: name, binary: filepath.Join(s.dir, name), s: s}
	args := append([]string{"build", "-buildvcs=false", "-o", k.binary, "main.go"}, files...)
	for _, q := range queries {
		if !slices.Contains(args, q.pkg+".go") {
			args = append(args, q.pkg+".go")
		}
	}
	_, err := command(ctx, filepath.Join(root, programDir), "go", args...)
	return k, err
}

func (k *kolk) String() string { return k.name }

func (k *kolk) updates(q Query) bool { return q.updates }

func (k *kolk) run(ctx context.Context, j job) (u usage, err error) {
	state := filepath.Join(k.s.dir, j.results)
	defer os.RemoveAll(state)
	cmd := exec.Command(k.binary, "-query", j.Name, "-brokers", k.s.brokers, "-events", j.events, "-side", k.s.side,
		"-results", j.results, "-state", state, "-commit", k.s.Commit.String(), "-profile", j.profile)
	cmd.Env = slices.Concat(os.Environ(), []string{"GOMEMLIMIT=" + memoryLimit, "GOGC=100"}, k.env)
	p, err := start(k.name, filepath.Join(k.s.dir, "kolk.log"), cmd)
	if err != nil {
		return u, err
	}
	anon := bench.WatchAnon(p.Pid())
	defer anon()
	var internal []string
	defer func() { err = errors.Join(err, p.close(), k.s.delete(ctx, internal...)) }()
	line, err := p.answer(ctx)
	if err != nil {
		return u, err
	}
	internal = strings.Fields(line)
	began := time.Now()
	if err := k.wait(ctx, p, j, internal); err != nil {
		return u, err
	}
	took := time.Since(began)
	if err := p.expect(ctx, "", "closed"); err != nil {
		return u, err
	}
	return usage{cpu: bench.CPUSeconds(p.Pid()), peak: bench.PeakMB(p.Pid()), seconds: took.Seconds(), anon: anon()}, nil
}

// wait returns when all records are committed, also those of repartition topics, and nothing has
// happened for a while.
func (k *kolk) wait(ctx context.Context, p *process, j job, internal []string) error {
	inputs := []string{j.events}
	for _, topic := range internal {
		if strings.HasSuffix(topic, "-repartition") {
			inputs = append(inputs, topic)
		}
	}
	var quiet time.Duration
	if j.final {
		quiet = watermarkWait + k.s.Commit
	}
	var last string
	var since time.Time
	for {
		select {
		case <-p.Done():
			return p.failed(p.Err())
		case <-ctx.Done():
			return p.failed(ctx.Err())
		case <-time.After(look):
		}
		progress, done, err := k.progress(ctx, j.results, inputs)
		switch {
		case err != nil:
			return err
		case progress != last:
			last, since = progress, time.Now()
		case done && time.Since(since) > quiet:
			return nil
		}
	}
}

// progress returns a text of a group's offsets, and whether they are the ends of the topics. The
// ends are read last, so that no record is missed on its way from one topic to the next.
func (k *kolk) progress(ctx context.Context, group string, topics []string) (text string, done bool, err error) {
	committed, err := k.s.admin.FetchOffsets(ctx, group)
	if err != nil {
		return "", false, fmt.Errorf("read the offsets of %s: %w", group, err)
	}
	ends, err := k.s.ends(ctx, topics...)
	if err != nil {
		return "", false, err
	}
	done = true
	for _, end := range ends.Offsets().Sorted() {
		at, _ := committed.Lookup(end.Topic, end.Partition)
		done = done && max(at.At, 0) >= end.At
		text += fmt.Sprintln(at.At, at.Metadata, end.At)
	}
	return text, done, nil
}
