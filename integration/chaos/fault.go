package chaos

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"time"
)

// Kind is a kind of fault.
type Kind string

// The kinds of faults.
const (
	Kill        Kind = "kill"         // kill -9; started again a little later
	KillBlank   Kind = "kill-blank"   // the same, and its disk is lost
	KillRestore Kind = "kill-restore" // killed, and killed again while it starts
	LostWrites  Kind = "lost-writes"  // killed, and its disk loses what was not synced
	KillStatic  Kind = "kill-static"  // the static member is killed and started at once
	Restart     Kind = "restart"      // stopped in good order and started again
	Add         Kind = "add"          // one instance more
	Remove      Kind = "remove"       // one instance less
	Replace     Kind = "replace"      // a new instance starts; once it is ready, another one drains and stops
	KillDrain   Kind = "kill-drain"   // asked to stop, killed while it drains, and started again
	Zombie      Kind = "zombie"       // frozen for longer than the session timeout
	Pause       Kind = "pause"        // frozen for less
	Evict       Kind = "evict"        // removed from the group while it runs
	BrokerKill  Kind = "broker-kill"  // a broker is killed and started again
	BrokerStop  Kind = "broker-stop"  // a broker is stopped in good order and started again
	Leaderless  Kind = "leaderless"   // the same, and it has the only replica of some partitions
	Damage      Kind = "damage"       // a file of its state is damaged while it runs
	KillDamage  Kind = "kill-damage"  // killed, and started again with a damaged file
	Slow        Kind = "slow"         // its functions are slow for some seconds
	OldOffsets  Kind = "old-offsets"  // all instances restart, and get old offsets for some seconds

	KillSender   Kind = "kill-sender"   // started without its disk; the peer is killed that it copies from
	KillReceiver Kind = "kill-receiver" // started without its disk, and killed during a copy
)

var kinds = []Kind{Kill, Kill, Kill, KillBlank, KillRestore, KillStatic, Restart, Add, Remove, Zombie, Zombie, Pause,
	BrokerKill, BrokerStop, Leaderless, Damage, KillDamage, Slow, Replace, KillDrain,
	KillSender, KillReceiver, Evict, LostWrites, OldOffsets}

// Kinds returns the faults that a cluster of so many nodes survives. A single broker must not be
// stopped in good order. While Kafka 4.3.1 stops, it marks transactions as complete although their
// markers are not in __consumer_offsets yet. These transactions then hold their offsets for ever,
// and fencing does not help, because no transaction is open.
func Kinds(nodes int) []Kind {
	return slices.DeleteFunc(slices.Clone(kinds), func(k Kind) bool {
		return (k == BrokerKill && nodes == 0) || ((k == BrokerStop || k == Leaderless) && nodes < 3)
	})
}

// CalmKinds returns the faults that the in-process broker survives. This broker has no session
// timeout for a member that has joined and does not know its tasks yet. So a member that dies while
// it joins blocks the group for a minute. But the broker has a timeout for members that wait for
// the others. If they wait for longer than the session timeout, it evicts them without an answer. A
// real broker does the opposite in both cases.
var CalmKinds = []Kind{Kill, KillBlank, Zombie, Restart, Add, Remove, Pause}

// ParseKinds reads kinds that are separated by commas.
func ParseKinds(s string) (out []Kind, err error) {
	for _, name := range strings.Split(s, ",") {
		if !slices.Contains(kinds, Kind(name)) {
			return nil, fmt.Errorf("there is no fault %q; use some of %v", name, slices.Compact(slices.Clone(kinds)))
		}
		out = append(out, Kind(name))
	}
	return out, nil
}

// deal returns the kinds in random order, each once before any comes again. So a run with few
// faults has different ones.
type deal struct {
	random *rand.Rand
	kinds  []Kind
	deck   []Kind
}

func (d *deal) draw() Kind {
	if len(d.deck) == 0 {
		d.deck = slices.Clone(d.kinds)
		d.random.Shuffle(len(d.deck), func(i, j int) { d.deck[i], d.deck[j] = d.deck[j], d.deck[i] })
	}
	k := d.deck[0]
	d.deck = d.deck[1:]
	return k
}

// most is the largest number of instances.
const most = 5

// between returns a random duration.
func (r *run) between(low, high time.Duration) time.Duration {
	return low + time.Duration(r.random.Int64N(int64(high-low)))
}

// harm causes all faults, one after the other.
func (r *run) harm() error {
	d := &deal{random: r.random, kinds: r.Kinds}
	for n := 1; n <= r.Faults; {
		k := d.draw()
		what, err := r.do(k)
		if err != nil {
			return fmt.Errorf("fault %d, %s: %w", n, k, err)
		}
		if what != "" {
			r.say("fault %d of %d: %s: %s", n, r.Faults, k, what)
			n++
		}
		if err := r.pause(what == ""); err != nil {
			return err
		}
	}
	r.fleet.later.Wait()
	return r.fleet.unasked()
}

