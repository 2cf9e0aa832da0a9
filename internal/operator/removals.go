package operator

import (
	"encoding/json/v2"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/codec/jsonplan"
	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/repair"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/internal/state"
)

// negativeCountNotice returns the function that reports a count of rows below zero. It does so at
// most once a minute, which keeps the notice while such counts continue.
func negativeCountNotice(t *engine.Context, n *graph.Node) func() {
	var last time.Time
	return func() {
		if time.Since(last) < time.Minute {
			return
		}
		last = time.Now()
		env := t.Env()
		remedy := repair.For(env.Plan.Graph(), repair.Situation{IsAtLeastOnce: env.KeepsAborted}, n.WrittenStore)
		usertopic.Notice(env.Context, notice.Notice{Kind: notice.NegativeCount, Store: n.WrittenStore,
			Subject: "counts of store " + n.WrittenStore, Remedy: remedy,
			Problem: "a count is below zero: it has subtracted rows that it never added, " +
				"as after a deploy that adds it to a table with rows, or a crash under at-least-once"})
	}
}

// deleteIfOnlyRow deletes an aggregate that equals that of one row alone, and reports whether it
// has. That the serde refuses the result of Remove does not prove an empty group: the row may be a
// NaN that was never added.
func deleteIfOnlyRow[K comparable, V, A any](
	rows state.Table[K, A], fold TableFold[K, V, A], key K, row V, at int64,
) bool {
	var none, alone A
	err := recoverIf(true, func() error {
		if fold.First != nil {
			alone = fold.First(row)
		} else {
			alone = fold.Add(key, row, none)
		}
		return nil
	})
	present, _, _ := rows.Lookup(key)
	if err != nil || !isSameAggregate(present, alone) {
		return false
	}
	rows.Modify(key, func(A, int64, bool) (A, int64, bool) { return none, at, false })
	return true
}

// isSameAggregate reports whether two values have the same JSON, except for the rounding errors
// that earlier rows leave in sums.
func isSameAggregate(a, b any) bool {
	var trees [2]any
	for i, v := range [...]any{a, b} {
		text, err := json.Marshal(v, jsonplan.Defaults)
		if err != nil || json.Unmarshal(text, &trees[i]) != nil {
			return false
		}
	}
	return isNear(trees[0], trees[1])
}

func isNear(a, b any) bool {
	const tolerance = 1e-6
	switch a := a.(type) {
	case float64:
		b, ok := b.(float64)
		return ok && math.Abs(a-b) <= tolerance*max(1, math.Abs(a))
	case []any:
		b, ok := b.([]any)
		return ok && slices.EqualFunc(a, b, isNear)
	case map[string]any:
		b, ok := b.(map[string]any)
		return ok && maps.EqualFunc(a, b, isNear)
	}
	return a == b
}
