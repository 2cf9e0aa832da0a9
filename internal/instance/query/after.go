package query

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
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
	longestWait    = 30 * time.Second
)

// takeToken moves the tokens of a request from its parameters to its context.
func takeToken(ctx context.Context, q url.Values) context.Context {
	defer q.Del(tokenParameter)
	return token.With(ctx, strings.Join(q[tokenParameter], ","))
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
	waiting, cancel := context.WithTimeout(ctx, longestWait)
	defer cancel()
	f := &follower{view: v, in: in}
	found, ok := w.Followed.Load(v.at)
	if !ok {
		if found, err = f.follow(waiting, w.Marks); err != nil {
			return err
		}
		w.Followed.Store(v.at, found)
	}
	var result error
	err = f.retry(waiting, "the owner of the store", func(attempt context.Context) error {
		if q.After, err = f.arrive(attempt, found.([]arrival), partition); err != nil {
			return err
		}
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
	f.at.routing.Do(func() { f.at.route = progress.NewRoute(f.in.Graph(), f.App(), f.at.decl.Name) })
	marks := make(map[string][]state.Mark) // by Hop.Topic
	for _, m := range from {
		entry, err := f.at.route.Entry(m.Topic)
		if err == nil {
			err = f.retry(ctx, "the end of "+m.Topic, func(ctx context.Context) error { return f.in.CheckMark(ctx, m) })
		}
		if err != nil {
			return nil, err
		}
		marks[entry] = append(marks[entry], m)
	}
	for _, h := range f.at.route.Hops {
		own := token.Merge(marks[h.Topic])
		if h.IsLast {
			all = append(all, arrival{h, own})
		}
		if len(h.Next) == 0 {
			continue
		}
		err := f.retry(ctx, "the tasks that read "+h.Topic, func(ctx context.Context) error {
			sent, err := f.await(ctx, h, own, h.Next)
			for _, m := range sent {
				marks[m.Topic] = append(marks[m.Topic], m)
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return all, nil
}

// arrive waits for the last hops, in one partition of the store, and returns their marks.
func (f *follower) arrive(ctx context.Context, all []arrival, partition int32) (passed []state.Mark, err error) {
	for _, a := range all {
		if a.hop.Sub == nil {
			f.unblock(a.hop, a.marks, nil)
			return nil, f.in.AskGlobal(ctx, f.at.decl.Name, &state.Question{Op: state.OpAwait, After: a.marks}, nil)
		}
		own := slices.DeleteFunc(slices.Clone(a.marks), func(m state.Mark) bool { return m.Partition != partition })
		if _, err := f.await(ctx, a.hop, own, nil); err != nil {
			return nil, err
		}
		passed = append(passed, own...)
	}
	return passed, nil
}

// await asks the owners of some marks at once, and returns how far they have written next.
func (f *follower) await(ctx context.Context, h *progress.Hop, marks []state.Mark, next []string) (
	sent []state.Mark, err error) {
	byOwner := make(map[state.Owner][]state.Mark)
	for _, m := range marks {
		o, ok := f.in.Owner(h.Sub, m.Partition)
		if !ok {
			return nil, fmt.Errorf("task %s: %w", h.Sub.TaskID(m.Partition), state.ErrMoved)
		}
		byOwner[o] = append(byOwner[o], m)
	}
	f.unblock(h, marks, byOwner)
	type answer struct {
		sent []state.Mark
		err  error
	}
	answers := make(chan answer, len(byOwner))
	for o, own := range byOwner {
		go func() {
			sent, err := f.awaitAt(ctx, o, &state.Question{Op: state.OpAwait, After: own, Unblock: marks, Next: next})
			answers <- answer{sent, err}
		}()
	}
	for range byOwner {
		a := <-answers
		if sent = append(sent, a.sent...); a.err != nil {
			return nil, a.err
		}
	}
	return sent, nil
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

func (f *follower) awaitAt(ctx context.Context, o state.Owner, q *state.Question) (sent []state.Mark, err error) {
	if o.IsHere {
		return f.in.Await(ctx, q)
	}
	err = f.s.askThere(ctx, f.in.Process(), o, f.at, 0, q, func(e state.Found) bool {
		sent = append(sent, state.Mark{Topic: string(e.Key), Partition: int32(e.Lo), Next: e.Hi})
		return true
	})
	return sent, err
}

// answerAwait is the other side of awaitAt.
func answerAwait(ctx context.Context, in Instance, q *state.Question, visit func(state.Found) bool) error {
	ctx, cancel := context.WithTimeout(ctx, getWithin)
	defer cancel()
	sent, err := in.Await(ctx, q)
	for _, m := range sent {
		if !visit(state.Found{Key: []byte(m.Topic), Lo: int64(m.Partition), Hi: m.Next}) {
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
			return fmt.Errorf("wait for %s%s: %w; the records of the token may still take effect, so read again with it",
				whom, why, context.Cause(ctx))
		}
		if err := f.Err(); err != nil {
			return err
		}
	}
}
