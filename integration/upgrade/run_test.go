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

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/integration/child"
	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/integration/wait"
	"github.com/kolkstreams/kolk/internal/testing/everystate"
)

// run is one application, on topics of its own.
type run struct {
	*everystate.Driver
	t     *testing.T
	args  []string // of an instance
	parts []string // the flags that choose the topology
	ctx   context.Context
	fail  context.CancelCauseFunc

	atLeastOnce bool
	instances   []*instance
	builds      [everystate.Steps][]string // that may have processed a step
	unfinished  []int                      // the steps that were sent, and not awaited
}

// flagsOf has the flags that give the program the parts of a scope.
var flagsOf = map[everystate.Scope][]string{
	everystate.Both:          {"--extended"},
	everystate.ExtensionOnly: {"--without-base", "--extended"},
	everystate.TablesOnly:    {"--without-base", "--tables"},
	everystate.PaymentsOnly:  {"--without-base", "--payments"},
	everystate.TradesOnly:    {"--without-base", "--trades"},
	everystate.FormatsOnly:   {"--without-base"},
}

func newRun(t *testing.T, app string, scope everystate.Scope, atLeastOnce bool) *run {
	return newRunWithin(5*time.Minute, t, app, scope, atLeastOnce)
}

func newRunWithin(limit time.Duration, t *testing.T, app string, scope everystate.Scope, atLeastOnce bool) *run {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	t.Cleanup(cancel)
	ctx, fail := context.WithCancelCause(ctx)
	seeds := kafka.Shared(t).Seeds()
	r := &run{Driver: everystate.NewDriver(ctx, t, app, kgo.SeedBrokers(seeds...)), t: t, ctx: ctx, fail: fail,
		atLeastOnce: atLeastOnce,
		args:        []string{"-app", app, "-brokers", strings.Join(seeds, ","), fmt.Sprint("-at-least-once=", atLeastOnce)}}
	r.Scope = scope
	r.parts = slices.Clone(flagsOf[scope])
	if scope == everystate.TradesOnly {
		r.args = append(r.args, fmt.Sprint("-idle=", everystate.TradesIdle))
	}
	r.CreateTopics()
	r.FillGlobal()
	return r
}

// await waits for a condition, until the run times out or one of its instances ends.
func (r *run) await(what string, holds func() bool) {
	r.t.Helper()
	must(r.t, wait.For{What: what}.UntilTrue(r.ctx, holds))
}

func (r *run) awaitMembers(n int) {
	client, err := kgo.NewClient(kgo.SeedBrokers(kafka.Shared(r.t).Seeds()...))
	must(r.t, err)
	defer client.Close()
	r.await("the instances to share the group", func() bool {
		groups, err := kadm.NewClient(client).DescribeGroups(r.ctx, r.Group)
		return err == nil && groups[r.Group].State == "Stable" && len(groups[r.Group].Members) == n
	})
}

// Process also notes which builds may process the steps.
func (r *run) Process(first, end int) {
	r.t.Helper()
	for step := first; step < end; step++ {
		r.Send(step)
		r.Settle()
		r.unfinished = nil
	}
}

// Send notes that the running builds may process a step, and those that start before it is finished.
func (r *run) Send(step int) {
	for _, in := range r.instances {
		if !in.ending.Load() {
			r.builds[step] = append(r.builds[step], buildOf(in.binary))
		}
	}
	r.unfinished = append(r.unfinished, step)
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
	r.watch(in)
	r.await("the instance to run tasks", func() bool { return in.said("running tasks:") })
	return in
}

// watch ends all waiting of the run if an instance ends by itself.
func (r *run) watch(in *instance) {
	go func() {
		if err := in.process.Err(); !in.ending.Load() {
			r.fail(fmt.Errorf("%s has ended: %v", filepath.Base(in.binary), err))
		}
	}()
}

func (r *run) launch(binary, dir string, args ...string) *instance {
	for _, step := range r.unfinished {
		r.builds[step] = append(r.builds[step], buildOf(binary))
	}
	return r.spawn(binary, slices.Concat(args, []string{"-dir", dir}, r.parts, r.args))
}

func (r *run) spawn(binary string, args []string) *instance {
	in := &instance{t: r.t, binary: binary, logFile: filepath.Join(r.t.TempDir(), "log")}
	r.instances = append(r.instances, in)
	log, err := os.Create(in.logFile)
	must(r.t, err)
	defer log.Close()
	cmd := exec.Command(binary, args...)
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

// terminate ends the instance, which must exit without an error.
func (in *instance) terminate() {
	in.t.Helper()
	in.ending.Store(true)
	must(in.t, in.process.Stop(syscall.SIGTERM, time.Minute))
	must(in.t, in.process.Err())
}

// stop ends the instance, which must have had no notice about its state.
func (in *instance) stop() {
	in.t.Helper()
	in.terminate()
	for line := range strings.Lines(in.log()) {
		if buildOf(in.binary) != everystate.Main && strings.Contains(line, "-contributions: the topology no longer has it") {
			continue // the release lacks the store that main keeps for a grouped table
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
