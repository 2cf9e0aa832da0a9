package operator

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/inflight"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
)

// A fit says how an answer relates to the left row as it is now.
type fit int

const (
	// fitsRow is an answer to the row's present value.
	fitsRow fit = iota
	// fitsForeignKey is an answer to another value with the same foreign key. Either the row has
	// changed and subscribed again, or a deploy has changed its bytes.
	fitsForeignKey
	// fitsNothing is a stale answer.
	fitsNothing
	// isIgnored is the end of a subscription that the row has left, or an answer that has failed.
	isIgnored
)

// answer is what the left side knows of a response, without the values.
type answer struct {
	fit
	origin
	hasOrigin bool
	isAgain   bool    // it answers a Resubscribe
	hash      hash128 // of the value that subscribed
	rowHash   hash128 // of the present value
	rowTime   int64   // of the present value; -1 if it is unknown
}

// isOlderThanRow reports whether the row's time is later than that of the subscription.
func (a *answer) isOlderThanRow() bool { return a.hasOrigin && a.rowTime > a.subscribedAt }

// resolver joins the answers of a task with its left rows.
type resolver[K comparable, V, V2, R any] struct {
	task        *engine.Context
	node        *graph.Node
	digest      Digest[K, V]
	tagOf       func(*engine.Rec, K, V) (uint64, bool)
	resubscribe func(*engine.Rec, K, Row[V]) (gone bool)
	next        engine.Receive[K, Change[R]]
	join        func(*engine.Rec, Row[V], Row[V2]) (R, bool)
	isNull      func(R) bool
	keepsLeft   bool
	continues   bool // the task continues after a panic of the user's code
	trustsTime  bool // see hasStableTimes

	overtaken *inflight.StaleAnswers
	busy      busyRows[V]
	early     earlyResults
}

// Resolve returns the function that handles answers. It joins each answer with the row of the left
// table, unless the answer is stale or the result would be a repeat. After a stale null, Resolve
// calls resubscribe to subscribe once more. resubscribe is nil in a left join, where every
// subscription is answered.
func Resolve[K comparable, V, V2, R any](
	t *engine.Context, n *graph.Node, joiner Joiner[V, V2, R], left Lookup[K, V], hash Digest[K, V],
	tagOf func(*engine.Rec, K, V) (uint64, bool), resubscribe func(*engine.Rec, K, Row[V]) (gone bool),
	next engine.Receive[K, Change[R]],
) SourceReceive[K, Response[V2]] {
	noKeys, nulls, stale := t.Drops().Of(n, string(processor.NullKey)), t.Drops().Of(n, string(processor.NullValue)),
		t.Drops().Of(n, string(processor.Stale))
	recordsIn := t.Drops().Node(n).OwnRecordsIn()
	copyOf, _ := copier(t, func() serde.Serde[V] { return hash.Value })
	x := &resolver[K, V, V2, R]{task: t, node: n, digest: hash, tagOf: tagOf, resubscribe: resubscribe, next: next,
		join: call2(t, n, joiner.New()), isNull: IsNull[R](), keepsLeft: joiner.KeepLeft, continues: t.Drops().Guarded(n),
		trustsTime: hasStableTimes(t.Sub, n), overtaken: t.Calls().StaleAnswers(n.Foreign.Responses),
		busy: busyRows[V]{copyOf: copyOf}}
	return func(r *engine.Rec, k K, response Response[V2], null bool) {
		*recordsIn++
		switch {
		case null:
			nulls.Drop(r)
			return
		case r.NullKey:
			noKeys.Drop(r)
			return
		}
		t.Current().SetNode(n)
		v, at, ok, _ := left(nil, k)
		row := Row[V]{v, ok}
		a := x.compare(r, k, row, at, response)
		switch {
		case a.fit == isIgnored:
		case a.fit == fitsNothing:
			stale.Drop(r)
			x.takeStale(r, k, row, &a, response.row.Exists)
		case x.isSuperseded(r, &a, response.row.Exists):
			x.takeSuperseded(r, k, v, &a, response.row)
		case a.isAgain && a.hasOrigin && a.fit == fitsRow && response.row.Exists:
			// The row has a partner, so it has had this result from its first subscription. A replayed
			// dead letter has no origin, and is sent.
			x.noteOwed(r, false)
		default:
			x.takeCurrent(r, k, row, &a, response.row)
		}
	}
}

// hasStableTimes reports whether a left row that is newer than its subscription must have sent
// another one. A restore from a source computes times anew, and a deploy may add a join.
func hasStableTimes(s *graph.Sub, resolver *graph.Node) bool {
	if resolver.Foreign.SkipsLeftUpdates {
		return false
	}
	return len(resolver.Lookups) == 1 && slices.ContainsFunc(s.Stores, func(d *state.Decl) bool {
		return d.Name == resolver.Lookups[0] && d.Source == ""
	})
}

