package topology

import (
	"fmt"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/serde"
)

// Sequence finds records of one key that follow each other as the pattern says. f makes a result of
// each match. See Pattern for the rules. The result has the time and headers of the record that
// completed the match. If the pattern ends with a ThenNot, the result has the time at which Within
// ended, and no headers.
//
// The store is called name, and so is the repartition topic that a stream with changed keys goes
// through. For each key with partial matches the store has two rows. One of them holds all partial
// matches and their records, and is written again, to the changelog too, whenever a partial match
// changes. So keep values or MaxPartial small. The steps, their names and Within are part of the
// state's format. To change them, give a new store.Version, which forgets the partial matches. So
// does a deploy that removes the Sequence.
//
// Records with a null key or value and late records are dropped and counted. If f or a function of
// the pattern fails, the error policy decides. If the application continues, the record is left out
// and the partial matches stay as they were. If f fails for a match that ended without a record, by
// time, only its result is left out.
//
// With NewUnordered and downstream of a repartition topic, matches and timeouts can be false or
// missing in a backlog. A pattern has one outcome: to get both the paid and the unpaid orders, call
// Sequence twice with different names, once with Then and once with ThenNot. A timeout is sent
// later than its event time, so join it with a table by JoinAsOf.
func (s Stream[K, V]) Sequence[R any](
	name string, p Pattern[V], f func(K, Match[V]) R, opts ...StateOption,
) Stream[K, R] {
	if s.s == nil {
		return Stream[K, R]{}
	}
	o := gather(s.s.at.b, opts)
	in, out, ref := addStateful[K, V, R](s.s, opSequence, name, "keyvalue", o)
	out.node.needs(f != nil)
	pattern, ok := p.compile(out.node)
	for _, rule := range o.onDrop {
		if slices.Contains(rule.Reasons, "overflow") {
			out.node.fault("OnDrop does not apply to overflow, which is a partial match given up and no record",
				"leave the reason out; kolk.Hooks and the counters tell of it")
		}
	}

	var (
		key   serde.Serde[K]
		value serde.Serde[V]
	)
	ref.complete = func() {
		var hasKey, hasValue bool
		key, hasKey = in.key.require(out.node, "key")
		if value, hasValue = in.value.require(out.node, "value"); !hasKey || !hasValue || !ok {
			return
		}
		fresh := operator.SequenceStore(name, key, value, pattern, o.store...)
		fresh.Own, fresh.Layout = true, operator.SequenceLayout(key)
		ref.set(out.node, fresh, o)
	}
	out.run.Waits = 1 // a match that ends with a ThenNot is sent when its time is over
	if ok && pattern.Not.Is != nil {
		out.run.TimesOutAfter = pattern.Within
	}
	in.at.attach(out.node, func(w *wiring) engine.Receive[K, V] {
		r, err := operator.Sequence(w.task, out.run, name, pattern, bind(w, key, ref, true), bind(w, value, ref, false),
			func(k K, m operator.Match[V]) R { return f(k, Match[V]{m}) }, out.receive(w))
		w.fail(err)
		return r
	})
	after := sendingOwn(withNewValues(in, out))
	after.fromKey = nil // a match may be sent while a record of another key is processed
	return Stream[K, R]{after}
}

