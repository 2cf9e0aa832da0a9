package store

import (
	"context"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/token"
)

// Token stands for records of inputs, and for all before them in their partitions. App.Send of
// package kolk returns one. It is text that fits into a header or a URL, so it can go to a client
// and back. The empty Token stands for no record.
//
// Any Kafka producer can make a token, in the form "topic:id:partition:offset", with commas between
// several. id is the topic's id in base64url, and may be empty. Tokens stay valid during a rolling
// deploy. If the new version adds an input, a read with a token of that input waits until the new
// version has the tasks.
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
// through any number of repartition topics, calls of LookUpAsync, OnCommit and foreign-key joins.
// The read also returns if the records were filtered out or dropped. A token that ctx has already
// still counts.
//
// A read waits for that, also while tasks move, and makes the tasks on the way commit early. It
// fails with context.DeadlineExceeded after 30 seconds plus the builder's delay for each
// sub-topology, unless ctx ends before. The records may still take effect then. An instance lets
// 4,096 reads wait, and refuses more with ErrBusy. Standbys do not serve reads with a token.
//
// A store refuses tokens if it is downstream of an operator that waits for event time, such as
// Final or InOrder, or of a loop through a topic. A ToEach that may write one of your inputs counts
// as such a loop, so use To instead. No read waits for timers, expiry, dead letters, records that
// ToEach sends back upstream, or a LookUpAsync on another branch.
//
// A read waits for one transaction in each sub-topology on the way. Each takes three or four round
// trips to the brokers, or five if their transaction.version is below 2. Waiting reads share these
// early commits, which take at most half of a busy worker's time, and leave OnCommit and HotKeys
// less to combine.
//
// A read can be slow in these cases:
//
//   - Between two repartition topics it waits for all partitions, so one that lags or is paused
//     delays every caller.
//   - It waits for up to kolk.Config.MaxIdle while a partition that its record is merged or joined
//     with is empty.
//   - Except with topology.NewUnordered, it waits for all earlier records downstream of a
//     repartition topic. The token of a joined table's row also waits until a busy stream has
//     reached the row's time, so keep the clocks of their producers close.
//   - Downstream of JoinForeign, it waits while any row's foreign key changes faster than the join
//     can follow.
func After(ctx context.Context, t Token) context.Context { return token.With(ctx, string(t)) }

var (
	// ErrToken means that a Token is malformed, of another topic, or beyond the end of its partition.
	ErrToken = state.ErrToken
	// ErrBusy means that an instance has reached a limit, such as that of its watchers. The call has
	// had no effect.
	ErrBusy = state.ErrBusy
)
