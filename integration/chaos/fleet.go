package chaos

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/kolkstreams/kolk/integration/wait"
)

// fleet has the instances of a run.
type fleet struct {
	run     *run
	mu      sync.Mutex
	all     []*member // members that were not removed
	starts  int
	later   sync.WaitGroup // delayed restarts and thaws
	failure error          // errors of delayed restarts and thaws
}

// member is an instance, which may be restarted. If it has a name, it is a static member.
type member struct {
	*Process
	name, dir string
	busy      bool // a fault of this member is under way
}

// leastMemory is so little that most rows are read from disk. Some instances have 4 or 16 times as
// much, which is enough for some stores.
const leastMemory = 128 << 10

// spec returns how a member is run.
func (f *fleet) spec(m *member) Spec {
	f.starts++
	s := Spec{Brokers: f.run.instanceSeeds(), Application: f.run.Application, Job: f.run.Job, StateDir: m.dir,
		Guarantee: f.run.Guarantee, Workers: 2, Standbys: f.run.Standbys, AllImages: f.starts%4 > 0,
		Session: f.run.Session, Commit: f.run.Commit, Checkpoint: 2 * time.Second, Memory: leastMemory << (f.starts % 3 * 2),
		Seen: filepath.Join(f.run.Dir, "seen", fmt.Sprintf("%d.seen", f.starts))}
	if f.run.Guarantee == AtLeastOnce {
		// With the default of 30 s, few faults would meet a commit.
		s.Commit = 5 * cmp.Or(f.run.Commit, 100*time.Millisecond)
	}
	s.LongIntervals = f.starts%5 == 2
	s.CopyStores = slices.Contains(f.run.Kinds, KillSender) || slices.Contains(f.run.Kinds, KillReceiver)
	s.IsWatched = f.starts%3 != 0 // so that some kills still end in a session timeout
	if m.name == staticName {
		s.InstanceID = m.name
	}
	return s
}

// staticName is the group.instance.id of the static member.
const staticName = "static"

// add starts a new instance. If the name is empty, the instance gets its number as name. The first
// instance is static.
func (f *fleet) add(name string) (*member, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if name == "" {
		name = staticName
		if f.starts > 0 {
			name = fmt.Sprintf("i%d", f.starts)
		}
	}
	m := &member{name: name, dir: filepath.Join(f.run.Dir, "state", name)}
	if err := f.start(m); err != nil {
		return nil, err
	}
	f.all = append(f.all, m)
	return m, nil
}

// start runs a member; the lock is held.
func (f *fleet) start(m *member) error {
	s := f.spec(m)
	program := ""
	if f.starts%2 == 0 {
		program = f.run.Other
	}
	p, err := StartInstance(program, s, filepath.Join(f.run.Dir, "log", fmt.Sprintf("%03d-%s.log", f.starts, m.name)))
	m.Process = p
	return err
}

// restart starts a member that has ended. If blank is true, the member gets an empty state
// directory.
func (f *fleet) restart(m *member, blank bool) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if blank {
		m.dir = filepath.Join(f.run.Dir, "state", fmt.Sprintf("%s-%d", m.name, f.starts))
	}
	m.busy = false
	return f.start(m)
}

// after calls a function after a while. No other fault can happen to the member meanwhile.
func (f *fleet) after(m *member, d time.Duration, do func() error) {
	f.mu.Lock()
	m.busy = true
	f.mu.Unlock()
	f.later.Go(func() {
		time.Sleep(d)
		err := do()
		f.mu.Lock()
		defer f.mu.Unlock()
		m.busy = false
		f.failure = errors.Join(f.failure, err)
	})
}

// free returns the members that can have a fault.
func (f *fleet) free() (out []*member) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, m := range f.all {
		if !m.busy && m.Alive() {
			out = append(out, m)
		}
	}
	return out
}

// remove removes a member from the list.
func (f *fleet) remove(m *member) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.all = slices.DeleteFunc(f.all, func(o *member) bool { return o == m })
}

// unasked returns an error if an instance has ended by itself, or if a delayed action has failed.
func (f *fleet) unasked() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	errs := []error{f.failure}
	for _, m := range f.all {
		if err := m.Unasked(); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", m.name, err))
		}
	}
	return errors.Join(errs...)
}

// tasks returns the number of running tasks, without those of members that are frozen or down.
func (f *fleet) tasks() (n int) {
	for _, m := range f.free() {
		n += len(m.Running())
	}
	return n
}

// errUnsettled means that not all tasks were running in time.
var errUnsettled = errors.New("chaos: not all tasks run")

// joined reports whether every member that is not busy has been ready once.
func (f *fleet) joined() bool {
	return !slices.ContainsFunc(f.free(), func(m *member) bool { return !slices.ContainsFunc(m.Events(), Named("ready")) })
}

// settled waits until every task runs in one member, and every member has joined.
func (f *fleet) settled(limit time.Duration) error {
	want := f.run.program.Tasks(f.run.Partitions)
	running := wait.For{What: "all members to join and run their tasks", Limit: limit, Every: 20 * time.Millisecond}
	err := running.Until(f.run.ctx, func() error {
		if err := errors.Join(f.unasked(), f.run.ctx.Err()); err != nil {
			return wait.Abort(err)
		}
		if n := f.tasks(); n != want || !f.joined() {
			return fmt.Errorf("%d of %d tasks run", n, want)
		}
		return nil
	})
	if errors.Is(err, wait.ErrLimit) {
		return fmt.Errorf("%w: %w", errUnsettled, err)
	}
	return err
}

// quit ends all members in good order.
func (f *fleet) quit() error {
	f.later.Wait()
	err := f.unasked()
	for _, m := range f.free() {
		err = errors.Join(err, m.Quit())
		f.remove(m)
	}
	return err
}

// end kills the processes that still run, which is not an error.
func (f *fleet) end() error {
	f.later.Wait()
	f.mu.Lock()
	defer f.mu.Unlock()
	var errs []error
	for _, m := range f.all {
		if m.Alive() {
			errs = append(errs, m.Signal(syscall.SIGKILL))
		}
		<-m.Done()
	}
	return errors.Join(errs...)
}