// Pattern describes what Sequence looks for in the records of one key. A pattern starts with First.
// Each method returns a longer copy. Times, Optional and Where change the step before them. Within
// is required, because it bounds the state.
//
//	topology.First("test", CardEvent.Small).Times(2).
//		Then("large", CardEvent.Large).
//		ThenNot("confirmed", CardEvent.Confirmed).
//		Within(10 * time.Minute)
//
//	minute        0     1     2     3     4     5    ...   10    11
//	records       test  other test  large                        any record, of any key
//	              │           │     │                     │     │
//	partial match 1─────────2─────3 waits ··············· ┤     └ stream time has passed
//	                                no confirmation       │       minute 10: match
//	                                until here            └ minute 0 + Within
//
// # Order
//
// The records of a topic with TimedBy come in the order of their event times, if they reach Kafka
// within the delay. Otherwise, and with NewUnordered, the records of a partition come in Kafka's
// order, and event time matters only for Within.
//
// # Partial matches
//
// Each record that fits the first step starts a partial match. Before that, the record is offered
// to all partial matches of its key, the oldest first. A partial match takes the first record that
// fits its next step. It never splits in two. So the pattern "a, then b" finds only (a, b1) in the
// records a, b1, b2.
//
//   - Then: other records may come in between.
//   - Next: the very next record of the key must fit. Any other record ends the partial match.
//   - Times(n): the step takes n or more records. Other records may come in between, but not after
//     Next. Once the step has n records, each new record is first compared with the next step. If
//     it does not fit there, but fits this step, this step takes it. A last step is complete with
//     its nth record. Without Times a step takes exactly one record.
//   - Optional: the step may be left out. A record is compared with the next steps in their order,
//     up to the first one that is not optional.
//   - Where: the record must also fit together with the records that the partial match has taken so
//     far.
//   - ThenNot: once the step before it is complete, a record that fits the ThenNot ends the partial
//     match, unless another step takes the record. If there is an Optional step in between, the
//     partial match can still go on, but only with that step. After a ThenNot, Where limits the
//     records that count.
//
// # Time
//
// Within(d) limits the time from the first record of a match to its end. All records of the match
// have event times of at most the first record's time plus d. The same holds for records that a
// ThenNot at the end forbids.
//
// Stream time decides whether the time of a partial match is over. It is the largest event time of
// all records, of any key, that have reached the Sequence in its partition. Stream time is
// committed, so it survives restarts and moves.
//
// When a record moves stream time, all partial matches whose time is over end first, before the
// record itself is looked at. Those that only wait for a ThenNot at the end become matches. They
// are sent in the order in which their time ended, then by encoded key, then by their start. So the
// same input always gives the same results in the same order.
//
//	A, ThenNot B within 10         A@0 B@10: nothing, because 10 is still within
//	                               A@0 B@11: a match with the time 10, sent when B@11 comes
//	                               A@0 X@5 B@3: nothing: B is out of order, but still counts
//
// While no record of any key arrives, stream time stands still and nothing is decided, until it
// follows other partitions or, with kolk.Config.CloseIdle, the wall clock: see "Time" in the
// package comment.
//
// A record is late if it is older than stream time by more than d. Every match that it could be
// part of has ended. It is dropped and counted as "late"; OnDrop applies. Other records that are
// out of order are processed normally.
//
// Downstream of a repartition topic, or an operator that holds records back, stream time follows a
// watermark, and records may be far ahead of it. A partial match then ignores a record that is more
// than d away from it, and waits for stream time. It ends sooner only if its key has MaxPartial of
// them, and such a record begins another. If the pattern ends with ThenNot, the oldest is then
// given up and counted as processor.Overflow, because a slower partition may yet forbid its match.
// A repartition topic has this effect only with NewUnordered.
//
// # After a match
//
// Matches of one key share no records. When a match is complete, all partial matches of the key
// that started before its last record, or with it, are given up. A record that completes a match
// does not start a new one. If a record completes several partial matches, the oldest one becomes
// the match. With Overlap nothing is given up, and every partial match goes on to its own end.
//
//	A, then B                      A1 A2 B1 B2: (A1, B1)
//	the same with Overlap          A1 A2 B1 B2: (A1, B1) (A2, B1)
//
// # Bounds
//
// A key has at most MaxPartial partial matches at a time, 100 by default. When there would be one
// more, the oldest is given up and counted as processor.Overflow. So each record costs at most
// MaxPartial times the number of steps. No partial match stays longer than Within of stream time.
type Pattern[V any] struct {
	steps      []step[V]
	within     time.Duration
	overlap    bool
	maxPartial int
	limited    bool     // MaxPartial was called
	faults     []string // alternately a problem and its remedy, for methods called in the wrong place
}

type step[V any] struct {
	operator.Test[V]
	not, strict, optional, repeats bool
	times                          int
}

