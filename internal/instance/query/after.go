package query

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/token"
)

// A query with a token follows its records hop by hop. It asks their owners to commit, and gets
// back how far those have written the next topics. These marks cover all earlier records too, so a
// retry that the topology drops as a duplicate still waits for the effects of the first attempt.
//
// A survey of committed offsets would tell the same, but could not make anybody commit.

const (
	tokenParameter = "after_token"
	commitsWithin  = 30 * time.Second
)

// longestWait returns for how long a query with a token waits. Its records may wait for MaxIdle in
// each sub-topology, such as after a topic that the application writes and reads.
func (s *Service) longestWait() time.Duration {
	subs := time.Duration(max(len(s.cfg.Graph.Subs), 1))
	return commitsWithin + subs*min(max(s.cfg.MaxIdle, 0), math.MaxInt64/2/subs)
}

// follower is a query with a token.
type follower struct {
	view
	in Instance
}

// arrival has the marks of a hop whose records reach the store directly.
type arrival struct {
	hop   *progress.Hop
	marks []state.Mark
}

func (v view) askAfter(ctx context.Context, in Instance, w *token.Wait, partition int32, q state.Question,
	visit func(state.Found) bool) error {
	if w.Err != nil {
		return w.Err
	}
	end, err := v.s.waiters.take()
	if err != nil {
		return err
	}
	defer end()
	v.s.Callers.Begin()
	defer v.s.Callers.End()
	waiting, cancel := context.WithTimeout(ctx, v.s.longestWait())
	defer cancel()
	f := &follower{view: v, in: in}
	q.After, err = f.wait(waiting, w, partition)
	if err != nil {
		return err
	}
	var result error
	err = f.retry(waiting, "the owner of the store", func(context.Context) error {
		hasBegun := false
		result = v.askOwner(ctx, in, partition, &q, func(e state.Found) bool { hasBegun = true; return visit(e) })
		if hasBegun || !state.Passes(result) {
			return nil
		}
		return result
	})
	if err != nil {
		return err
	}
	return result
}

// follow waits until the effects of some records have reached the inputs of the store's tasks.
func (f *follower) follow(ctx context.Context, from []state.Mark) (all []arrival, err error) {
	if err := f.check(ctx, from); err != nil {
		return nil, err
	}
	for round := 0; len(from) > 0 && round <= f.at.route.Choosers; round++ {
		marks := make(map[string][]state.Mark) // by Hop.Topic
		for _, m := range from {
			entry, err := f.at.route.Entry(m.Topic)
			if err != nil { // the token's own topics have passed
				return nil, progress.ThroughChoice(err)
			}
			marks[entry] = append(marks[entry], m)
		}
		refusal := f.at.route.RefusalIfChosen(from)
		from = nil
		var reached []string
		for _, h := range f.at.route.Hops {
			own := token.Merge(marks[h.Topic])
			if h.IsLast && len(own) > 0 {
				all = append(all, arrival{h, own})
			}
			// An empty topic may be new. The version before has then sent the records past it.
			mayBeBypassed := len(own) == 0 && h.Asks == nil && slices.Contains(reached, h.Topic)
			if mayBeBypassed {
				own = []state.Mark{{Topic: h.Topic}}
			}
			if len(own) > 0 {
				reached = append(reached, h.Next...)
			}
			sent, chosen, err := f.pass(ctx, h, own)
			if err != nil {
				return nil, err
			}
			if len(chosen) > 0 && refusal != nil {
				return nil, refusal
			}
			for _, m := range sent {
				marks[m.Topic] = append(marks[m.Topic], m)
			}
			from = append(from, chosen...)
		}
	}
	return all, nil
}

// pass waits for some records of a hop, and returns how far its tasks have written the next topics.
func (f *follower) pass(ctx context.Context, h *progress.Hop, marks []state.Mark) (sent, chosen []state.Mark,
	err error) {
	if len(marks) == 0 || len(h.Next)+len(h.Choices) == 0 {
		return nil, nil, nil
	}
	if marks, err = f.settle(ctx, h, marks); err != nil {
		return nil, nil, err
	}
	if sent, err = f.await(ctx, h, marks, h.Next...); err != nil || len(h.Choices) == 0 {
		return sent, nil, err
	}
	found, err := f.askOwners(ctx, h, state.Question{Op: state.OpChosen, After: marks, Next: h.Choices})
	return sent, state.MarksOf(found), err
}

// settle moves the marks of a foreign-key join's answers past those that replace stale ones. It
// goes round the join until none is owed: see inflight.StaleAnswers.
func (f *follower) settle(ctx context.Context, h *progress.Hop, marks []state.Mark) (_ []state.Mark, err error) {
	if h.Asks == nil {
		return marks, nil
	}
	isOwed := func(e state.Found) bool { return e.At < state.NextOf(marks, int32(e.Lo)) }
	isOther := func(m state.Mark) bool { return state.NextOf(marks, m.Partition) < 0 }
	q, rounds := state.Question{Op: state.OpSettle, After: marks}, 0
	for ; err == nil; rounds++ {
		var found []state.Found
		if found, err = f.askOwners(ctx, h, q); err != nil {
			break
		}
		if q.Since = state.MarksOf(found); !slices.ContainsFunc(found, isOwed) {
			return q.Since, nil
		}
		var sent []state.Mark
		if sent, err = f.await(ctx, h, q.Since, h.Asks.Topic); err == nil {
			sent, err = f.await(ctx, h.Asks, token.Merge(sent), h.Topic)
		}
		q.After, err = token.Merge(q.Since, slices.DeleteFunc(sent, isOther)), cmp.Or(err, ctx.Err())
	}
	if rounds > 2 && ctx.Err() != nil {
		err = fmt.Errorf("rows of a foreign-key join change faster than their answers come back: %w", err)
	}
	return nil, err
}

