package engine

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"iter"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/state/span"
)

// Halt is what a pause of the application asks of a task. The zero Halt asks nothing.
type Halt struct {
	// Limits has, by input, the first offset that is not taken. The other inputs do not wait for one
	// that is at its limit. Nil means NoLimit for all.
	Limits []int64
	// Stopped says, by input, that no record is taken. Later records of other inputs wait behind its
	// next one, so the order is the same as without a pause. It may be nil.
	Stopped []bool
	// CutsLog is set if a user has chosen the Limits, so earlier records may lie behind them.
	CutsLog bool
	// Levels lets the stopped sources of an Ordered topology go on to the latest place that any of
	// them has taken. The sorted topics can then drain without passing the frontier.
	Levels bool
	// Rests stops wall timers and nudges. Their time does not count afterwards.
	Rests bool
	// Flushes makes operators send the updates of tables that they hold back.
	Flushes bool
	// IsFrozen makes the task do nothing, and have nothing to commit. Commit before setting it.
	IsFrozen bool
}

// NoLimit is the limit of an input that has none.
const NoLimit = input.NoLimit

// halt is the part of a Halt that is about more than the inputs.
type halt struct {
	Rests, Flushes, IsFrozen bool
	restSince                int64 // wall clock, ms
}

// SetHalt replaces the last Halt. Records past a limit are dropped from the queues, so mustFetch
// says that an input has to be fetched again from its Position.
func (t *Task) SetHalt(h Halt) (mustFetch bool) {
	mustFetch, err := t.queues.SetHalt(input.Halt{Limits: h.Limits, Stopped: h.Stopped, CutsLog: h.CutsLog,
		Levels: h.Levels, Rests: h.Rests, IsFrozen: h.IsFrozen})
	t.failOn(err)
	if now := t.env.Wall(); !t.halt.Rests {
		t.halt.restSince = now
	} else if !h.Rests {
		t.postpone(max(0, now-t.halt.restSince))
		t.awaitBacklog()
	}
	t.halt.Rests, t.halt.Flushes, t.halt.IsFrozen = h.Rests, h.Flushes, h.IsFrozen
	return mustFetch
}

// postpone makes all that goes by the wall clock due later, by some ms.
func (t *Task) postpone(by int64) {
	for _, tm := range t.timers {
		if tm.kind.IsOnWall() {
			tm.due = span.Add(tm.due, by)
		}
	}
	t.queues.Postpone(by)
	for _, g := range t.limits.gates {
		g.movedAt += by
	}
}

// peek looks for the cut of one input, and reports whether there was one to look at.
func (t *Task) peek() bool {
	i := t.queues.NextToPeek()
	if i < 0 {
		return false
	}
	for r := t.queues.Unpeeked(i); r != nil; r = t.queues.Unpeeked(i) {
		t.peekAt(i, r)
	}
	t.queues.EndPeek(i)
	return true
}

// IsFlushed reports whether the item must send all that it holds.
func (w *Item) IsFlushed() bool { return w.CanFlush && w.task.halt.Flushes }

func (t *Task) nextToFlush() *Item {
	for _, x := range t.agenda.of(HeldResults) {
		if x.IsFlushed() && x.Hold() != Never {
			return x
		}
	}
	return nil
}

// flush does one step for Halt.Flushes, and reports whether there was one.
func (t *Task) flush() bool {
	x := t.nextToFlush()
	if x != nil {
		t.beginStep()
		t.setTimerRec(max(x.Time.Now(), 0))
		t.hasUncommitted = true
		x.run()
	}
	return x != nil
}

// StoreClock is the stream time of a store's operator, and when it next has something to send.
// Delay is how long after its end a window closes.
type StoreClock struct {
	Now, Due, Delay int64
	HasCalls        bool `json:",omitzero"` // results of records that the task has taken are not sent yet

	// Release 598abfd neither writes nor reads the rest.

	// Oldest is the event time from which on results may be missing; Never if none waits.
	Oldest int64   `json:",omitzero"`
	Holder *Holder `json:",omitzero"`
	// StandIn is set for a processor: a store for which release 598abfd reports the task's time.
	// Only the commands of 0.4.0 read it, and HasDigest. 0.6.0 can stop writing both.
	StandIn string `json:",omitzero"`
	// SendsWindows is set if each window is sent once, when it closes.
	SendsWindows bool `json:",omitzero"`

	// The rest is only for a comparison of two versions.

	// Outputs are the topics that get what it holds back: see graph.Graph.OutputsBehind.
	Outputs []string `json:",omitzero"`
	// Digest is the sum of the hashes of Item.Waiting.
	Digest    uint64 `json:",string,omitzero"`
	HasDigest bool   `json:",omitzero"` // also if nothing waits
}

