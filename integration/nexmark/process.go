package nexmark

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"

	"github.com/kolkstreams/kolk/integration/child"
)

// process is a program that reads and prints lines.
type process struct {
	*child.Process
	name string
	log  string // the file with its standard error
	in   io.Writer
	out  *os.File
	read *bufio.Reader
}

func start(name, log string, cmd *exec.Cmd) (*process, error) {
	stderr, err := os.Create(log)
	if err != nil {
		return nil, err
	}
	defer stderr.Close()
	out, stdout, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer stdout.Close()
	cmd.Stdout, cmd.Stderr = stdout, stderr
	p := &process{name: name, log: log, out: out, read: bufio.NewReader(out)}
	if p.in, err = cmd.StdinPipe(); err == nil {
		p.Process, err = child.Start(cmd)
	}
	if err != nil {
		return nil, errors.Join(err, out.Close())
	}
	return p, nil
}

// answer returns the next line. If ctx ends first, the process is of no further use.
func (p *process) answer(ctx context.Context) (string, error) {
	defer context.AfterFunc(ctx, func() { p.out.Close() })()
	line, err := p.read.ReadString('\n')
	if ctx.Err() != nil {
		return "", p.failed(ctx.Err())
	}
	if err != nil {
		return "", p.failed(p.Err())
	}
	return strings.TrimSpace(line), nil
}

func (p *process) ask(ctx context.Context, line string) (string, error) {
	if _, err := fmt.Fprintln(p.in, line); err != nil {
		return "", p.failed(err)
	}
	return p.answer(ctx)
}

// expect sends a line that has only one right answer.
func (p *process) expect(ctx context.Context, line, want string) error {
	got, err := p.ask(ctx, line)
	if err == nil && got != want {
		return p.failed(fmt.Errorf("it said %q, and not %q", got, want))
	}
	return err
}

// failed returns an error with the end of the log, without the frames of Java's stacks.
func (p *process) failed(cause error) error {
	text, _ := os.ReadFile(p.log)
	var lines []string
	for line := range strings.Lines(string(text)) {
		if !strings.HasPrefix(line, "\tat ") {
			lines = append(lines, line)
		}
	}
	return fmt.Errorf("%s gave no result: %v\n%s", p.name, cause, strings.Join(lines[max(0, len(lines)-40):], ""))
}

func (p *process) close() error {
	defer p.out.Close()
	return p.Kill()
}

// command runs a program to its end.
func command(ctx context.Context, dir, name string, args ...string) (output string, err error) {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%v: %w\n%s", cmd, err, out)
	}
	return strings.TrimSpace(string(out)), nil
}
