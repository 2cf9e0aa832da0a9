package chaos

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/kolkstreams/kolk/integration/child"
)

// Process is an instance, or a broker, in a process of its own. Its methods are safe for concurrent
// use.
type Process struct {
	*child.Process
	Started time.Time

	mu      sync.Mutex
	changed chan struct{} // closed with each event
	events  []Event
	running map[string]bool // running tasks, by id
	ending  bool            // Kill or Quit was called
}

// StartInstance starts an instance in a process of its own. program is the path of another build of
// this program, or empty. StartInstance appends the log of the instance to the file log.
func StartInstance(program string, s Spec, log string) (*Process, error) {
	text, err := json.Marshal(s)
	if err != nil {
		return nil, fmt.Errorf("start an instance: %w", err)
	}
	return startChild(program, log, instanceCommand, string(text))
}

func startChild(program, log string, args ...string) (*Process, error) {
	if program == "" {
		self, err := os.Executable()
		if err != nil {
			return nil, err
		}
		program = self
	}
	f, err := os.OpenFile(log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, fmt.Errorf("open the log of a child: %w", err)
	}
	defer f.Close() // the child has its own copy
	p := &Process{Started: time.Now(), changed: make(chan struct{}), running: make(map[string]bool)}
	cmd := exec.Command(program, args...)
	cmd.Stderr = f
	cmd.Stdout = &lines{to: p.take}
	p.Process, err = child.Start(cmd)
	return p, err
}

// lines splits written bytes into lines.
type lines struct {
	to   func([]byte)
	rest []byte
}

// Write implements io.Writer.
func (l *lines) Write(b []byte) (int, error) {
	l.rest = append(l.rest, b...)
	for {
		line, rest, found := bytes.Cut(l.rest, []byte("\n"))
		if !found {
			return len(b), nil
		}
		l.to(line)
		l.rest = rest
	}
}

var _ io.Writer = (*lines)(nil)

func (p *Process) take(line []byte) {
	var e Event
	if json.Unmarshal(line, &e) != nil {
		return // a panic of the child, for example; its end is reported elsewhere
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if e.Event == "task" {
		if e.State == "running" {
			p.running[e.Task] = true
		} else {
			delete(p.running, e.Task)
		}
	}
	p.events = append(p.events, e)
	close(p.changed)
	p.changed = make(chan struct{})
}

// Running returns the tasks that the instance runs.
func (p *Process) Running() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Sorted(maps.Keys(p.running))
}

// Events returns the events of the instance so far.
func (p *Process) Events() []Event {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.events)
}

// ErrNoEvent means that an event did not come in time.
var ErrNoEvent = errors.New("chaos: event did not come")

// Await returns the first event for which fits returns true. It also looks at earlier events.
func (p *Process) Await(limit time.Duration, fits func(Event) bool) (Event, error) {
	timer := time.NewTimer(limit)
	defer timer.Stop()
	for {
		p.mu.Lock()
		changed := p.changed
		at := slices.IndexFunc(p.events, fits)
		p.mu.Unlock()
		if at >= 0 {
			return p.Events()[at], nil
		}
		select {
		case <-changed:
		case <-p.Done():
			if at := slices.IndexFunc(p.Events(), fits); at >= 0 {
				return p.Events()[at], nil
			}
			return Event{}, fmt.Errorf("%w: process %d has ended", ErrNoEvent, p.Pid())
		case <-timer.C:
			return Event{}, fmt.Errorf("%w within %v from process %d", ErrNoEvent, limit, p.Pid())
		}
	}
}

// Named returns a function that finds events by name.
func Named(name string) func(Event) bool { return func(e Event) bool { return e.Event == name } }

// Alive reports whether the process runs or is frozen.
func (p *Process) Alive() bool {
	select {
	case <-p.Done():
		return false
	default:
		return true
	}
}

// expect notes that the end of the process is wanted.
func (p *Process) expect() {
	p.mu.Lock()
	p.ending = true
	p.mu.Unlock()
}

// Kill ends the process at once, as a crash does.
func (p *Process) Kill() error {
	p.expect()
	return p.Process.Kill()
}

// Quit ends the process in good order.
func (p *Process) Quit() error {
	p.expect()
	if err := p.Stop(syscall.SIGTERM, time.Minute); err != nil {
		return err
	}
	if status, ok := p.State().Sys().(syscall.WaitStatus); ok && status.Signal() == syscall.SIGTERM &&
		len(p.Events()) == 0 {
		return nil // it had not begun to handle signals
	}
	if err := p.Err(); err != nil {
		return fmt.Errorf("process %d ended badly: %w: %s", p.Pid(), err, p.failure())
	}
	return nil
}

// failure returns the error of an instance that has failed.
func (p *Process) failure() string {
	for _, e := range p.Events() {
		if e.Event == "failed" {
			return e.Error
		}
	}
	return "it said nothing"
}

// Unasked returns an error if the process has ended by itself.
func (p *Process) Unasked() error {
	p.mu.Lock()
	ending := p.ending
	p.mu.Unlock()
	if p.Alive() || ending {
		return nil
	}
	return fmt.Errorf("process %d ended by itself (%v): %s", p.Pid(), p.Err(), p.failure())
}

// StartFake starts this program again, as an in-process broker, and returns the address of the
// broker.
func StartFake(dir, log string) (*Process, string, error) {
	p, err := startChild("", log, brokerCommand, dir)
	if err != nil {
		return nil, "", err
	}
	e, err := p.Await(time.Minute, Named("listening"))
	if err != nil {
		return nil, "", errors.Join(fmt.Errorf("start a broker: %w", err), p.Kill())
	}
	return p, e.Address, nil
}
