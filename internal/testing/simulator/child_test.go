//go:build scenarios

package simulator_test

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kolkstreams/kolk/internal/testing/simulator"
)

// Histories run in child processes. So one that hangs or panics fails alone, and each child needs
// only one thread, which is fastest for goroutines that mostly wake each other.

const childEnv = "KOLK_SIMULATOR_CHILD"

// stuck names a history that stops virtual time.
const stuck = "stuck"

func TestHistoryThatHangsOrEndsItsProcessFailsAlone(t *testing.T) {
	c := &child{t: t, limit: time.Minute}
	defer c.close()
	if r := c.run("no seed"); !strings.HasPrefix(r.Failure, "the process has ended") ||
		!strings.Contains(r.Failure, "does not begin with a seed") {
		t.Errorf("the failure is %q", r.Failure)
	}
	if r := c.run("1"); len(r.Story) == 0 {
		t.Errorf("the next history has not run: %q", r.Failure)
	}
	c.limit = time.Second
	if r := c.run(stuck); !strings.HasPrefix(r.Failure, hang) || !strings.Contains(r.Failure, "goroutine ") {
		t.Errorf("the failure is %q", r.Failure)
	}
}

// serve runs the histories that standard input names, and writes their results to file 3.
func serve(t *testing.T) {
	names, results := json.NewDecoder(os.Stdin), json.NewEncoder(os.NewFile(3, "results"))
	for name := ""; names.Decode(&name) == nil; {
		if err := results.Encode(runHere(t, name)); err != nil {
			t.Fatal(err)
		}
	}
}

func runHere(t *testing.T, name string) (r simulator.Result) {
	if name == stuck {
		synctest.Test(t, func(*testing.T) {
			var mu sync.Mutex
			mu.Lock()
			time.AfterFunc(time.Second, mu.Unlock)
			mu.Lock()
		})
	}
	h, err := simulator.Named(name)
	if err != nil {
		t.Fatal(err)
	}
	if !t.Run(name, func(t *testing.T) { r = simulator.Simulate(t, h) }) {
		t.FailNow()
	}
	return r
}

// child runs histories, one at a time. It starts a process when it needs one.
type child struct {
	t       *testing.T
	limit   time.Duration // of a history, in real time
	cmd     *exec.Cmd
	names   io.WriteCloser
	pipe    *os.File
	results *json.Decoder
	output  simulator.Output
	cpu     time.Duration // of the processes that have ended
	runs    int
}

func (c *child) start() (err error) {
	c.cmd = exec.Command(os.Args[0], "-test.run=^TestSimulation$", "-test.timeout=0")
	c.cmd.Env = append(os.Environ(), childEnv+"=1", "GOMAXPROCS=1", "GOGC=400",
		"GOTRACEBACK=all", "TMPDIR="+c.t.TempDir())
	c.cmd.Stdout, c.cmd.Stderr = &c.output, &c.output
	if c.names, err = c.cmd.StdinPipe(); err != nil {
		return err
	}
	pipe, theirs, err := os.Pipe()
	if err != nil {
		return err
	}
	defer theirs.Close()
	c.cmd.ExtraFiles, c.pipe, c.results = []*os.File{theirs}, pipe, json.NewDecoder(pipe)
	return c.cmd.Start()
}

func (c *child) close() {
	if c.cmd == nil {
		return
	}
	c.names.Close()
	c.cmd.Wait()
	c.pipe.Close()
	if s := c.cmd.ProcessState; s != nil {
		c.cpu += s.UserTime() + s.SystemTime()
	}
	c.cmd = nil
}

// run runs a history. If the process ends or hangs, the failure has its stacks.
func (c *child) run(name string) (r simulator.Result) {
	if c.runs++; c.runs%100 == 0 { // a process keeps some megabytes of each history
		c.close()
	}
	if c.cmd == nil {
		if err := c.start(); err != nil {
			c.cmd = nil
			return simulator.Result{Failure: fmt.Sprint("start a process: ", err)}
		}
	}
	c.output.Take()
	process := c.cmd.Process
	watch := time.AfterFunc(c.limit, func() { process.Signal(syscall.SIGQUIT) })
	err := json.NewEncoder(c.names).Encode(name)
	if err == nil {
		err = c.results.Decode(&r)
	}
	hangs := !watch.Stop()
	if err == nil && !hangs {
		return r
	}
	c.close()
	text := strings.TrimSpace(c.output.Take())
	if hangs {
		return simulator.Result{Failure: fmt.Sprintf("%s for %v\n%s", hang, c.limit, mutexesFirst(text))}
	}
	_, panicked, _ := strings.Cut(text, "panic: ")
	return simulator.Result{Failure: fmt.Sprintf("the process has ended: %s\n%s", firstLine(panicked), text)}
}

const hang = "the history has not ended"

// mutexesFirst sorts stacks: first those of goroutines at which virtual time stops.
func mutexesFirst(stacks string) string {
	var first, rest []string
	for stack := range strings.SplitSeq(stacks, "\n\n") {
		if head := firstLine(stack); strings.Contains(head, "synctest bubble") && !strings.Contains(head, "(durable)") {
			first = append(first, stack)
		} else {
			rest = append(rest, stack)
		}
	}
	return strings.Join(append(first, rest...), "\n\n")
}

func firstLine(text string) string {
	line, _, _ := strings.Cut(text, "\n")
	return line
}
