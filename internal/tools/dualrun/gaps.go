package dualrun

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance/pause"
)

// Equal offsets do not mean equal results: operators hold some back, and clocks depend on timing.
// So the acknowledgements of a cut say what each store holds.

// errApart means that the versions have not sent the same results at this moment.
var errApart = errors.New("at this moment a cut-over would lose or repeat results")

// gap is a store whose results one version may have sent, and the other not.
type gap struct {
	store  string // or "/" and the name of a processor
	oldest int64  // results before this event time are not concerned
	why    string // names the version that holds them
	cure   cure
	remedy string // if the cure fails
}

// cure says what closes a gap.
type cure int

const (
	noCure     cure = iota // only later records, if anything
	laterClock             // see gaps.goals
	flush                  // both versions send the updates that they hold
)

// gaps are all gaps of a cut.
type gaps struct {
	all   []gap
	goals pause.Offsets // by store: the clocks of the other version, where one owes results
}

// storeClocks are those of a store's partitions in one version.
type storeClocks map[int32]clocks.StoreClock

// holdings is what the acknowledgements say of both versions. The giver comes first.
type holdings struct {
	stores  map[string]*[2]storeClocks
	outputs [2][]string
}

func holdingsOf(acks [2][]pause.Ack) holdings {
	h := holdings{stores: make(map[string]*[2]storeClocks)}
	for i := range acks {
		for _, ack := range acks[i] {
			h.outputs[i] = append(h.outputs[i], ack.Outputs...)
			for store, clock := range ack.Clocks {
				if h.stores[store] == nil {
					h.stores[store] = &[2]storeClocks{{}, {}}
				}
				h.stores[store][i][ack.Partition] = clock
			}
		}
	}
	return h
}

// findGaps takes the giver first.
func findGaps(names [2]string, acks [2][]pause.Ack) gaps {
	h, g := holdingsOf(acks), gaps{goals: make(pause.Offsets)}
	for _, store := range slices.Sorted(maps.Keys(h.stores)) {
		both := h.stores[store]
		oldest := min(both[0].oldest(), both[1].oldest())
		place := "store " + store
		name, isProcessor := strings.CutPrefix(store, "/")
		if isProcessor {
			place = "processor " + name
		}
		for i, own := range both {
			isAlone, partners := h.isAlone(store, i), h.partners(store, i)
			for _, p := range slices.Sorted(maps.Keys(own)) {
				add := func(c cure, remedy, format string, args ...any) {
					g.all = append(g.all, gap{store, oldest, fmt.Sprintf("in %s, partition %d, %s %s", place, p,
						names[i], fmt.Sprintf(format, args...)), c, remedy})
				}
				s := side{store: store, partition: p, own: own[p], isGiver: i == 0}
				for _, s.others = range partners {
					if len(own) == len(s.others) {
						s.others = s.others.only(p)
					}
					s.look(g.goals, add)
				}
				if isAlone {
					s.lookAlone(h.mayBeRenamed(store), add)
				}
			}
		}
		a, isInBoth := both[0].sample(), len(both[0]) > 0 && len(both[1]) > 0
		differ := both[0].digest() != both[1].digest()
		if isInBoth && (differ || overdueDiffer(both)) {
			if differ && (a.Holder == nil || a.Holder.Waits >= 0) {
				oldest = -1 // the results of these may be older than their holds
			}
			c := noCure
			if a.Holder != nil && (a.Holder.HasLimit || len(g.goals[store]) > 0) { // results upstream may be held
				c = laterClock
			}
			g.all = append(g.all, gap{store, oldest, "in " + place + ", the versions do not have the same records or " +
				"timers waiting", c, "try again when those have ended"})
		}
	}
	return g
}

// isAlone reports whether a store of version i holds results for an output of both versions, and
// the other version has no such store.
func (h holdings) isAlone(store string, i int) bool {
	own, others := h.stores[store][i].sample(), h.stores[store][1-i]
	onlyOwnSendsWindows := own.SendsWindows && !others.sample().SendsWindows
	return (len(others) == 0 || onlyOwnSendsWindows) && overlap(own.Outputs, h.outputs[1-i])
}

// partners returns what a store of version i is compared with: first the store of the same name.
// One that is alone may have been renamed, so its partners are also those that are alone in the
// other version, and go by nothing but their clocks.
func (h holdings) partners(store string, i int) []storeClocks {
	all, own := []storeClocks{h.stores[store][1-i]}, h.stores[store][i].sample()
	if !h.isAlone(store, i) || holdsRecords(own) {
		return all
	}
	for _, name := range slices.Sorted(maps.Keys(h.stores)) {
		other := h.stores[name][1-i].sample()
		if h.isAlone(name, 1-i) && overlap(own.Outputs, other.Outputs) && !holdsRecords(other) &&
			own.SendsWindows == other.SendsWindows {
			all = append(all, h.stores[name][1-i])
		}
	}
	return all
}

// mayBeRenamed reports whether the heir has as many stores of final windows that are alone as the
// giver, for each output of both that a store of the giver leads to.
func (h holdings) mayBeRenamed(store string) bool {
	count := func(i int, output []string) (n int) {
		for name, both := range h.stores {
			c := both[i].sample()
			if h.isAlone(name, i) && c.SendsWindows && !holdsRecords(c) && overlap(output, c.Outputs) {
				n++
			}
		}
		return n
	}
	return !slices.ContainsFunc(h.stores[store][0].sample().Outputs, func(topic string) bool {
		output := []string{topic}
		return overlap(output, h.outputs[1]) && count(1, output) < count(0, output)
	})
}

