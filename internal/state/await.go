package state

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"sync/atomic"
	"time"
)

// Mark stands for the records of a partition before an offset.
type Mark struct {
	Topic     string
	ID        [16]byte // of the topic; zero if it is not checked
	Partition int32
	Next      int64
}

// Entry returns the mark as the entry of an answer.
func (m Mark) Entry() Found { return Found{Key: []byte(m.Topic), Lo: int64(m.Partition), Hi: m.Next} }

// MarksOf is the inverse of Entry.
func MarksOf(entries []Found) (marks []Mark) {
	for _, e := range entries {
		marks = append(marks, Mark{Topic: string(e.Key), Partition: int32(e.Lo), Next: e.Hi})
	}
	return marks
}

// NextOf returns Next of the mark of a partition, among marks of one topic; -1 if there is none.
func NextOf(marks []Mark, partition int32) int64 {
	for _, m := range marks {
		if m.Partition == partition {
			return m.Next
		}
	}
	return -1
}

// Errors of those who wait.
var (
	ErrToken = fmt.Errorf("%w: bad token", ErrQuestion)
	ErrBusy  = errors.New("the instance is busy")
)

// Lasting is an error that looks as if it would pass, but does not.
type Lasting struct{ Err error }

// Error returns the text of the cause.
func (l Lasting) Error() string { return l.Err.Error() }

// Unwrap returns the cause.
func (l Lasting) Unwrap() error { return l.Err }

// Passes reports whether a query may succeed if it is asked again.
func Passes(err error) bool {
	_, lasts := errors.AsType[Lasting](err)
	return !lasts && (errors.Is(err, ErrRestoring) || errors.Is(err, ErrMoved) || errors.Is(err, ErrUnreachable))
}

// Watchable is a View whose keys can be watched.
type Watchable interface {
	// BeginWatch returns the view for one watcher, who calls end at last.
	BeginWatch() (v View, end func(), err error)
}

// Seen is what a watcher has got from a partition.
type Seen struct {
	// Position is that of the changelog. An owner that is not so far refuses, and any other sets it.
	Position int64
	Digest   uint64 // of the entry; 0 if there was none
}

// Digest returns a hash of a value and of the start of its version. It is never 0.
func (f Found) Digest() uint64 {
	h := fnv.New64a()
	h.Write(f.Value)
	return max(1, h.Sum64()+uint64(f.Lo))
}

// PollFor is how long one request waits. Its sender then looks for the owner again.
const PollFor = 5 * time.Second

// AwaitChange answers OpChange. get answers OpGet, and changed is raised if that may have changed.
func AwaitChange(ctx context.Context, q Question, changed *Signal, get func(*Question, func(Found) bool) error) error {
	q.Op = OpGet
	late := time.NewTimer(PollFor)
	defer late.Stop()
	for {
		next, digest := changed.Next(), uint64(0)
		if err := get(&q, func(f Found) bool { digest = f.Digest(); return true }); err != nil || digest != q.Seen.Digest {
			return err
		}
		select {
		case <-next:
		case <-late.C:
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// AwaitInAll answers OpChange for a partition and for q.Others. ask answers it for one.
func AwaitInAll(ctx context.Context, partition int32, q Question,
	ask func(context.Context, int32, *Question) error) error {
	var polls []func(context.Context) error
	for _, p := range append([]int32{partition}, q.Others...) {
		own := q
		own.Others, own.Seen = nil, &Seen{Position: -1, Digest: q.Seen.Digest} // the next OpGet checks the position
		polls = append(polls, func(ctx context.Context) error { return ask(ctx, p, &own) })
	}
	return First(ctx, polls)
}

// First runs some functions at once, and returns the first result. It cancels the others.
func First(ctx context.Context, all []func(context.Context) error) error {
	if len(all) == 1 { // a new goroutine would grow its stack again for each change of a watched key
		return all[0](ctx)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan error, len(all))
	for _, f := range all {
		go func() { results <- f(ctx) }()
	}
	return <-results
}

// Signal wakes any number of goroutines, and never waits for them. The zero value is ready.
type Signal struct{ next atomic.Pointer[chan struct{}] }

// Next returns a channel that the next Raise closes.
func (s *Signal) Next() <-chan struct{} {
	for {
		if c := s.next.Load(); c != nil {
			return *c
		}
		s.next.CompareAndSwap(nil, new(make(chan struct{})))
	}
}

// Raise wakes those who wait.
func (s *Signal) Raise() {
	if c := s.next.Swap(nil); c != nil {
		close(*c)
	}
}
