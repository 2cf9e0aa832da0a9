package meta

import (
	"cmp"
	"fmt"
	"slices"
)

// Bookmark is the committed value of an engine.Bookmark. Both numbers are -1 if there is none.
type Bookmark struct{ At, Count int64 }

// BookmarkClocks returns the clocks of a store's Bookmark, by the store's NameHash.
func BookmarkClocks(part uint32) (at, count Clock) {
	at = bookmarkClock.of(fmt.Sprintf("%x", part))
	return at, Clock{at.name + "+"}
}

// SetBookmark sets or removes the bookmark of a store.
func (m *Meta) SetBookmark(part uint32, b Bookmark) {
	at, count := BookmarkClocks(part)
	if b.At < 0 {
		delete(m.Clocks, at)
		delete(m.Clocks, count)
		return
	}
	m.SetClock(at, b.At)
	m.SetClock(count, b.Count)
}

// DropBookmarks removes the BookmarkClocks of all stores.
func (m *Meta) DropBookmarks() {
	for c := range m.Clocks {
		if _, ok := bookmarkClock.ownerOf(c); ok {
			delete(m.Clocks, c)
		}
	}
}

// Standing is how far the operator of a store had come at one commit. Take the clocks and the
// bookmark from the same offset: with another bookmark, Final would repeat or skip results.
type Standing struct {
	Part
	Bookmark Bookmark
}

// Standing returns that of a store. Its Part has no clocks if the offset does not list the store.
func (m *Meta) Standing(part uint32) Standing {
	s := Standing{Part: Part{Name: part, Clocks: noClocks}, Bookmark: Bookmark{-1, -1}}
	if p := m.Part(part); p != nil {
		s.Part = *p
	}
	at, count := BookmarkClocks(part)
	if n, ok := m.Clocks[at]; ok {
		s.Bookmark = Bookmark{n, m.Clocks[count]}
	}
	return s
}

// Compare is positive if s is from a later commit than other. Clocks never go back, and they stand
// still while a bookmark moves through the windows of one time.
func (s Standing) Compare(other Standing) int {
	return cmp.Or(slices.Compare(s.Clocks[:], other.Clocks[:]), cmp.Compare(s.Bookmark.At, other.Bookmark.At),
		cmp.Compare(s.Bookmark.Count, other.Bookmark.Count))
}

// AddStanding lists a store with its bookmark.
func (m *Meta) AddStanding(s Standing) {
	m.Parts = append(m.Parts, s.Part)
	m.SetBookmark(s.Name, s.Bookmark)
}
