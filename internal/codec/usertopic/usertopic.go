// Package usertopic connects a serde that reads the records of other programs with the application
// that runs it. The connection is in the context of Bind, so it passes through composed serdes.
package usertopic

import (
	"context"
	"slices"
	"sync"
)

// listener takes notices until its context ends.
type listener struct {
	ctx    context.Context
	notice func(subject, problem, remedy string)
}

type listenerKey struct{}

// WithNotices returns a context for Bind. Serdes that are bound with it call notice.
func WithNotices(ctx context.Context, notice func(subject, problem, remedy string)) context.Context {
	return context.WithValue(ctx, listenerKey{}, &listener{ctx, notice})
}

// Notice sets a notice in the application of ctx, if there is one, until it stops.
func Notice(ctx context.Context, subject, problem, remedy string) {
	if l, ok := ctx.Value(listenerKey{}).(*listener); ok {
		l.notice(subject, problem, remedy)
	}
}

// Topic stands for the keys or the values of a user's topic. Many goroutines may use it.
type Topic struct {
	Name string
	Key  bool

	mu        sync.Mutex
	listeners []*listener
	notices   []notice
}

type notice struct{ about, problem, remedy string }

// New returns a Topic whose notices go to the application of ctx, if there is one.
func New(ctx context.Context, name string, key bool) *Topic {
	t := &Topic{Name: name, Key: key}
	t.Attach(ctx)
	return t
}

// Attach sends all notices, also past ones, to the application of ctx too. Applications that share
// a schema registry share their bound serdes.
func (t *Topic) Attach(ctx context.Context) {
	l, _ := ctx.Value(listenerKey{}).(*listener)
	t.mu.Lock()
	defer t.mu.Unlock()
	if l == nil || slices.Contains(t.listeners, l) {
		return
	}
	t.listeners = append(slices.DeleteFunc(t.listeners, func(l *listener) bool { return l.ctx.Err() != nil }), l)
	for _, n := range t.notices {
		t.send(l, n)
	}
}

// Notice sets a notice until the application stops. about is a word or two for its subject, as in
// "values of topic orders: names". Only the first notice of a subject counts. A nil Topic drops it.
func (t *Topic) Notice(about, problem, remedy string) {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if slices.ContainsFunc(t.notices, func(n notice) bool { return n.about == about }) {
		return
	}
	n := notice{about, problem, remedy}
	t.notices = append(t.notices, n)
	for _, l := range t.listeners {
		t.send(l, n)
	}
}

func (t *Topic) send(l *listener, n notice) {
	what := "values"
	if t.Key {
		what = "keys"
	}
	if l.ctx.Err() == nil {
		l.notice(what+" of topic "+t.Name+": "+n.about, n.problem, n.remedy+"; this notice stays until the next start")
	}
}
