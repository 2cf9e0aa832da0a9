// Package usertopic connects a serde that reads the records of other programs with the application
// that runs it. The connection is in the context of Bind, so it passes through composed serdes.
package usertopic

import (
	"context"
	"slices"
	"sync"

	"github.com/kolkstreams/kolk/internal/notice"
)

// listener takes notices until its context ends.
type listener struct {
	ctx context.Context
	set func(notice.Notice)
}

type listenerKey struct{}

// WithNotices returns a context for Bind. Serdes that are bound with it call set.
func WithNotices(ctx context.Context, set func(notice.Notice)) context.Context {
	return context.WithValue(ctx, listenerKey{}, &listener{ctx, set})
}

// Notice sets a notice in the application of ctx, if there is one, until it stops.
func Notice(ctx context.Context, n notice.Notice) {
	if l, ok := ctx.Value(listenerKey{}).(*listener); ok {
		l.set(n)
	}
}

// Topic stands for the keys or the values of a user's topic. Many goroutines may use it.
type Topic struct {
	Name string
	Key  bool

	mu        sync.Mutex
	listeners []*listener
	notices   []notice.Notice
	abouts    []string // of the notices
}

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
		l.send(n)
	}
}

// Notice sets a notice until the application stops. about is a word or two for its subject, as in
// "values of topic orders: names". Only the first notice of a subject counts. A nil Topic drops it.
func (t *Topic) Notice(about, problem, remedy string) {
	t.NoticeOf(notice.Serde, about, problem, remedy)
}

// NoticeOf is Notice with another kind.
func (t *Topic) NoticeOf(kind notice.Kind, about, problem, remedy string) {
	t.set(notice.Notice{Kind: kind}, about, problem, remedy)
}

// SlightNotice is Notice for a case that fires no alert: see notice.Notice.IsSlight.
func (t *Topic) SlightNotice(about, problem, remedy string) {
	t.set(notice.Notice{Kind: notice.Serde, IsSlight: true}, about, problem, remedy)
}

// Doubt is Notice for a case that a correct program can have: see notice.Notice.MayBeMeant.
func (t *Topic) Doubt(about, problem, remedy string) {
	t.set(notice.Notice{Kind: notice.Serde, MayBeMeant: true}, about, problem, remedy)
}

// set gives n its texts, and sends it.
func (t *Topic) set(n notice.Notice, about, problem, remedy string) {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if slices.Contains(t.abouts, about) { // first, because a serde may call for each record
		return
	}
	what := "values"
	if t.Key {
		what = "keys"
	}
	n.Subject, n.Problem = what+" of topic "+t.Name+": "+about, problem
	n.Remedy = remedy + "; this notice stays until the next start"
	t.notices, t.abouts = append(t.notices, n), append(t.abouts, about)
	for _, l := range t.listeners {
		l.send(n)
	}
}

func (l *listener) send(n notice.Notice) {
	if l.ctx.Err() == nil {
		l.set(n)
	}
}
