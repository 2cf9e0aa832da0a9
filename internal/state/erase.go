package state

import (
	"bytes"
	"errors"
	"fmt"
	"math"

	"github.com/kolkstreams/kolk/internal/state/element"
)

// Erasure says how the rows of a key are taken from a store.
type Erasure struct {
	// Refusal says why no key can be erased, and what to do instead. It is empty if keys can.
	Refusal string
	// Check, if set, returns an error for a row that must not be erased now.
	Check func(row []byte) error
	// Key and Tail are set if Layout.Key writes a slot or a window after the key of the record. Key is
	// the serde of that key, and Tail the number of bytes that follow.
	Key  any
	Tail int
	// Like is set if the keys have the bytes that they have in another store.
	Like *Decl
	// IsMember is set if the store has the rows of a windowed table, in groups. It reports whether a
	// name, without its window, is that of the row with an encoded key in that table.
	IsMember func(name, key []byte) bool
}

// Scan visits the rows with from <= name < to in order, until visit returns false. A nil bound is
// the end of the store. It sees uncommitted rows, and those whose TTL is over.
type Scan func(from, to []byte, visit func(Found) bool)

// Eraser is a Live whose rows can be found and deleted without their operator.
type Eraser interface {
	// Scans returns a Scan for each segment.
	Scans() []Scan
	// Erase deletes a row that a Scan has found. Like a write, it may panic.
	Erase(row Found)
}

// Selection selects rows of a key.
type Selection struct {
	Key   []byte // encoded, without the Tail of Erasure
	Start int64  // of the only window or session; -1 selects all
	// AsMember selects by Erasure.IsMember, in all groups and windows.
	AsMember bool
	// Done ends the search with ErrUnfinished when it is closed. It may be nil.
	Done <-chan struct{}
}

// ErrUnfinished means that a search for the rows of a key was ended.
var ErrUnfinished = errors.New("the search for the key was not finished")

// RowsOf visits the selected rows of an open store, or the versions in a versioned one. Nobody else
// may use the store meanwhile. streamTime is that of the last commit.
func (d *Decl) RowsOf(live Live, s Selection, streamTime int64, visit func(Found) bool) (err error) {
	if d.Layout.Form == ByVersion {
		return Ask(live, &Question{Op: OpFetch, Key: s.Key, Hi: math.MaxInt64}, streamTime, func(f Found) bool {
			f.Key = s.Key
			return visit(f)
		})
	}
	store, ok := live.(Eraser)
	if !ok {
		return fmt.Errorf("only its operator can write store %q; let its entries expire", d.Name)
	}
	defer func() {
		if p := recover(); p != nil {
			err = panicked(p)
		}
	}()
	goesOn := true
	filter := func(f Found) bool {
		key, err := d.Owner(d.Join(f.Key, f.Lo, f.Hi))
		if goesOn && err == nil && bytes.Equal(key, s.Key) && (s.Start < 0 || f.Lo == s.Start) {
			goesOn = visit(f)
		}
		return goesOn
	}
	for _, whole := range store.Scans() {
		scan := func(from, to []byte, visit func(Found) bool) {
			whole(from, to, func(f Found) bool {
				select {
				case <-s.Done:
					err = ErrUnfinished
					return false
				default:
					return visit(f)
				}
			})
		}
		switch prefix := element.Prefix(nil, s.Key); {
		case s.AsMember:
			scan(nil, element.End(), func(f Found) bool {
				if goesOn && d.Layout.Erasure.IsMember(f.Key, s.Key) {
					goesOn = visit(f)
				}
				return goesOn
			})
		case d.Layout.Margins != nil: // the rows are in the order of times
			scan(nil, nil, filter)
		case d.Elements != nil:
			header := element.Header(nil, s.Key)
			scan(prefix, element.After(prefix), filter)
			scan(header, element.After(header), filter)
			if x, ok := live.(interface{ ErasesIndex() bool }); !ok || !x.ErasesIndex() {
				scanIndex(scan, prefix, filter)
			}
		case d.Layout.Form.Tail()+d.Layout.Erasure.Tail == 0:
			scan(s.Key, append(bytes.Clone(s.Key), 0), filter)
		default:
			scan(s.Key, element.After(s.Key), filter)
		}
	}
	return err
}

// scanIndex visits the index rows of the elements with a prefix. It jumps over long runs of other
// keys, because all rows of a ranking have one time.
func scanIndex(scan Scan, prefix []byte, visit func(Found) bool) {
	const longRun = 64
	for next := element.Index(nil, 0, math.MinInt64); next != nil; {
		from, passed := next, 0
		next = nil
		scan(from, nil, func(f Found) bool {
			_, rest, ok := element.CutIndex(f.Key)
			if bytes.HasPrefix(rest, prefix) {
				return visit(f)
			}
			if passed++; passed < longRun || !ok {
				return true
			}
			if head := bytes.Clone(f.Key[:len(f.Key)-len(rest)]); bytes.Compare(rest, prefix) < 0 {
				next = append(head, prefix...)
			} else {
				next = element.After(head)
			}
			return false
		})
	}
}