func overlap(a, b []string) bool {
	return len(b) > 0 && slices.ContainsFunc(a, func(topic string) bool {
		return topic == graph.AnyTopic || slices.Contains(b, topic) || slices.Contains(b, graph.AnyTopic)
	})
}

func holdsRecords(c clocks.StoreClock) bool { return c.Holder != nil && !c.Holder.ClosesWindows }

// overdueDiffer reports whether two joins hold different records past their wait, on a side whose
// unmatched records both send.
func overdueDiffer(both *[2]storeClocks) bool {
	var sums [2][2]uint64 // by side and version
	var sends [2][2]bool
	for i, own := range both {
		for _, c := range own {
			for side := 0; c.Holder != nil && side < 2; side++ {
				sums[side][i] += c.Holder.Overdue[side]
				sends[side][i] = sends[side][i] || c.Holder.SideWaits[side] > 0
			}
		}
	}
	differ := func(side int) bool { return sends[side] == [2]bool{true, true} && sums[side][0] != sums[side][1] }
	return differ(0) || differ(1)
}

// first returns the first gap with one of some cures, or nil.
func (g gaps) first(cures ...cure) *gap {
	for _, c := range cures {
		if i := slices.IndexFunc(g.all, func(x gap) bool { return x.cure == c }); i >= 0 {
			return &g.all[i]
		}
	}
	return nil
}

// err wraps errApart if a gap forbids a cut-over.
func (g gaps) err() error {
	if x := g.first(noCure, laterClock, flush); x != nil {
		return fmt.Errorf("%w: %s; %s", errApart, x.why, x.remedy)
	}
	return nil
}

func (all storeClocks) oldest() int64 {
	at := int64(engine.Never)
	for _, c := range all {
		at = min(at, c.Oldest)
	}
	return at
}

func (all storeClocks) only(partition int32) storeClocks {
	if c, ok := all[partition]; ok {
		return storeClocks{partition: c}
	}
	return nil
}

// sample returns any partition, for what all have in common.
func (all storeClocks) sample() clocks.StoreClock {
	for _, c := range all {
		return c
	}
	return clocks.StoreClock{}
}

// digest does not depend on the number of partitions.
func (all storeClocks) digest() (sum uint64) {
	for _, c := range all {
		sum += c.Digest
	}
	return sum
}

// side is a partition of a store in one version.
type side struct {
	store     string
	partition int32
	own       clocks.StoreClock
	others    storeClocks // that may share keys with it: all, if the partition counts differ
	isGiver   bool
}

type report func(c cure, remedy, format string, args ...any)

// look reports what the partition has yet to send, although the other version may have sent it.
func (s side) look(goals pause.Offsets, add report) {
	own := s.own
	if own.HasCalls {
		add(noCure, "try again when they have ended", "waits for calls in the background")
		return
	}
	if h := own.Holder; h != nil && h.CanFlush {
		// When the rows of a table are sent depends on all timing before, so clocks prove nothing.
		if h.Due != engine.Never {
			add(flush, "try again", "holds updates back")
		}
		return
	}
	owes := func(own, other clocks.StoreClock) (does bool) {
		if does = own.Owes(other); does {
			c := noCure
			if max(own.Due, own.Now+1) <= other.Now {
				c = laterClock
				goals.Raise(s.store, s.partition, other.Now)
			}
			add(c, "try again after that time",
				"sends results at event time %s, and the other version has passed them", timeOf(own.Due))
		}
		return does
	}
	for _, q := range slices.Sorted(maps.Keys(s.others)) {
		other := s.others[q]
		h, o := own.Holder, other.Holder
		holds := h != nil && o != nil && h.Due != engine.Never
		wait, otherWait := waitsOf(h, o)
		switch {
		case holds && wait != otherWait && !h.ClosesWindows:
			add(noCure, "try again when neither holds any", "holds records for %v, and the other version for %v",
				time.Duration(wait)*time.Millisecond, time.Duration(otherWait)*time.Millisecond)
		case !owes(own, other) && holds:
			owes(clockOf(h, wait), clockOf(o, otherWait))
		}
	}
}

// lookAlone reports what a store holds that only this version has. The other one may have sent it
// at once. The heir's windows come on top of the giver's updates, which does no harm.
func (s side) lookAlone(mayBeRenamed bool, add report) {
	switch own := s.own; {
	case own.Digest != 0, holdsRecords(own) && !own.Holder.CanFlush && own.Holder.Due != engine.Never:
		add(noCure, "try again when it holds none, or give both versions that operator",
			"holds records or timers, and the other version has no such store")
	case s.isGiver && own.SendsWindows && own.Due != engine.Never && !mayBeRenamed:
		add(noCure, "let the other version send final results too, or write another topic",
			"has open windows, whose results the other version may never send")
	}
}

// waitsOf returns the waits to compare. Of two joins, they are those of a side whose unmatched
// records both send, and differ if any do.
func waitsOf(h, o *clocks.Holder) (own, other int64) {
	if h == nil || o == nil {
		return 0, 0
	}
	own, other = h.Waits, o.Waits
	for side, wait := range h.SideWaits {
		if wait > 0 && o.SideWaits[side] > 0 {
			if own, other = wait, o.SideWaits[side]; own != other {
				break
			}
		}
	}
	return own, other
}

func clockOf(h *clocks.Holder, wait int64) clocks.StoreClock {
	return clocks.StoreClock{Now: h.Now, Due: h.Due, Delay: wait}
}

func timeOf(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.RFC3339) }
