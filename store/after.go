package store

import (
	"context"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/token"
)

// Token stands for records of inputs, and for all before them in their partitions. App.Send of
// package kolk returns one. It is text that fits into a header or a URL, so it can go to a client
// and back. The empty Token stands for no record.
type Token string

// And returns the token for the records of both. It is malformed if one of them is.
func (t Token) And(other Token) Token {
	both := t + "," + other
	if marks, err := token.Parse(string(both)); err == nil {
		return Token(token.Format(marks))
	}
	return both
}

// After returns a context with which readers see all committed effects of the token's records,
// through any number of repartition topics. A token that ctx has already still counts.
//
// A read waits for that, also while tasks move, and makes the tasks on the way commit early. It
// fails with context.DeadlineExceeded after 30 seconds, unless ctx ends before. The records may
// still take effect then.
//
// A store behind an operator that waits for event time refuses the token. No read waits for timers,
// and no standby answers one with a token. See docs/requests.md.
func After(ctx context.Context, t Token) context.Context { return token.With(ctx, string(t)) }

var (
	// ErrToken means that a Token is malformed, of another topic, or beyond the end of its partition.
	ErrToken = state.ErrToken
	// ErrBusy means that an instance has reached a limit, such as that of its watchers. The call has
	// had no effect.
	ErrBusy = state.ErrBusy
)