// First starts a pattern. The first record of a match is one for which is returns true.
func First[V any](name string, is func(V) bool) Pattern[V] {
	return Pattern[V]{}.with(step[V]{Test: operator.Test[V]{Name: name, Is: is}})
}

// Then adds a step for a later record for which is returns true. Other records may come in between.
func (p Pattern[V]) Then(name string, is func(V) bool) Pattern[V] {
	return p.with(step[V]{Test: operator.Test[V]{Name: name, Is: is}})
}

// Next adds a step for the very next record of the key, for which is must return true. Any other
// record ends the partial match.
func (p Pattern[V]) Next(name string, is func(V) bool) Pattern[V] {
	return p.with(step[V]{Test: operator.Test[V]{Name: name, Is: is}, strict: true})
}

// ThenNot forbids records for which is returns true between the step before it and the step after
// it. At the end of a pattern it forbids them until the time of Within is over. The match is then
// sent when stream time passes that time, which is also its event time.
func (p Pattern[V]) ThenNot(name string, is func(V) bool) Pattern[V] {
	return p.with(step[V]{Test: operator.Test[V]{Name: name, Is: is}, not: true})
}

// Times makes the step before it take n records or more. After Next no other records may come in
// between.
func (p Pattern[V]) Times(n int) Pattern[V] {
	return p.change(fmt.Sprintf("Times(%d)", n), func(s *step[V]) { s.times, s.repeats = n, true })
}

// Optional lets the step before it be left out. The first and the last step cannot be optional.
func (p Pattern[V]) Optional() Pattern[V] {
	return p.change("Optional", func(s *step[V]) { s.optional = true })
}

// Where adds a condition to the step before it: fits must return true for the records taken so far
// and the new one. For the first record of a match soFar is empty. soFar is valid only during the
// call.
func (p Pattern[V]) Where(fits func(soFar Match[V], v V) bool) Pattern[V] {
	if fits == nil {
		return p.wrong("a Where has no function", "give one, or leave Where out")
	}
	return p.change("Where", func(s *step[V]) {
		s.Where = append(slices.Clone(s.Where), func(m operator.Match[V], v V) bool { return fits(Match[V]{m}, v) })
	})
}

// Within sets how long after its first record a match may end, in event time. d is in whole
// milliseconds, and at least one.
func (p Pattern[V]) Within(d time.Duration) Pattern[V] {
	p.within = d
	return p
}

// Overlap lets matches of one key share records. Without Overlap, a match ends all partial matches
// that started before its end.
func (p Pattern[V]) Overlap() Pattern[V] {
	p.overlap = true
	return p
}

// MaxPartial limits the partial matches of one key to n at a time. The default is 100, the minimum
// 1. When there would be one more, the oldest is given up and counted as "overflow". OnDrop does
// not apply to it, because no record is dropped.
func (p Pattern[V]) MaxPartial(n int) Pattern[V] {
	p.maxPartial, p.limited = n, true
	return p
}

func (p Pattern[V]) with(s step[V]) Pattern[V] {
	p.steps = append(slices.Clone(p.steps), s)
	return p
}

func (p Pattern[V]) change(method string, f func(*step[V])) Pattern[V] {
	if len(p.steps) == 0 {
		return p.wrong(method+" comes before any step", "begin the pattern with topology.First")
	}
	p.steps = slices.Clone(p.steps)
	f(&p.steps[len(p.steps)-1])
	return p
}

func (p Pattern[V]) wrong(problem, remedy string) Pattern[V] {
	p.faults = append(slices.Clone(p.faults), problem, remedy)
	return p
}

const defaultMaxPartial = 100

