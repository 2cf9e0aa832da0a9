//go:build scenarios

package lostorder

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/testing/tier"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

const allOperators = "JoinTable TTL timers timeout"

// accepted has the operators that may follow each cause in its own task, and with another key.
var accepted = map[string][2]string{
	"nothing":   {allOperators, allOperators},
	"Join":      {allOperators, allOperators},
	"TTL":       {allOperators, allOperators},
	"Sequence":  {allOperators, "JoinTable timeout"},
	"calls":     {allOperators},
	"timers":    {allOperators},
	"InOrder":   {"TTL timers timeout"},
	"WaitFor":   {"timeout"},
	"Final":     {"timeout"},
	"timeout":   {"timeout"},
	"own topic": {"timeout"},
}

// pair is a cause with an operator behind it.
type pair struct {
	cause, operator string
	isRekeyed       bool
}

func (p pair) String() string {
	return fmt.Sprint(p.cause, map[bool]string{false: ", ", true: ", new key, "}[p.isRekeyed], p.operator)
}

func (p pair) isAccepted() bool {
	names := accepted[p.cause][0]
	if p.isRekeyed {
		names = accepted[p.cause][1]
	}
	return slices.Contains(strings.Fields(names), p.operator)
}

func (p pair) behind(next operator) operator {
	if p.isRekeyed {
		return rekeyed(next)
	}
	return next
}

// remedy returns the operator as the refusal says to write it, and some words of that refusal. The
// words are empty for the pairs that have other remedies: see rewritten_test.go.
func (p pair) remedy(next operator) (operator, string) {
	switch {
	case p.cause == "own topic", p.cause == "calls" && p.operator == "JoinTable":
		return nil, ""
	case p.operator == "JoinTable":
		return joinAsOf, `b.VersionedTable("rows-history", topic, bound, history), and join with JoinAsOf`
	case p.cause == "InOrder":
		return sorted(next), "that second InOrder keeps the last records until later ones come, unless you set CloseIdle"
	}
	return sorted(next), `InOrder("name", time.Millisecond)`
}

func allPairs() (all []pair) {
	for _, cause := range slices.Sorted(maps.Keys(causes)) {
		for _, operator := range strings.Fields(allOperators) {
			all = append(all, pair{cause, operator, false}, pair{cause, operator, true})
		}
	}
	return all
}

// eachPair runs a test for the pairs that keep returns true for, or for a fifth of them.
func eachPair(t *testing.T, keep func(pair) bool, test func(*testing.T, pair)) {
	for i, p := range slices.DeleteFunc(allPairs(), func(p pair) bool { return !keep(p) }) {
		if i%tier.Pick(5, 1) == 0 {
			t.Run(p.String(), func(t *testing.T) { test(t, p) })
		}
	}
}

func hasRemedy(p pair) bool {
	remedy, _ := p.remedy(nil)
	return !p.isAccepted() && remedy != nil
}

// expectRefusal checks that only NewUnordered builds a program, and that Build gives one fault.
func expectRefusal(t *testing.T, declare job, words ...string) {
	t.Helper()
	build(t, topology.NewUnordered(), declare)
	_, err := declared(topology.New(), declare).Build()
	if faults, _ := err.(topology.Faults); len(faults) != 1 {
		t.Fatalf("Build returns %v, want one fault", err)
	}
	for _, w := range words {
		if !strings.Contains(err.Error(), w) {
			t.Errorf("%q lacks %q", err, w)
		}
	}
}

// expectExact runs a program live and in a backlog.
func expectExact(t *testing.T, declare job, log, want []record) {
	t.Helper()
	if len(want) == 0 {
		t.Fatal("the reference has no results")
	}
	top, three := build(t, topology.New(), declare), topologytest.Partitions(3)
	if n := wrong(run(t, top, log, three), want); n > 0 {
		t.Errorf("live, %d results differ from the %d of the reference", n, len(want))
	}
	for seed := range uint64(tier.Pick(1, 4)) {
		if n := wrong(run(t, top, log, three, topologytest.RandomSpeeds(seed), topologytest.DelayCalls()), want); n > 0 {
			t.Errorf("in backlog %d, %d results differ from the %d of the reference", seed, n, len(want))
		}
	}
}

// inTimeOrder returns the results of an operator that gets the results of a cause sorted by time. It
// runs the two apart, in one partition, and sorts between them.
func inTimeOrder(t *testing.T, first cause, next operator, log []record) []record {
	between := run(t, build(t, topology.NewStrict(0), func(b *builder) { first(b).To(out) }), log)
	for i := range between {
		between[i].topic, between[i].At = "between", between[i].at
	}
	merged := slices.Concat(log, between)
	slices.SortStableFunc(merged, byTime)
	second := program(func(b *builder) stream { return b.Stream(timed("between")) }, next)
	return run(t, build(t, topology.NewStrict(0), second), merged)
}

func TestBuildRefusesOnlyThePairsThatLoseTheOrder(t *testing.T) {
	for _, p := range allPairs() {
		t.Run(p.String(), func(t *testing.T) {
			next := operators(hour)[p.operator]
			declare := program(causes[p.cause], p.behind(next))
			if _, words := p.remedy(next); p.isAccepted() {
				build(t, topology.New(), declare)
			} else {
				expectRefusal(t, declare, words)
			}
		})
	}
}

func TestAcceptedPairIsExact(t *testing.T) {
	eachPair(t, pair.isAccepted, func(t *testing.T, p pair) {
		log, first, next := drawLog(1), causes[p.cause], p.behind(operators(10 * second)[p.operator])
		expectExact(t, program(first, next), log, inTimeOrder(t, first, next, log))
	})
}

