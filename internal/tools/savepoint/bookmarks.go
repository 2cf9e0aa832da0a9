package savepoint

import (
	"context"
	"maps"

	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// An application that was killed between two steps of a Final has a bookmark, which counts the sent
// windows of one time in one partition. If that partition is split, each new one would skip as many
// of its own windows, and their results would be lost. So all windows of that time are sent again.

func (x *Position) isSplit() bool { return x.Was > 0 && x.Was != x.Partitions }

// rewindBookmarks returns a copy of m whose bookmarks count no window.
func rewindBookmarks(m meta.Meta) meta.Meta {
	m.Clocks = maps.Clone(m.Clocks)
	for _, p := range m.Parts {
		m.SetBookmark(p.Name, meta.Bookmark{At: m.Standing(p.Name).Bookmark.At})
	}
	return m
}

func (p *Plan) noteRepeatedFinals(context.Context) error {
	for _, f := range p.Fills {
		if f.Sub == nil || f.Decl == nil {
			continue
		}
		if n := p.repeatedFinals(f); n > 0 {
			p.Note("Final results of store %s that are sent again: %d. The application had stopped while it sent them. "+
				"To avoid that, run `savepoint catch-up` and create another savepoint.", f.Decl.Name, n)
		}
	}
	return nil
}

// repeatedFinals returns how many results of a store rewindBookmarks repeats.
func (p *Plan) repeatedFinals(f *Fill) (n int64) {
	name := meta.NameHash(f.Decl.Full())
	for _, x := range p.Feeders(f) {
		if !x.isSplit() {
			continue
		}
		var ofInput int64
		for partition := range x.Was {
			ofInput += max(0, new(x.saved(partition).Meta).Standing(name).Bookmark.Count)
		}
		n = max(n, ofInput) // the inputs of a task have the same bookmark
	}
	return n
}
