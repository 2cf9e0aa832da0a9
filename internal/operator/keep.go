package operator

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/rows"
)

// keep makes a store keep its aggregates decoded until the commit. front is the typed store, which
// the function of n writes. copies is set if the operator uses an aggregate for more than its own
// entry. keep returns nil if the store needs no keeper, or can have none.
//
// The serde is skipped where its result is known: for the built-in serdes of numbers, Bool and
// UUID, and for JSON and JSONWith of plain types, also within Removed. A plain type consists of
// numbers, strings, times, structs, arrays, slices, maps and pointers. An aggregate with maps,
// slices or pointers is then still copied for each record:
//
//   - once in sliding windows or if every update is forwarded, and again if the old value is needed
//   - once if the error policy lets the task continue; up to three times in windows
//   - twice in sessions
//
// In a plain type, numbers, booleans and bytes need no work for each record. Strings, floats and
// times are checked one by one. A map, slice or pointer inside a map or slice makes a copy of the
// outer one necessary, and one that the function has put in is copied once. Marshalers, interfaces,
// byte arrays, recursive types, and JSON tag options other than omitempty and omitzero need the
// serde for the whole aggregate.
//
// With KeepDecoded, the serde makes the copy for each record if the type is not plain, and is
// recursive or has interfaces, unexported fields or `json:"-"`.
func keep(t *engine.Context, n *graph.Node, front any, copies bool) *rows.Keeper {
	slot := slices.IndexFunc(t.Stores().All(), func(l state.Live) bool { return state.Typed(l) == front })
	if slot < 0 {
		return nil
	}
	s, ok := t.Stores().All()[slot].(interface {
		Keeper(isTrusted bool) *rows.Keeper
	})
	d := t.Sub.Stores[slot]
	if !ok || s.Keeper(d.KeepsDecoded) == nil {
		return nil
	}
	k, isSent := s.Keeper(d.KeepsDecoded), sendsEach(t.Sub, n)
	k.IsSent, k.IsGuarded, k.IsTrusted = k.IsSent || isSent || copies, k.IsGuarded || t.Drops().Guarded(n), d.KeepsDecoded
	k.Slow = func(bytes int64) {
		why, remedy := whyCostly(k, isSent)
		noticeCostly(t, d.Name, bytes, why, remedy)
	}
	return k
}

const addKeepDecoded = "add the option store.KeepDecoded() if its contract holds"

func noticeCostly(t *engine.Context, store string, bytes int64, why, remedy string) {
	usertopic.Notice(t.Env().Context, notice.Notice{Kind: notice.CostlyAggregates, Store: store,
		Subject: "aggregates of store " + store,
		Problem: fmt.Sprintf("each record copies or checks %d KiB of them, because %s", bytes>>10, why),
		Remedy:  remedy + "keep a row for each element (docs/hot-keys.md#large-aggregates)"})
}

// whyCostly returns the cause of the work for each record, and the remedies that can end it.
func whyCostly(k *rows.Keeper, isSent bool) (why, remedy string) {
	var remedies []string
	if isSent {
		why, remedies = "every update is sent downstream", []string{"call OnCommit or Final directly on the aggregation"}
	}
	if k.IsGuarded {
		why = cmp.Or(why, "a function that fails must leave them as they were")
		remedies = append(remedies, "set Config.OnProcessError to Stop")
	}
	if !k.IsTrusted && (k.IsOff() || why == "") {
		remedies = append(remedies, addKeepDecoded)
	}
	switch {
	case k.IsOff():
		why = "they are decoded and encoded each time"
	case why != "":
	case k.IsSent:
		why = "sliding windows need a copy"
	case k.IsTrusted:
		why, remedies = "few records have the same key between two commits", []string{"raise Config.CommitEvery"}
	default:
		why = "their elements need a check or a copy, or few records have the same key between two commits"
	}
	if remedies == nil {
		return why, ""
	}
	return why, strings.Join(remedies, " and ") + ", or "
}

// sendsEach reports whether anything but OnCommit looks at the updates of an aggregation.
func sendsEach(sub *graph.Sub, n *graph.Node) bool {
	return slices.ContainsFunc(sub.Nodes, func(child *graph.Node) bool {
		switch {
		case !slices.Contains(child.Parents, n):
			return false
		case child.OnlyForwards:
			return sendsEach(sub, child)
		}
		return child.Holds != graph.UntilCommit && child.Sends != graph.Finals
	})
}

// settle encodes the aggregates that a task changes in place. OnCommit holds these very values, and
// must not send what a store still has.
func settle(t *engine.Context) {
	for _, l := range t.Stores().All() {
		if s, ok := l.(interface{ Settle() }); ok {
			s.Settle()
		}
	}
}