// Calls and timers send after the task has taken later records. The clocks behind them must follow
// their results, whichever sorted topic the task reads.
func TestCallsAndTimersAreExactBehindASortedTopic(t *testing.T) {
	topics := map[string]func(stream) stream{"sorting topic": unchanged,
		"Repartition": func(s stream) stream { return s.SelectKey(byRef).Repartition("by-ref") }}
	senders := map[string]func(stream) stream{"calls": called,
		"timers": func(s stream) stream { return silences("silent", s, 10*second) }}
	quick := []string{"sorting topic, timers, JoinTable", "Repartition, calls, TTL"}
	for topic, read := range topics {
		for sender, send := range senders {
			for name, next := range operators(10 * second) {
				shape := topic + ", " + sender + ", " + name
				if tier.Pick(!slices.Contains(quick, shape), false) {
					continue
				}
				t.Run(shape, func(t *testing.T) {
					log, first := drawLog(1), func(b *builder) stream { return send(read(b.Stream(in))) }
					expectExact(t, program(first, next), log, inTimeOrder(t, first, next, log))
				})
			}
		}
	}
}

func TestRemedyIsExact(t *testing.T) {
	eachPair(t, hasRemedy, func(t *testing.T, p pair) {
		log, first, next := drawLog(1), causes[p.cause], operators(10 * second)[p.operator]
		remedy, _ := p.remedy(next)
		expectExact(t, program(first, p.behind(remedy)), log, inTimeOrder(t, first, p.behind(next), log))
	})
}

// Nothing is due before the end of the input, so each sum, timer and open match must pass the deploy.
// For joins, see TestJoinBeforeTheHoldIsExactAndKeepsTheRows.
func TestRemedyKeepsTheState(t *testing.T) {
	totals := func(all []record) (counts, largest map[string]int64) {
		counts, largest = make(map[string]int64), make(map[string]int64)
		for _, r := range all {
			counts[r.key], largest[r.key] = counts[r.key]+1, max(largest[r.key], r.N)
		}
		return counts, largest
	}
	eachPair(t, func(p pair) bool { return hasRemedy(p) && p.operator != "JoinTable" }, func(t *testing.T, p pair) {
		asOrders := func(b *builder) stream { // a payment would end a match
			return causes[p.cause](b).MapValues(func(e event) event { e.Kind = "order"; return e })
		}
		log, next := drawLog(2), operators(hour)[p.operator]
		for i := len(log) / 2; i < len(log); i++ { // the other keys then have only their state
			log[i].key, log[i].Ref = "k5", "k5"
		}
		remedy, _ := p.remedy(next)
		old := build(t, topology.NewUnordered(), program(asOrders, p.behind(next)))
		got := upgraded(t, old, build(t, topology.New(), program(asOrders, p.behind(remedy))), log, 1)
		counts, sums := totals(got)
		wantCounts, wantSums := totals(run(t, old, log))
		if len(wantCounts) == 0 || p.operator == "TTL" && !maps.Equal(sums, wantSums) {
			t.Errorf("got the sums %v, want %v", sums, wantSums)
		}
		for key, n := range wantCounts {
			if counts[key] < n { // it may have more, since a pattern drops records that are out of order
				t.Errorf("%s has %d results, want %d", key, counts[key], n)
			}
		}
	})
}

func TestJoinBeforeTheHoldIsExactAndKeepsTheRows(t *testing.T) {
	for name, hold := range holds {
		t.Run(name, func(t *testing.T) {
			first := func(b *builder) stream { return hold(b, b.Stream(in)) }
			refused := program(first, joinTable)
			remedy := program(func(b *builder) stream { return joinTable(b, b.Stream(in)) }, hold)
			expectRefusal(t, refused, "join before that operator", "NewUnordered()")
			log := drawLog(1)
			expectExact(t, remedy, log, inTimeOrder(t, first, joinTable, log))

			// All rows come before the deploy, and the records a minute after it.
			before := log[:80]
			after := slices.DeleteFunc(slices.Clone(log[80:]), func(r record) bool {
				return r.topic != "in" || r.at.Sub(log[79].at) < minute
			})
			old, top := build(t, topology.NewUnordered(), refused), build(t, topology.New(), remedy)
			d := topologytest.New(t, old, topologytest.Partitions(3))
			send(d, old, before)
			d.End() // drains the operator
			if err := d.Upgrade(top); err != nil {
				t.Fatal(err)
			}
			send(d, top, after)
			isEarlier := func(r record) bool { return r.at.Before(after[0].at) }
			want := slices.DeleteFunc(inTimeOrder(t, first, joinTable, slices.Concat(before, after)), isEarlier)
			if n := wrong(slices.DeleteFunc(results(t, d), isEarlier), want); n > 0 || len(want) == 0 {
				t.Errorf("after the deploy, %d results differ from the %d of the reference", n, len(want))
			}
		})
	}
}

// upgraded returns the results of a log with a deploy after three quarters of it.
func upgraded(t *testing.T, old, top *topology.Topology, log []record, partitions int) []record {
	t.Helper()
	d, deploy := topologytest.New(t, old, topologytest.Partitions(partitions)), len(log)*3/4
	send(d, old, log[:deploy])
	if err := d.Upgrade(top); err != nil {
		t.Fatal(err)
	}
	send(d, top, log[deploy:])
	return results(t, d)
}