// compile converts the pattern for the operator. It reports mistakes in the pattern as faults of n.
func (p Pattern[V]) compile(n *node) (out *operator.Pattern[V], ok bool) {
	ok = true
	fault := func(problem, remedy string) {
		ok = false
		n.fault(problem, remedy)
	}
	for i := 0; i < len(p.faults); i += 2 {
		fault(p.faults[i], p.faults[i+1])
	}
	out = &operator.Pattern[V]{Within: p.within.Milliseconds(), Overlap: p.overlap, MaxPartial: defaultMaxPartial}
	switch {
	case p.within == 0:
		fault("the pattern has no Within", "say how long after its first record a match may end; it bounds the state")
	case p.within < time.Millisecond:
		fault(fmt.Sprintf("the pattern is to end within %v", p.within), "give Within at least one millisecond")
	}
	if p.limited {
		if out.MaxPartial = p.maxPartial; p.maxPartial < 1 {
			fault(fmt.Sprintf("MaxPartial(%d) leaves no room for a partial match", p.maxPartial),
				"give at least 1, or leave MaxPartial out for 100")
		}
	}
	if len(p.steps) == 0 {
		if len(p.faults) == 0 {
			fault("the pattern has no steps", "begin it with topology.First")
		}
		return out, false
	}
	for i, s := range p.steps {
		p.checkStep(i, fault)
		if !s.not {
			step := operator.Step[V]{
				Test: s.Test, Strict: s.strict, Optional: s.optional, Repeats: s.repeats, Times: max(1, s.times),
			}
			step.Not, out.Not = out.Not, operator.Test[V]{}
			if s.strict && i > 0 && p.steps[i-1].not {
				fault(fmt.Sprintf("the ThenNot %q before the Next %q says nothing, as no record may lie between",
					p.steps[i-1].Name, s.Name), "leave it out, or use Then")
			}
			out.Steps = append(out.Steps, step)
			continue
		}
		switch {
		case i == 0:
			fault(fmt.Sprintf("the pattern begins with the ThenNot %q", s.Name), "begin it with topology.First")
		case p.steps[i-1].not:
			fault(fmt.Sprintf("the ThenNot %q follows another without a step between", s.Name),
				"make one of them, with a function for both")
		}
		if s.repeats {
			fault(fmt.Sprintf("the ThenNot %q has Times", s.Name),
				"leave Times out: one record that fits is enough to end the partial match")
		}
		if s.optional {
			fault(fmt.Sprintf("the ThenNot %q is optional", s.Name), "leave it out")
		}
		out.Not = s.Test
	}
	if first := p.steps[0]; first.optional && !first.not {
		fault(fmt.Sprintf("the first step %q is optional", first.Name),
			"begin with a step that is always there: time counts from its record")
	}
	if last := len(out.Steps) - 1; last > 0 && out.Steps[last].Optional {
		fault(fmt.Sprintf("the last step %q is optional", out.Steps[last].Name),
			"leave it out: the match would be complete without it")
	}
	return out, ok
}

// checkStep reports mistakes in the name, the function or the number of records of a step.
func (p Pattern[V]) checkStep(i int, fault func(problem, remedy string)) {
	s := p.steps[i]
	if problem := badName(s.Name); problem != "" {
		fault("a step of the pattern: "+problem, nameRemedy)
	}
	for _, other := range p.steps[:i] {
		if other.Name == s.Name {
			fault(fmt.Sprintf("two steps are named %q", s.Name), "give each step a name of its own")
		}
	}
	if s.Is == nil {
		fault(fmt.Sprintf("step %q has no function", s.Name), "give one that says which records fit")
	}
	if s.repeats && s.times < 1 {
		fault(fmt.Sprintf("step %q is wanted %d times", s.Name, s.times),
			"give Times at least 1; for a step that may be missing use Optional")
	}
}

// Match holds the records of a match. In a Where it holds the records that a partial match has
// taken so far.
type Match[V any] struct{ m operator.Match[V] }

// At returns the record that the named step took, or the zero V if there is none. If the step took
// several records, At returns the last one.
func (m Match[V]) At(name string) V { return m.m.At(name) }

// Has reports whether the named step took a record. It is useful for optional steps.
func (m Match[V]) Has(name string) bool { return m.m.Has(name) }

// Times returns the event times of the first and the last record, in order of arrival. The last
// record may have an earlier event time than the first. Both times are zero if there are no
// records.
func (m Match[V]) Times() (first, last time.Time) { return m.m.Times() }
