package simulator

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/topology"
)

// Commands run one after the other, while faults hit the instances. None of them may change a
// result. They may be refused, unless the application would then stand still.

// alone makes a move wait for the commands before it.
func alone(do func(*run, *rand.Rand)) func(*run, *rand.Rand) {
	return func(s *run, r *rand.Rand) {
		s.commanding <- struct{}{}
		defer func() { <-s.commanding }()
		if s.ctx.Err() == nil {
			do(s, r)
		}
	}
}

func (s *run) pause(r *rand.Rand) {
	app := s.application()
	s.command(app, "pause", pick(r, "", "--no-drain", "--at end"), "--wait 1m")
	s.sleep(upTo(r, time.Second, 20*time.Second))
	if err := s.command(app, "resume"); s.ctx.Err() == nil {
		s.check(err)
	}
}

func (s *run) savepoint(r *rand.Rand) {
	s.command(s.application(), "savepoint create", filepath.Join(s.dir, fmt.Sprint("savepoint", r.Uint32())))
}

// dualRun runs the same build beside the application. It may compare the two, cut over, and cut
// back. The version that does not write the outputs in the end is stopped.
func (s *run) dualRun(r *rand.Rand) {
	old, label := s.application(), fmt.Sprint("v", r.Uint32())
	trial := graph.DualName(old, label)
	since, isStarted := s.startDualRun(old, label, r.IntN(3) == 0 || s.Settings.AtLeastOnce)
	if !isStarted {
		return
	}
	s.sleep(upTo(r, 10*ms, 5*time.Second))
	s.start(trial, "")
	if r.IntN(2) == 0 { // so the versions are not equally far, also after a pause has waited for calls
		s.tell("the next call of one version takes 25s")
		pick(r, &s.nextCall, &s.nextCall, &s.nextTrialCall).Store(int64(25 * time.Second))
	}
	if s.sleep(upTo(r, time.Second, 5*time.Second)); r.IntN(2) == 0 {
		s.compare(old, label)
	}
	writer, other := old, trial
	cuts := handover{trial: trial, since: since}
	for _, way := range []string{"", "--back"}[:pick(r, 0, 1, 1, 1, 2)] {
		s.wasCutOver.Store(true) // also one that is refused may have sent rows
		if s.sleep(upTo(r, 10*ms, 3*time.Second)); s.insist(old, "dualrun cutover", label, way) != nil {
			break
		}
		writer, other = other, writer
		s.check(s.compareVersions(&cuts, writer))
	}
	s.followHeir(&cuts)
	s.mu.Lock()
	s.live, s.retired = writer, append(s.retired, other)
	s.mu.Unlock()
	s.stop(other)
}

// startDualRun returns the ends of the outputs that the new version has not written.
func (s *run) startDualRun(old, label string, isFromEarliest bool) (since map[partition]int64, ok bool) {
	defer s.holdProducer()() // else the input would be over before the trial has begun
	if isFromEarliest {
		return nil, s.insist(old, "dualrun start", label, "--sole-writer --from earliest") == nil
	}
	dir := filepath.Join(s.dir, label)
	if s.insist(old, "savepoint create", dir) != nil {
		return nil, false
	}
	since, err := savedEnds(dir)
	return since, s.check(err) && s.insist(old, "dualrun start", label, "--sole-writer --savepoint", dir) == nil
}

// insist runs a command again after a failure. Many refusals hold only for the moment, and a
// cut-over that has failed half way must be run again.
func (s *run) insist(application, verb string, args ...string) (err error) {
	for range 3 {
		if err = s.command(application, verb, args...); err == nil || !s.sleep(3*time.Second) {
			break
		}
	}
	return err
}

// command runs a verb with --execute. No fault reaches its own connections.
func (s *run) command(application, verb string, args ...string) error {
	c := s.config(application, "command")
	c.Kafka = append(c.Kafka, kgo.Dialer(s.Dial))
	e := &verbs.Env{Service: verbs.Service{Config: c, NoSideEffects: true,
		Topology: func(*registry.Registry) (*topology.Topology, error) { return s.build(application) }}}
	line := strings.Fields(strings.Join(slices.Concat([]string{verb}, args, []string{"--execute"}), " "))
	root, out := e.Root("app"), new(Output)
	root.SetOut(out)
	root.SetErr(out)
	ctx, cancel := context.WithTimeout(s.ctx, 10*time.Minute)
	defer cancel()
	s.tell("%s %s", application, strings.Join(line, " "))
	code := e.Execute(ctx, root, line)
	lines := strings.Split(strings.TrimSpace(out.Take()), "\n")
	outcome := fmt.Sprintf("%s exits with %d", verb, code)
	s.tell("  %s: %.400s", outcome, lines[len(lines)-1])
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.commands = append(s.commands, outcome); code != 0 {
		return fmt.Errorf("%s: %s", outcome, lines[len(lines)-1])
	}
	return nil
}

// Output collects what several goroutines print.
type Output struct {
	mu   sync.Mutex
	text bytes.Buffer
}

// Write implements io.Writer.
func (o *Output) Write(b []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(b)
}

// Take returns what was printed since the last call.
func (o *Output) Take() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	defer o.text.Reset()
	return o.text.String()
}
