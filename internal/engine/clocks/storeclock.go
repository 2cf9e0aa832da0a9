package clocks

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"iter"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/inflight"
)

// StoreClock is the stream time of a store's operator, and when it next has something to send.
// Delay is how long after its end a window closes.
type StoreClock struct {
	Now, Due, Delay int64
	HasCalls        bool `json:",omitzero"` // results of records that the task has taken are not sent yet

	// Oldest is the event time from which on results may be missing; Never if none waits.
	Oldest int64   `json:",omitzero"`
	Holder *Holder `json:",omitzero"`
	// SendsWindows is set if each window is sent once, when it closes.
	SendsWindows bool `json:",omitzero"`

	// The rest is only for a comparison of two versions.

	// Outputs are the topics that get what it holds back: see graph.Graph.OutputsBehind.
	Outputs []string `json:",omitzero"`
	// Digest is the sum of the hashes of Item.Waiting.
	Digest uint64 `json:",string,omitzero"`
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
	if c.HasCalls {
		return true
	}
	return c.Due != Never && max(c.Due, c.Now+1)-c.Delay <= other.Now-other.Delay
}

// StoreClocks returns the clocks by the names of their stores. That of a processor, with its
// periodic timers, is named as in a Goal. compared is nil unless two versions are compared, which
// reads all timers by key and all records that wait for rows.
func (view View) StoreClocks(compared *graph.Graph) (all map[string]StoreClock) {
	all = make(map[string]StoreClock)
	for slot, d := range view.sub.Stores {
		all[d.Name] = view.clockOfStore(slot, d.Name, compared)
	}
	for _, x := range view.agenda.of(PeriodicTimers) { // also without a timer: it may have fired and stopped
		all[x.Time.link.name] = StoreClock{Now: x.Time.Now(), Due: x.Due(), Oldest: cmp.Or(x.Hold(), -1),
			Outputs: compared.OutputsBehind(x.Node)}
	}
	return all
}

func (view View) clockOfStore(slot int, name string, compared *graph.Graph) StoreClock {
	time := view.agenda.writers[slot]
	ofTask := cmp.Or(view.agenda.processors[view.agenda.writerOf(name)], view.agenda.storeClocks[slot])
	if time == nil && ofTask != nil {
		time = &ofTask.Clock
	}
	c := StoreClock{Now: view.agenda.streamTime, Due: Never, Delay: view.agenda.restored[slot].delay, Oldest: Never}
	if time != nil {
		c.Now = time.Now()
	}
	var holders []*graph.Node
	for _, x := range view.agenda.items {
		isOwn := x.store == name
		if !isOwn && x.kind == HeldResults {
			isOwn = slices.Contains(view.limits.gateOf(x.Time).stores, name)
		}
		if isOwn && x.Waiting != nil && compared != nil {
			c.Digest, holders = digestOf(x.Waiting), append(holders, x.Node)
		}
		if x.Time == nil {
			continue
		}
		sendsOwnDeletes := x.kind == Expiry && x.store == name && !view.agenda.isSilent(x)
		if x.kind == Expiry && !sendsOwnDeletes {
			continue
		}
		sharesClock := x.Time == time
		awaitsFirstRecord := sharesClock && x.kind == HeldResults && time.Received() < 0
		if sharesClock && !awaitsFirstRecord {
			c.Due = min(c.Due, x.Due())
		}
		concernsStore := isOwn || sharesClock
		if x.Hold == nil || !concernsStore {
			continue
		}
		c.Oldest, holders = min(c.Oldest, x.Hold()), append(holders, x.holder)
		c.SendsWindows = c.SendsWindows || x.ClosesWindows || x.holder.Sends == graph.Finals
		h := Holder{Now: x.Time.Now(), Due: x.Due(), Waits: cmp.Or(x.Waits, x.Node.Waits), SideWaits: x.SideWaits,
			ClosesWindows: x.ClosesWindows, CanFlush: x.CanFlush, HasLimit: view.limits.gateOf(x.Time).HasLimit}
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
	c.HasCalls = slices.ContainsFunc(view.calls.All(), func(call *inflight.Call) bool {
		return call.Node().WrittenStore == name && !call.IsEmpty()
	})
	if c.HasCalls {
		c.Due, c.Oldest = c.Now, -1
	}
	c.Oldest = cmp.Or(c.Oldest, -1) // 0 is for 0.3.0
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
