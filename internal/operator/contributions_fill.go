package operator

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/state"
)

// A fill gives each row the contribution that today's functions compute, and sends nothing. It goes
// through the keys of the store itself, whose rows may be gone, and then through those of the
// stored tables. Records are processed meanwhile, and write the same entries. So a fill needs no
// bookmark: after a crash it begins again, and writes only what differs.

// fillPage is how many keys a fill reads with one scan.
const fillPage = 1024

// KeySource is a store whose keys a fill goes through.
type KeySource[K comparable] struct {
	Store  string
	Decode func([]byte) (K, error)
}

// keyWalk goes through the keys of some stores, which may change meanwhile.
type keyWalk[K comparable] struct {
	task *engine.Context
	left []KeySource[K]
	page [][]byte // of left[0]
	from []byte   // where the next page begins
}

// next returns the next key of left[0]; ok is false after the last of all stores.
func (w *keyWalk[K]) next() (key []byte, ok bool) {
	for len(w.page) == 0 {
		if len(w.left) == 0 {
			return nil, false
		}
		w.readPage()
	}
	key, w.page = w.page[0], w.page[1:]
	return key, true
}

// decode returns the key that next has just returned.
func (w *keyWalk[K]) decode(key []byte) K {
	k, err := w.left[0].Decode(key)
	if err != nil {
		fatalUnreadable(w.task, w.left[0].Store, string(key), fmt.Errorf("decode the key: %w", err))
	}
	return k
}

func (w *keyWalk[K]) readPage() {
	scan := w.task.Stores().Named(w.left[0].Store).(interface{ Scans() []state.Scan }).Scans()[0]
	scan(w.from, nil, func(f state.Found) bool {
		w.page = append(w.page, bytes.Clone(f.Key))
		return len(w.page) < fillPage
	})
	if len(w.page) == 0 {
		w.left, w.from = w.left[1:], nil
		return
	}
	w.from = append(bytes.Clone(w.page[len(w.page)-1]), 0)
}

// Fill makes the task fill each store that is not whole. f is the function of the grouping, and
// tables are the stores from which the rows are computed.
func (g *Grouping[K, V, K2, V2]) Fill(f func(K, V) (K2, V2), tables []KeySource[K]) {
	t := g.Task
	groupOf := grouper(t, g.Node, f)
	for _, x := range g.Topics {
		own := KeySource[K]{t.Sub.Stores[x.slot].Name, g.Keys.Decode}
		keys := keyWalk[K]{task: t, left: append([]KeySource[K]{own}, tables...)}
		var hasWarned bool
		t.FillStore(x.slot, func() (isDone bool) {
			key, ok := keys.next()
			if !ok {
				return true
			}
			var name []byte
			var at int64
			err := tryRow(t, func() {
				k := keys.decode(key)
				name = g.nameOf(k)
				v, rowTime, exists := g.find(k)
				at = rowTime
				x.now.key, x.now.value, x.now.has = groupOf(nil, k, v, exists)
			})
			if err == nil {
				x.keep(name, at)
				return false
			}
			x.keepUnknown(name, at)
			if !hasWarned {
				hasWarned = true
				t.Env().Log.Warn("stored rows cannot be grouped; their old values are computed at their next update",
					"store", own.Store, "error", err)
			}
			return false
		})
	}
}

// tryRow returns the error of a row whose key cannot be read, or for which a function fails. No
// record has asked for the row, so the task would stop at each start, with no record to skip.
func tryRow(t *engine.Context, f func()) (err error) {
	defer func() {
		p := recover()
		if p == nil {
			return
		}
		err = t.Current().Recovered("process", p)
		if _, isBroken := errors.AsType[state.Broken](err); isBroken || current.IsOutage(err) {
			panic(p)
		}
		if !current.IsFatal(p) { // the present record has nothing to do with it
			err = current.ErrorOf(p)
		}
	}()
	f()
	return nil
}