// arrive waits for the last hops, in one partition of the store, and returns their marks.
func (f *follower) arrive(ctx context.Context, all []arrival, partition int32) (passed []state.Mark, err error) {
	for _, a := range all {
		if a.hop.Sub == nil {
			f.unblock(a.hop, a.marks, nil)
			if err := f.retry(ctx, "the global table", func(ctx context.Context) error {
				return f.in.AskGlobal(ctx, f.at.decl.Name, &state.Question{Op: state.OpAwait, After: a.marks}, nil)
			}); err != nil {
				return nil, err
			}
			continue
		}
		own := slices.DeleteFunc(slices.Clone(a.marks), func(m state.Mark) bool { return m.Partition != partition })
		if own, err = f.settle(ctx, a.hop, own); err != nil {
			return nil, err
		}
		if _, err := f.await(ctx, a.hop, own); err != nil {
			return nil, err
		}
		passed = append(passed, own...)
	}
	return passed, nil
}

// await waits for the owners of some marks, and returns how far they have written next.
func (f *follower) await(ctx context.Context, h *progress.Hop, marks []state.Mark, next ...string) (
	[]state.Mark, error) {
	found, err := f.askOwners(ctx, h, state.Question{Op: state.OpAwait, After: marks, Next: next})
	return state.MarksOf(found), err
}

// askOwners asks the owners of q.After at once, each about its own marks.
func (f *follower) askOwners(ctx context.Context, h *progress.Hop, q state.Question) (all []state.Found, err error) {
	err = f.retry(ctx, "the tasks that read "+h.Topic, func(ctx context.Context) (err error) {
		all, err = f.tryOwners(ctx, h, q)
		return err
	})
	return all, err
}

func (f *follower) tryOwners(ctx context.Context, h *progress.Hop, q state.Question) (all []state.Found, err error) {
	byOwner := make(map[state.Owner][]state.Mark)
	for _, m := range q.After {
		o, ok := f.in.Owner(h.Sub, m.Partition)
		if !ok {
			return nil, fmt.Errorf("task %s: %w", h.Sub.TaskID(m.Partition), state.ErrMoved)
		}
		byOwner[o] = append(byOwner[o], m)
	}
	f.unblock(h, q.After, byOwner)
	type answer struct {
		found []state.Found
		err   error
	}
	answers := make(chan answer, len(byOwner))
	for o, marks := range byOwner {
		own := q
		own.After, own.Unblock = marks, q.After
		go func() {
			found, err := f.awaitAt(ctx, o, &own)
			answers <- answer{found, err}
		}()
	}
	for range byOwner {
		a := <-answers
		if all = append(all, a.found...); a.err != nil {
			return nil, a.err
		}
	}
	return all, nil
}

// unblock tells the other writers of a hop's topic that somebody waits. If that fails, they commit
// at their usual time.
func (f *follower) unblock(h *progress.Hop, marks []state.Mark, asked map[state.Owner][]state.Mark) {
	if len(marks) == 0 {
		return
	}
	var told []state.Owner
	for _, sub := range h.Writers {
		for p := range f.tasksOf(sub) {
			o, ok := f.in.Owner(sub, p)
			if !ok || asked[o] != nil || slices.Contains(told, o) || !o.IsHere && o.URL == "" {
				continue
			}
			told = append(told, o)
			go func() { // to cancel it with the query would close its connection
				ctx, cancel := context.WithTimeout(context.Background(), ownerWithin)
				defer cancel()
				_, _ = f.awaitAt(ctx, o, &state.Question{Op: state.OpAwait, Unblock: marks})
			}()
		}
	}
}

func (f *follower) awaitAt(ctx context.Context, o state.Owner, q *state.Question) (found []state.Found, err error) {
	if o.IsHere {
		q.OtherCalls = f.route().OtherCalls
		return f.in.Await(ctx, q)
	}
	err = f.s.askThere(ctx, f.in.Process(), o, f.at, 0, q, func(e state.Found) bool {
		e.Key = slices.Clone(e.Key)
		found = append(found, e)
		return true
	})
	return found, err
}

// answerAwait is the other side of awaitAt.
func answerAwait(ctx context.Context, in Instance, q *state.Question, visit func(state.Found) bool) error {
	ctx, cancel := context.WithTimeout(ctx, getWithin)
	defer cancel()
	found, err := in.Await(ctx, q)
	for _, e := range found {
		if !visit(e) {
			break
		}
	}
	return err
}

// retry calls try until it succeeds or fails for good. Each attempt is short, since tasks move.
func (f *follower) retry(ctx context.Context, whom string, try func(context.Context) error) error {
	why := ""
	for pause := 5 * time.Millisecond; ; pause = min(2*pause, retryEvery) {
		attempt, cancel := context.WithTimeout(ctx, state.PollFor)
		err := try(attempt)
		cancel()
		if state.Passes(err) {
			why = fmt.Sprintf(" (last: %v)", err)
		} else if err == nil || !errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
			return err
		}
		if !retry.Sleep(ctx, pause) {
			if reasons := f.in.PauseReasons(); len(reasons) > 0 {
				why += fmt.Sprintf(" while the application is paused %q", reasons)
			}
			return fmt.Errorf("wait for %s%s: %w; the records of the token may still take effect, so read again with it",
				whom, why, context.Cause(ctx))
		}
		if err := f.Err(); err != nil {
			return err
		}
	}
}
