package upgrade

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/integration/child"
	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/internal/testing/everystate"
)

// run is one application, on topics of its own.
type run struct {
	*everystate.Driver
	t    *testing.T
	args []string
	fail context.CancelCauseFunc

	instances []*instance
	builds    [everystate.Steps][]string // that may have processed a step
}

func newRun(t *testing.T, app string, scope everystate.Scope, atLeastOnce bool) *run {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	t.Cleanup(cancel)
	ctx, fail := context.WithCancelCause(ctx)
	seeds := kafka.Shared(t).Seeds()
	r := &run{Driver: everystate.NewDriver(ctx, t, app, kgo.SeedBrokers(seeds...)), t: t, fail: fail,
		args: []string{"-app", app, "-brokers", strings.Join(seeds, ","), fmt.Sprint("-at-least-once=", atLeastOnce)}}
	if r.Scope = scope; scope != everystate.BaseOnly {
		r.args = append(r.args, "-extended", fmt.Sprint("-without-base=", scope == everystate.ExtensionOnly))
	}
	r.CreateTopics()
	r.FillGlobal()
	return r
}

// Process also notes which builds may process the steps.
func (r *run) Process(first, end int) {
	r.t.Helper()
	for step := first; step < end; step++ {
		for _, in := range r.instances {
			if !in.ending.Load() && !slices.Contains(r.builds[step], in.binary) {
				r.builds[step] = append(r.builds[step], in.binary)
			}
		}
	}
	r.Driver.Process(first, end)
}

// Send notes that the test may stop the running builds before they have finished the step.
func (r *run) Send(step int) {
	r.builds[step] = []string{"this build", "the next"}
	r.Driver.Send(step)
}

// instance is a process of the program.
type instance struct {
	t       *testing.T
	process *child.Process
	binary  string
	logFile string
	ending  atomic.Bool
}

// start starts a build, and waits until it runs tasks.
func (r *run) start(binary, dir string, args ...string) *instance {
	r.t.Helper()
	in := r.launch(binary, dir, args...)
	go func() {
		if err := in.process.Err(); !in.ending.Load() {
			r.fail(fmt.Errorf("%s has ended: %v", filepath.Base(binary), err))
		}
	}()
	r.Until("the instance runs tasks", func() bool { return in.said("running tasks:") })
	return in
}

func (r *run) launch(binary, dir string, args ...string) *instance {
	in := &instance{t: r.t, binary: binary, logFile: filepath.Join(r.t.TempDir(), "log")}
	r.instances = append(r.instances, in)
	log, err := os.Create(in.logFile)
	must(r.t, err)
	defer log.Close()
	cmd := exec.Command(binary, append(append(args, "-dir", dir), r.args...)...)
	cmd.Stdout, cmd.Stderr = log, log
	in.process, err = child.Start(cmd)
	must(r.t, err)
	r.t.Cleanup(func() {
		if in.kill(); r.t.Failed() {
			r.t.Logf("log of %s:\n%s", filepath.Base(binary), in.log())
		}
	})
	return in
}

func (in *instance) log() string {
	text, err := os.ReadFile(in.logFile)
	must(in.t, err)
	return string(text)
}

func (in *instance) said(text string) bool { return strings.Contains(in.log(), text) }

func (in *instance) kill() {
	in.ending.Store(true)
	must(in.t, in.process.Kill())
}

// stop ends the instance, which must have had no notice about its state.
func (in *instance) stop() {
	in.t.Helper()
	in.ending.Store(true)
	must(in.t, in.process.Stop(syscall.SIGTERM, time.Minute))
	must(in.t, in.process.Err())
	for line := range strings.Lines(in.log()) {
		if strings.Contains(line, "-tracked-rows: the topology no longer has it") { // said by 598abfd
			continue
		}
		if strings.HasPrefix(line, "notice: store ") || strings.HasPrefix(line, "notice: topic ") {
			in.t.Error(line)
		}
	}
}

// steps lets a build process the steps from first to before end, and stops it.
func (r *run) steps(binary, dir string, first, end int) *instance {
	r.t.Helper()
	in := r.start(binary, dir, static)
	r.Settle() // what a killed instance has left
	r.Process(first, end)
	if end == everystate.Steps {
		r.Output() // waits for the last results
	}
	in.stop()
	return in
}

// With static membership, nobody waits for the session of a killed instance to end.
const static = "-instance=only"
