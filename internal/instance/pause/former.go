package pause

import (
	"context"
	"slices"
)

// Up to 0.7.0, an operator could pause at offsets. Such a request counts as a plain pause.
//
// Instances of 0.7.0 would still go on to the offsets. A group with both releases would then agree
// on no Order, and the pause would never hold. So agents replace the request with a plain one,
// unless the tasks have been told to stop already. The new request has another ID. A command of
// 0.7.0 that waits for the offsets therefore fails, and does not report that they are reached.

// dropFormerOffsets makes an operator's pause a plain one.
func (p *Pause) dropFormerOffsets() {
	if p.Name == Operator && p.At != nil {
		p.At, p.Others, p.hadOffsets = nil, nil, true
	}
}

// mustBeReplaced reports whether an instance of 0.7.0 would go on to offsets for the pause.
func (p Pause) mustBeReplaced() bool { return p.hadOffsets && p.Stage < Stopping }

func (o *Order) hasFormerOffsets() bool { return slices.ContainsFunc(o.Pauses, Pause.mustBeReplaced) }

// replaceFormerOffsets stores the plain request. The write is void if a resume, another pause or
// another agent has come first.
func (a *Agent) replaceFormerOffsets(ctx context.Context) error {
	seen := a.log.Next() // before the entries, so that they have every write up to here
	entries, _ := a.log.Entries()
	for _, p := range parse(entries) {
		if p.mustBeReplaced() {
			p.ID += "-plain"
			return a.log.PutSince(ctx, seen, map[string]any{pausePrefix + p.Name: p.Request})
		}
	}
	return nil
}
