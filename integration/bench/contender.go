package bench

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/kolkstreams/kolk/integration/child"
	"github.com/kolkstreams/kolk/integration/contract"
	"github.com/kolkstreams/kolk/integration/java"
	"github.com/kolkstreams/kolk/integration/maven"
)

// Contenders that the driver can build.
const (
	Kolk             = "kolk"              // with its defaults
	KolkUnordered    = "kolk-unordered"    // with NewUnordered
	KolkInLogOrder   = "kolk-in-log-order" // with InLogOrder for each timed input
	Streams          = "streams"           // Kafka Streams
	StreamsVersioned = "streams-versioned" // with a versioned table and a grace period
	Raw              = "raw"               // the ceiling, without durable state
	RawChangelog     = "raw-changelog"     // the ceiling, with a changelog
)

// Contender is a program that follows the contract of package contract.
type Contender struct {
	Name      string
	command   []string
	scenarios []string // nil: all
	env       []string
	suffix    string // of each scenario
	// joinsInLogOrder is set if wrong rows in TimedJoin are counted, and fail no run.
	joinsInLogOrder bool
}

// With returns the contender with further environment variables and arguments.
func (c Contender) With(env []string, args ...string) Contender {
	c.env, c.command = slices.Concat(c.env, env), slices.Concat(c.command, args)
	return c
}

// WithHeap returns a contender in Java with another limit for its heap.
func (c Contender) WithHeap(mib int) Contender {
	c.command = slices.Clone(c.command)
	for i, arg := range c.command {
		if strings.HasPrefix(arg, "-Xmx") {
			c.command[i] = fmt.Sprintf("-Xmx%dm", mib)
		}
	}
	return c
}

func (c Contender) runs(scenario string) bool {
	return c.scenarios == nil || slices.Contains(c.scenarios, scenario)
}

// Build compiles the named contenders. extra has further contenders, as name=command. Programs in
// Go are written to the folder dir. No other run may use this folder, because it could replace the
// programs.
func Build(ctx context.Context, dir string, names, extra []string) (all []Contender, err error) {
	for _, name := range names {
		c := Contender{Name: name}
		switch name {
		case Kolk:
			c.command, err = goBuild(ctx, dir, "cmd/contender")
		case KolkUnordered:
			c.command, err = goBuild(ctx, dir, "cmd/contender")
			c.scenarios = slices.DeleteFunc(slices.Clone(scenarios), isTimed)
			c.suffix = contract.Unordered
		case KolkInLogOrder:
			c.command, err = goBuild(ctx, dir, "cmd/contender")
			c.scenarios = []string{TimedSum, TimedJoin, TimedProcess}
			c.suffix, c.joinsInLogOrder = contract.InLogOrder, true
		case Streams:
			c.command, err = javaBuild(ctx)
			c.scenarios = slices.DeleteFunc(slices.Clone(scenarios), func(s string) bool { return s == Dedup || s == TimedProcess })
			c.joinsInLogOrder = true
		case StreamsVersioned:
			c.command, err = javaBuild(ctx)
			c.scenarios, c.suffix = []string{TimedJoin}, contract.Versioned
		case Raw:
			c.command, err = goBuild(ctx, dir, "raw")
			c.scenarios = []string{Count, Steady, Start}
		case RawChangelog:
			c.command, err = goBuild(ctx, dir, "raw")
			c.command = append(c.command, "--changelog")
			c.scenarios = []string{Count, Steady, Start, Restore}
		default:
			err = fmt.Errorf("unknown contender %q; name others with -with name=command", name)
		}
		if err != nil {
			return nil, err
		}
		all = append(all, c)
	}
	for _, e := range extra {
		name, command, ok := strings.Cut(e, "=")
		if !ok || name == "" || strings.TrimSpace(command) == "" {
			return nil, fmt.Errorf("contender %q is not name=command", e)
		}
		all = append(all, Contender{Name: name, command: strings.Fields(command)})
	}
	return all, nil
}