// pause waits between two faults. Sometimes it waits for a moment only, so that the faults overlap.
// Otherwise it waits until all tasks run again, and then for a while.
func (r *run) pause(short bool) error {
	if !r.Calm && (short || r.random.Float64() < r.Overlap) {
		time.Sleep(r.between(50*time.Millisecond, time.Second))
		return errors.Join(r.fleet.unasked(), r.ctx.Err())
	}
	if r.Calm {
		r.fleet.later.Wait()
	}
	err := r.fleet.settled(4 * r.Session)
	if errors.Is(err, errUnsettled) {
		r.say("%v; going on", err)
		err = nil
	}
	time.Sleep(r.between(0, 2*time.Second))
	return err
}

// pick returns a random member that is free, and static or not; nil if there is none.
func (r *run) pick(static bool) *member {
	free := slices.DeleteFunc(r.fleet.free(), func(m *member) bool { return (m.name == staticName) != static })
	if len(free) == 0 {
		return nil
	}
	return free[r.random.IntN(len(free))]
}

// do causes a fault and describes it. It returns an empty text if no member was free.
func (r *run) do(k Kind) (string, error) {
	switch k {
	case Add:
		if len(r.fleet.all) >= most {
			return "", nil
		}
		m, err := r.fleet.add("")
		if err != nil {
			return "", err
		}
		return m.name, nil
	case Evict:
		return r.removeFromGroup(), nil
	case OldOffsets:
		return r.oldOffsets()
	case BrokerKill, BrokerStop, Leaderless:
		return r.broker(k)
	}
	m := r.pick(k == KillStatic || (k == Zombie && r.random.IntN(4) == 0))
	if m == nil {
		return "", nil
	}
	tasks := len(m.Running())
	what, err := r.member(k, m)
	if what != "" {
		what = fmt.Sprintf("%s (%d tasks) %s", m.name, tasks, what)
	}
	return what, err
}

func (r *run) member(k Kind, m *member) (string, error) {
	f := r.fleet
	switch k {
	case Kill, KillBlank:
		wait := r.between(0, 3*time.Second)
		if err := m.Kill(); err != nil {
			return "", err
		}
		f.after(m, wait, func() error { return f.restart(m, k == KillBlank) })
		return fmt.Sprintf("starts again in %v", wait.Round(time.Millisecond)), nil
	case KillRestore:
		wait := r.between(50*time.Millisecond, 1500*time.Millisecond)
		blank := r.random.IntN(2) == 0
		if err := errors.Join(m.Kill(), f.restart(m, blank)); err != nil {
			return "", err
		}
		f.after(m, wait, func() error { return errors.Join(m.Kill(), f.restart(m, false)) })
		return fmt.Sprintf("starts again, without its disk: %v, and is killed again in %v", blank,
			wait.Round(time.Millisecond)), nil
	case KillSender, KillReceiver:
		return r.breakCopy(k, m)
	case LostWrites:
		return r.loseWrites(m)
	case Damage:
		return damage(r.random, m.dir)
	case KillDamage:
		if err := m.Kill(); err != nil {
			return "", err
		}
		what, err := damage(r.random, m.dir)
		return what, errors.Join(err, f.restart(m, false))
	case Slow:
		if len(m.Running()) == 0 { // the signal would end a process that has only just begun
			return "", nil
		}
		return fmt.Sprintf("takes %v for each record, for %v", slowCall, slowFor), m.Signal(syscall.SIGUSR1)
	case KillStatic:
		return "starts again at once", errors.Join(m.Kill(), f.restart(m, false))
	case Restart:
		return "starts again at once", errors.Join(r.withLeaders(m.Quit), f.restart(m, false))
	case Remove:
		if len(f.free()) < processes {
			return "", nil
		}
		f.remove(m)
		return "is gone", r.withLeaders(m.Quit)
	case Replace:
		heir, err := f.add("")
		if err != nil {
			return "", err
		}
		_, late := heir.Await(4*r.Session, Named("ready")) // other faults may hold it up
		f.remove(m)
		return fmt.Sprintf("is replaced by %s, which was ready: %v", heir.name, late == nil), r.withLeaders(m.Quit)
	case KillDrain:
		wait := r.between(0, time.Second)
		m.expect()
		if err := m.Signal(syscall.SIGTERM); err != nil {
			return "", err
		}
		f.after(m, wait, func() error { return errors.Join(m.Kill(), f.restart(m, false)) })
		return fmt.Sprintf("is killed in %v", wait.Round(time.Millisecond)), nil
	case Zombie, Pause:
		wait := r.between(r.Session/4, r.Session*3/4)
		if k == Zombie {
			wait = r.between(r.Session+time.Second, r.Session+5*time.Second)
		}
		if err := m.Signal(syscall.SIGSTOP); err != nil {
			return "", err
		}
		f.after(m, wait, func() error { return m.Signal(syscall.SIGCONT) })
		return fmt.Sprintf("for %v", wait.Round(time.Millisecond)), nil
	}
	return "", fmt.Errorf("fault %q cannot be done to an instance", k)
}
