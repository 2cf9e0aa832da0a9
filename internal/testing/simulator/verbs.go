//go:build scenarios

package simulator

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/catalog"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/topology"
)

// call is one run of a verb, in a process of its own.
type call struct {
	process
	verb string
	args []string
	dial apptest.Dialer
	flaw catalog.Flaw // in its binary; then it must not succeed
	// isPlan is set if the verb runs without --execute.
	isPlan bool
	// isStep is set if another call has named it. Only follow judges it then.
	isStep    bool
	situation situation // in which it has begun
	// earlierDrops is how many drops the run had noted when the call was made.
	earlierDrops int

	ctx     context.Context
	cancel  context.CancelFunc
	ended   chan struct{} // then the rest is set
	endedAt time.Time
	code    int
	text    string // what it has printed
}

// newCall returns a call that no fault reaches.
func (s *run) newCall(application, verb string, args ...string) *call {
	c := &call{verb: verb, args: args, dial: s.Dial, ended: make(chan struct{})}
	c.name, c.application = fmt.Sprint("command", s.calls.Add(1)), application
	c.ctx, c.cancel = context.WithTimeout(s.ctx, 10*time.Minute)
	s.mu.Lock()
	defer s.mu.Unlock()
	c.earlierDrops = len(s.drops)
	return c
}

// version returns the application whose binary runs the call.
func (c *call) version() string {
	if strings.HasPrefix(c.verb, "dualrun ") {
		return graph.DualName(c.application, c.args[0])
	}
	return c.application
}

func (c *call) judges() bool { return c.verb == "reconcile" || c.verb == "dualrun compare" }

func (c *call) lastLine() string {
	return c.text[strings.LastIndex(c.text, "\n")+1:]
}

// cause returns the message with which the call has ended.
func (c *call) cause() string {
	_, cause, _ := strings.Cut(c.lastLine(), ": ")
	return strings.TrimPrefix(cause, "refused: ")
}

// json returns the object that the call has printed with -o json, or nil.
func (c *call) json() []byte {
	lines := strings.Split(c.text, "\n")
	from, to := slices.Index(lines, "{"), slices.Index(lines, "}")
	if from < 0 || to < from {
		return nil
	}
	return []byte(strings.Join(lines[from:to+1], ""))
}

// err waits for the end of the call.
func (c *call) err() error {
	if <-c.ended; c.code == 0 {
		return nil
	}
	return fmt.Errorf("%s exits with %d: %s", c.verb, c.code, c.lastLine())
}

// execute runs a call, with --execute if its verb has that flag.
func (s *run) execute(c *call) *call {
	defer close(c.ended)
	defer c.cancel()
	s.openCalls.Add(1)
	defer s.openCalls.Add(-1)
	config := s.config(c.application, c.name)
	if c.verb == "savepoint catch-up" || c.verb == untilEnd { // it runs an instance
		s.observe(&config, &c.process)
	}
	if c.verb == "dualrun cutover" {
		config.Kafka = append(config.Kafka, kgo.WithHooks(corrector{&s.versions}))
	}
	if config.Kafka = append(config.Kafka, kgo.Dialer(c.dial)); s.IsVirtual {
		config.Kafka = append(config.Kafka, kgo.WithHooks(&earlyID{isKilled: &c.isKilled, isOfVerb: true}))
	}
	e := &verbs.Env{Service: verbs.Service{Config: config, NoSideEffects: true, Setup: s.setUpUntilEnd(c),
		Topology: func(*registry.Registry) (*topology.Topology, error) {
			if c.judges() { // its functions cost no time
				hooks := s.hooks(c.version())
				hooks.Flaw = c.flaw
				return s.Case.Build(hooks)
			}
			return s.build(c.version())
		}}}
	if c.verb == "savepoint restore" {
		e.Migrations = s.conversions(c.application)
	}
	root, out := e.Root("app"), new(Output)
	root.SetOut(out)
	root.SetErr(out)
	line := strings.Fields(strings.Join(slices.Concat([]string{c.verb}, c.args), " "))
	if cmd, _, _ := root.Find(strings.Fields(c.verb)); cmd.Flag(execute) != nil && !c.isPlan {
		line = append(line, "--"+execute)
	}
	c.situation = s.situation()
	s.watchPauses(c)
	s.noteCall(c)
	s.tell("%s: %s %s", c.name, c.application, strings.Join(line, " "))
	s.drains.begin(c)
	c.code, c.text = e.Execute(c.ctx, root, line), strings.TrimSpace(out.Take())
	s.drains.end(c)
	if c.endedAt = time.Now(); c.isKilled.Load() {
		c.code, c.text = killed, "it was killed"
	}
	s.tell("  %s: %s exits with %d: %.400s", c.name, c.verb, c.code, c.lastLine())
	if c.isStep {
		return c
	}
	s.steps.noteReplacing(c)
	s.steps.collect(c)
	s.noteOutcome(c)
	if c.judges() && s.ctx.Err() == nil {
		s.noteDoubts(c)
		s.check(s.judgeVerdict(c))
	}
	return c
}