// Holder is an operator that keeps what it has yet to send in a store, or the keyed timers there.
type Holder struct {
	Now, Due int64 // as in StoreClock
	// Waits is for how long it holds something back, in ms; -1 if only the user's code knows.
	Waits         int64
	ClosesWindows bool `json:",omitzero"` // see Item
	CanFlush      bool `json:",omitzero"`
	HasLimit      bool `json:",omitzero"` // so its clock depends on the speed of other tasks

	SideWaits [2]int64  `json:",omitzero"` // see Item
	Overdue   [2]uint64 `json:",omitzero"` // like StoreClock.Digest, for Item.Overdue
}

// Owes reports whether the operator has yet to send what another one has passed.
func (c StoreClock) Owes(other StoreClock) bool {
	return c.HasCalls || c.Due != Never && max(c.Due, c.Now+1)-c.Delay <= other.Now-other.Delay
}

// StoreClocks returns the clocks by the names of their stores. That of a processor, with its
// periodic timers, is named as for Pursue. compared is nil unless two versions are compared, which
// reads all timers by key and all records that wait for rows.
func (t *Task) StoreClocks(compared *graph.Graph) (clocks map[string]StoreClock, err error) {
	if t.failed != nil {
		return nil, t.failed
	}
	defer t.recoverError("process", &err)
	t.pin()
	clocks = make(map[string]StoreClock)
	standIn := ""
	for slot, d := range t.Sub.Stores {
		if clocks[d.Name] = t.clockOfStore(slot, d.Name, compared); t.writers[slot] == nil {
			standIn = d.Name
		}
	}
	for _, x := range t.agenda.of(PeriodicTimers) { // also without a timer: it may have fired and stopped
		clocks[x.Time.gate.name] = StoreClock{Now: x.Time.Now(), Due: x.Due(), Oldest: cmp.Or(x.Hold(), -1),
			StandIn: standIn, Outputs: compared.OutputsBehind(x.Node)}
	}
	return clocks, nil
}

func (t *Task) clockOfStore(slot int, name string, compared *graph.Graph) StoreClock {
	time := t.writers[slot]
	if c := cmp.Or(t.processors[t.writerOf(name)], t.storeClocks[slot]); time == nil && c != nil {
		time = &c.OperatorTime
	}
	c := StoreClock{Now: t.streamTime, Due: Never, Delay: t.restored[slot].delay, Oldest: Never}
	if time != nil {
		c.Now = time.Now()
	}
	var holders []*graph.Node
	for _, x := range t.agenda.items {
		isOwn := x.store == name || x.kind == HeldResults && slices.Contains(x.Time.gate.stores, name)
		if isOwn && x.Waiting != nil && compared != nil {
			c.Digest, c.HasDigest, holders = digestOf(x.Waiting), true, append(holders, x.Node)
		}
		if x.kind == CallResults && x.store == name && x.Due() != Never {
			c.HasCalls, c.Oldest = true, -1
		}
		if x.Time == nil || x.kind == Expiry && (x.store != name || t.isSilent(x)) {
			continue
		}
		if x.Time == time && (x.kind != HeldResults || time.Received() >= 0) {
			c.Due = min(c.Due, x.Due())
		}
		if x.Hold == nil || !isOwn && x.Time != time {
			continue
		}
		c.Oldest, holders = min(c.Oldest, x.Hold()), append(holders, x.holder)
		c.SendsWindows = c.SendsWindows || x.ClosesWindows || x.holder.Sends == graph.Finals
		h := Holder{Now: x.Time.Now(), Due: x.Due(), Waits: cmp.Or(x.Waits, x.Node.Waits), SideWaits: x.SideWaits,
			ClosesWindows: x.ClosesWindows, CanFlush: x.CanFlush, HasLimit: x.Time.gate.HasLimit}
		if x.kind == KeyedTimers {
			h.Waits = -1
		}
		if isOwn && x.Overdue != nil && compared != nil {
			h.Overdue = [2]uint64{digestOf(x.Overdue(0)), digestOf(x.Overdue(1))}
		}
		if isOwn && x.kind != Expiry && x.holder.Sends != graph.Finals {
			c.Holder = &h
		}
	}
	if c.HasCalls {
		c.Due = c.Now
	}
	c.Oldest = cmp.Or(c.Oldest, -1) // 0 is for release 598abfd
	c.Outputs = compared.OutputsBehind(holders...)
	return c
}

func digestOf(all iter.Seq[[]byte]) (sum uint64) {
	for b := range all {
		hash := sha256.Sum256(b)
		sum += binary.BigEndian.Uint64(hash[:])
	}
	return sum
}