// compare finds out how a response fits the left row, whose time is at.
func (x *resolver[K, V, V2, R]) compare(r *engine.Rec, k K, row Row[V], at int64, response Response[V2]) answer {
	a := answer{fit: fitsNothing, hash: response.hash, rowTime: at}
	if isEnd(response.hash) {
		if !row.Exists {
			return answer{fit: isIgnored}
		}
		tag, isKnown := x.tagOf(r, k, row.Value)
		if !isKnown || endHash(tag) != response.hash {
			return answer{fit: isIgnored}
		}
	}
	if row.Exists {
		err := recoverIf(x.continues, func() (err error) { a.rowHash, err = x.digest.sum(k, row.Value); return err })
		if err != nil {
			x.task.Drops().Fail("process", x.node, r, err)
			return answer{fit: isIgnored}
		}
	}
	a.origin, a.hasOrigin = takeOrigin(r, response.hash)
	a.isAgain = takeAgain(r, response.hash)
	switch {
	case row.Exists != response.hasHash:
		// The row was deleted or created after the subscription, so the answer is stale.
	case a.rowHash == response.hash:
		a.fit = fitsRow
	case a.hasOrigin && row.Exists:
		tag, isKnown := x.tagOf(r, k, row.Value)
		if isKnown && tag == a.tag {
			a.fit = fitsForeignKey
		}
	}
	return a
}

// isSuperseded reports whether the row has certainly subscribed again since the answer's
// subscription, so that a later answer brings its result.
func (x *resolver[K, V, V2, R]) isSuperseded(r *engine.Rec, a *answer, hasPartner bool) bool {
	if !hasPartner && !x.keepsLeft {
		return false // in an inner join, the later subscription may get no answer
	}
	if !x.trustsTime || !a.isOlderThanRow() {
		return false
	}
	// An answer fits a row that has returned to an earlier value, which may have had its result.
	return a.fit == fitsForeignKey || x.busy.hasSent(r.RawKey, a.subscribedAt)
}

// takeStale subscribes again if the answer was the last word of the row's foreign key.
func (x *resolver[K, V, V2, R]) takeStale(r *engine.Rec, k K, row Row[V], a *answer, hasPartner bool) {
	x.noteOwed(r, true)
	x.busy.forget(r.RawKey)
	erases := r.Erasure != nil && x.task.Stores().Edits().MayTell(r.Erasure, x.node)
	if erases && !row.Exists && x.resubscribe == nil {
		// A deploy may have filtered the row out, and left its result with the erased partner.
		x.early.remove(r.RawKey)
		x.next(r, k, Change[R]{})
		return
	}
	withdrawsPartner := !hasPartner || isEnd(a.hash)
	if x.resubscribe == nil || !withdrawsPartner {
		return
	}
	ts := r.Time
	if a.rowTime >= 0 {
		r.Time = a.rowTime
	}
	gone := x.resubscribe(r, k, row)
	r.Time = ts
	if gone {
		x.early.remove(r.RawKey)
		x.next(r, k, Change[R]{})
	}
}

// takeSuperseded sends no result for the present value v, which will get an answer of its own. If
// the row keeps changing, it sends one for an earlier value.
func (x *resolver[K, V, V2, R]) takeSuperseded(r *engine.Rec, k K, v V, a *answer, right Row[V2]) {
	earlier, at, isDue := x.busy.turnOver(r.RawKey, v, a)
	if isDue {
		x.noteOwed(r, false) // the result covers all updates whose answers came before this one
		x.early.remove(r.RawKey)
	}
	x.noteOwed(r, true)
	if isDue {
		r.Time = max(r.Time, at)
		x.send(r, k, Row[V]{earlier, true}, right)
	}
}

// takeCurrent joins the answer with the present row.
func (x *resolver[K, V, V2, R]) takeCurrent(r *engine.Rec, k K, row Row[V], a *answer, right Row[V2]) {
	x.noteOwed(r, false)
	x.busy.forget(r.RawKey)
	if a.fit == fitsForeignKey && a.isOlderThanRow() {
		r.Time = max(r.Time, a.rowTime) // as in the answer to the row's own subscription
	}
	isRepeat := x.early.note(r, a)
	if isRepeat && a.hasOrigin { // a replayed dead letter has none, and is meant to be sent again
		return
	}
	failures := x.task.Drops().Failures()
	x.send(r, k, row, right)
	if x.task.Drops().Failures() != failures {
		// This answer would be stale in a replay, so the row's own answer must fail too, and become a
		// dead letter: TestFailedResultOfAForeignJoinIsTriedWithItsOwnAnswer.
		x.early.remove(r.RawKey)
	}
}

// noteOwed tells reads with a token whether the answer's key still lacks a result.
func (x *resolver[K, V, V2, R]) noteOwed(r *engine.Rec, isOwed bool) {
	if x.overtaken.Wants(isOwed) {
		x.overtaken.Note(murmur3(r.RawKey), r.Offset, isOwed)
	}
}

// send sends the result of two rows, which may be a delete.
func (x *resolver[K, V, V2, R]) send(r *engine.Rec, k K, left Row[V], right Row[V2]) {
	var c Change[R]
	if left.Exists && (right.Exists || x.keepsLeft) {
		result, done := x.join(r, left, right)
		if !done {
			return
		}
		c.New, c.HasNew = result, x.isNull == nil || !x.isNull(result)
	}
	x.next(r, k, c)
}