// noteOutcome notes how a call has ended, and the savepoint that it has created.
func (s *run) noteOutcome(c *call) {
	switch {
	case c.isPlan:
	case c.flaw != catalog.Flaw{}:
		s.note(fmt.Sprintf("%s with a flaw gives %d", c.verb, c.code))
	case c.version() != c.application && s.changeOf(c.version()) != s.changeOf(c.application):
		s.note(fmt.Sprintf("%s exits with %d", c.verb+changedBuild, c.code))
	default:
		s.note(fmt.Sprintf("%s exits with %d", c.verb, c.code))
	}
	if c.verb == "savepoint create" && c.code == 0 {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.savepoints = append(s.savepoints, c)
	}
}

// killed is the exit code after SIGKILL.
const killed = 137

// execute is the flag of the verbs that write.
const execute = "execute"

// writingVerbs returns the verbs that have the flag --execute, and untilEnd.
func writingVerbs() (all []string) {
	e := &verbs.Env{Service: verbs.Service{Topology: func(*registry.Registry) (*topology.Topology, error) {
		return nil, errors.ErrUnsupported
	}}}
	for open := e.Commands(); len(open) > 0; open = append(open[1:], open[0].Commands()...) {
		if open[0].Flag(execute) != nil {
			all = append(all, open[0].CommandPath())
		}
	}
	return append(all, untilEnd)
}

// command runs a verb that no fault reaches.
func (s *run) command(application, verb string, args ...string) error {
	return s.execute(s.newCall(application, verb, args...)).err()
}

// changes are the requests with which verbs write.
var changes = []kmsg.Key{kmsg.Produce, kmsg.EndTxn, kmsg.TxnOffsetCommit, kmsg.OffsetCommit, kmsg.SyncGroup,
	kmsg.CreateTopics, kmsg.DeleteTopics, kmsg.DeleteGroups, kmsg.OffsetDelete, kmsg.IncrementalAlterConfigs}

// risk runs a verb that may be started twice, killed or cut off. In the last two cases it returns
// before the call has ended, as an operator would give up on it.
func (s *run) risk(r *rand.Rand, application, verb string, args ...string) *call {
	c, isCutOff := s.newCall(application, verb, args...), make(chan struct{})
	c.dial = s.net.dialer(c.name)
	mishap := fault{host: c.name, keys: changes, spares: r.IntN(pick(r, 2, 6, 20)), times: 1, isLost: true}
	switch d := upTo(r, 3*time.Second, 40*time.Second); r.IntN(6) {
	case 0:
		twin := s.newCall(application, verb, args...)
		s.moving.Go(func() { s.sleep(d / 100); s.execute(twin) })
		if s.execute(c); twin.err() == nil {
			return twin
		}
		return c
	case 1:
		mishap.name, mishap.then = "killed command", func() {
			s.tell("%s is killed", c.name)
			c.isKilled.Store(true)
			s.net.add(time.Hour, fault{name: "killed command", host: c.name, isDown: true})
			c.cancel()
			close(isCutOff)
		}
	case 2:
		mishap.name, mishap.then = "command cut off", func() {
			s.tell("%s is cut off for %v", c.name, d)
			s.net.add(d, fault{name: "command cut off", host: c.name, isDown: true})
			close(isCutOff)
		}
	}
	if mishap.then != nil {
		s.net.add(time.Hour, mishap)
	}
	s.moving.Go(func() { s.execute(c) })
	select {
	case <-c.ended:
	case <-isCutOff:
	}
	return c
}

// killAfter runs a call, and kills it after some requests of some kinds. name is that of the fault.
func (s *run) killAfter(c *call, name string, keys []kmsg.Key, requests int) {
	c.dial = s.net.dialer(c.name)
	s.net.add(time.Hour, fault{name: name, host: c.name, keys: keys, spares: requests, times: 1, isLost: true,
		then: func() {
			s.tell("%s is killed", c.name)
			c.isKilled.Store(true)
			s.net.add(time.Hour, fault{name: name, host: c.name, isDown: true})
			c.cancel()
		}})
	s.execute(c)
}

// insist is risk, and runs the verb again after a failure. Many refusals hold only for the moment,
// and a command that has failed half way must be run again.
func (s *run) insist(r *rand.Rand, application, verb string, args ...string) error {
	again := func(err error, pauses ...time.Duration) error {
		for i := 0; err != nil && i < len(pauses) && s.sleep(pauses[i]*time.Second); i++ {
			err = s.command(application, verb, args...)
		}
		return err
	}
	first := s.risk(r, application, verb, args...)
	if sleep(first.ended, 0) && again(errors.New("no answer"), 1) == nil {
		return nil
	}
	if err := first.err(); first.code == verbs.Negative && len(s.running("")) > 0 {
		return again(err, 3, 3)
	}
	return again(first.err(), 3, 15, 30, 30) // the sessions of the dead must end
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