func javaBuild(ctx context.Context) ([]string, error) {
	cache, err := maven.CacheDir()
	if err != nil {
		return nil, err
	}
	return java.Build(ctx, cache, "contender.Main")
}

// goBuild compiles a package of this module.
func goBuild(ctx context.Context, dir, pkg string) ([]string, error) {
	out := filepath.Join(dir, filepath.Base(pkg))
	cmd := exec.CommandContext(ctx, "go", "build", "-o", out, "github.com/kolkstreams/kolk/integration/"+pkg)
	if msg, err := cmd.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("build contender %s, from within its module: %w\n%s", pkg, err, msg)
	}
	return []string{out}, nil
}

// Process is a contender that was started.
type Process struct {
	*child.Process
	started  time.Time
	running  time.Time // when the process reported that it runs
	restored *contract.Event
	events   chan contract.Event // closed when the output of the process ends
	stderr   *tail
}

// tail keeps the end of what is written to it.
type tail struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

// Write implements io.Writer.
func (t *tail) Write(b []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.buf.Len() > 1<<16 {
		t.buf.Next(t.buf.Len() - 1<<15)
	}
	return t.buf.Write(b)
}

// String returns the end of what was written.
func (t *tail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.buf.String()
}

// Start starts the program with these flags.
func (c Contender) Start(f contract.Flags) (*Process, error) {
	f.Scenario += c.suffix
	r := &Process{events: make(chan contract.Event, 16), stderr: &tail{}}
	cmd := exec.Command(c.command[0], append(slices.Clone(c.command[1:]), f.Args()...)...)
	cmd.Env = append(cmd.Environ(), c.env...)
	out, in := io.Pipe()
	cmd.Stdout, cmd.Stderr = in, r.stderr
	r.started = time.Now()
	var err error
	if r.Process, err = child.Start(cmd); err != nil {
		return nil, err
	}
	go func() {
		<-r.Done()
		in.Close()
	}()
	go func() {
		defer close(r.events)
		for lines := bufio.NewReader(out); ; {
			line, err := lines.ReadBytes('\n')
			if err != nil {
				return // the end; half a line says nothing
			}
			var e contract.Event
			if err := json.Unmarshal(line, &e); err != nil {
				fmt.Fprintf(r.stderr, "on standard output: %s", line)
				continue
			}
			r.events <- e
		}
	}()
	return r, nil
}

// Events returns what the process reports, for callers that do not use WaitRunning.
func (r *Process) Events() <-chan contract.Event { return r.events }

// WaitRunning returns when the process has said that it runs.
func (r *Process) WaitRunning(ctx context.Context) error {
	for {
		select {
		case e, ok := <-r.events:
			if !ok {
				return r.Ended()
			}
			switch e.Event {
			case "restored":
				r.restored = &e
			case "running":
				r.running = time.Now()
				return nil
			}
		case <-ctx.Done():
			return fmt.Errorf("not running: %w\n%s", ctx.Err(), r.stderr)
		}
	}
}

// Ended returns the error of a process that ended by itself.
func (r *Process) Ended() error {
	return fmt.Errorf("the process ended by itself (%v):\n%s", r.Err(), r.stderr)
}

// End asks the process to end. It returns how long this took, and the CPU time of the whole life of
// the process.
func (r *Process) End() (took time.Duration, cpu float64, err error) {
	asked := time.Now()
	go func() {
		for range r.events { // a late event must not block it
		}
	}()
	err = r.Stop(syscall.SIGTERM, 90*time.Second)
	s := r.State()
	if code := s.ExitCode(); err == nil && code != 0 && code != 128+int(syscall.SIGTERM) { // the JVM reports the signal
		err = fmt.Errorf("ended with %v after SIGTERM:\n%s", s, r.stderr)
	}
	return time.Since(asked), (s.UserTime() + s.SystemTime()).Seconds(), err
}
