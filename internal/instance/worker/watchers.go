package worker

import (
	"context"
	"fmt"

	"github.com/kolkstreams/kolk/internal/state"
)

// watchers are the keys of a task whose changes somebody waits for. The gate guards them.
type watchers struct {
	keys    map[watchedKey]*watched
	written map[*watched]bool // since the last commit
}

type watchedKey struct {
	slot int
	key  string
}

type watched struct {
	changed state.Signal
	count   int
}

// awaitChange answers state.OpChange.
func (t *Task) awaitChange(ctx context.Context, slot int, q *state.Question) error {
	all, key := &t.watchers, watchedKey{slot, string(q.Key)}
	var x *watched
	err := t.look(ctx, func() {
		if all.keys == nil {
			all.keys, all.written = make(map[watchedKey]*watched), make(map[*watched]bool)
		}
		if x = all.keys[key]; x == nil {
			x = new(watched)
			all.keys[key], all.written[x] = x, true // a commit under way may have staged the key
		}
		x.count++
	})
	if err != nil {
		return passing(err)
	}
	defer t.soon(func() {
		if x.count--; x.count == 0 {
			delete(all.keys, key)
			delete(all.written, x)
		}
	})
	return state.AwaitChange(ctx, *q, &x.changed, func(q *state.Question, visit func(state.Found) bool) error {
		return t.Ask(ctx, slot, q, visit)
	})
}

// wrote is called for each changelog record while there are watchers.
func (all *watchers) wrote(slot int, d *state.Decl, name []byte) {
	if key, err := d.KeyOf(name); err == nil {
		if x := all.keys[watchedKey{slot, string(key)}]; x != nil {
			all.written[x] = true
		}
	}
}

func (all *watchers) committed() {
	for x := range all.written {
		x.changed.Raise()
	}
	clear(all.written)
}

func (all *watchers) wakeAll() {
	for _, x := range all.keys {
		x.changed.Raise()
	}
}

// checkRecent refuses a query that knows of a later commit than the task's last one. Another
// instance then has the task, and this one has not noticed.
func (t *Task) checkRecent(slot int, q *state.Question) error {
	isBehind := q.Seen != nil && t.replica.Position(slot) < q.Seen.Position
	for _, m := range q.After {
		isBehind = isBehind || t.lacks(m, q.OtherCalls)
	}
	if isBehind {
		return fmt.Errorf("%w: task %s is behind what the reader has seen: it has moved, or a topic has lost records",
			state.ErrUnreachable, t.id())
	}
	if q.Seen != nil {
		q.Seen.Position = t.replica.Position(slot)
	}
	return nil
}
