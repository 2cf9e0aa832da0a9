package store

import (
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
)

// Versioned is a store that keeps older values for a while. It belongs to the task: do not use it
// from other goroutines. It fails in the same ways as a KeyValue.
//
// A key has a sequence of versions. Each one is valid from its own time until the time of the next
// version. Versions may be put in any order, also below newer ones.
//
// The history begins at the largest time that was put, for any key, minus its declared length. The
// newest value of a key stays, however old it is. A delete is forgotten when it leaves the history.
type Versioned[K comparable, V any] interface {
	// Get returns the newest value. It returns false if the newest version is a delete.
	Get(key K) (VersionedValue[V], bool)
	// AsOf returns the value that was valid at t, in whole milliseconds. If t is older than the
	// history, AsOf knows only the newest value. It returns this value if it was valid at t, and
	// false otherwise.
	AsOf(key K, t time.Time) (VersionedValue[V], bool)
	// Put sets the value that is valid from at, in whole milliseconds, until the next version. It
	// replaces a version with the same time. A value that its serde writes as null is a delete.
	//
	// Put returns false if at is older than the history and the key has a newer version; with
	// topology.NewUnordered, also if it has none. The store then stays unchanged, and the put is
	// counted as dropped under "expired". A time before 1970 makes the record fail.
	Put(key K, value V, at time.Time) bool
	// Delete sets that there is no value from at until the next version. In everything else it is
	// like Put.
	Delete(key K, at time.Time)
}

// VersionedValue is a value and the time for which it was valid. The value was valid at From, but
// no longer at To. To is zero for the newest value.
type VersionedValue[V any] struct {
	Value    V
	From, To time.Time
}

// VersionedHandle declares a versioned store, or names one that is declared elsewhere. Many
// goroutines may use it. The zero value names no store, and Build rejects it.
type VersionedHandle[K comparable, V any] struct{ base }

// NewVersioned declares a versioned store for processors. bound limits the newest values. history
// is how far back older values are kept, at least one millisecond. Build rejects a TTL: delete the
// keys that are no longer needed. For name, key and value see NewKeyValue.
//
// Every put goes to the changelog in order, except those that the store refused. After a put below
// a newer version, the newest version is written once more. So a compacted changelog keeps the
// newest version of each key.
func NewVersioned[K comparable, V any](
	name string, key serde.Serde[K], value serde.Serde[V], bound Bound, history time.Duration, opts ...Option,
) VersionedHandle[K, V] {
	d := &state.Decl{Name: name, Kind: "versioned", Retention: history.Milliseconds(), Beyond: 1, NoLoad: true}
	declare(d, codecOf(key), codecOf(value), &bound, opts, openVersioned[K, V], readVersioned[K, V])
	return VersionedHandle[K, V]{base{hook: state.HookOf(d)}}
}

func declareHistory(d *state.Decl, bound Bound) {
	if d.Retention < 1 {
		addFault(d, fmt.Sprintf("a history of %v remembers nothing", time.Duration(d.Retention)*time.Millisecond),
			"give the time for which older values are needed, at least one millisecond, or use NewKeyValue")
	}
	bound.declare(d)
	if bound.timed {
		addFault(d, "a versioned store has no TTL", "give store.FiniteKeys, and delete what is not needed any more")
		d.TTL = 0
	}
}

func (h VersionedHandle[K, V]) opens() Versioned[K, V]       { return nil }
func (h VersionedHandle[K, V]) reads() VersionedReader[K, V] { return nil }
func (h VersionedHandle[K, V]) keys(K)                       {}

func (h VersionedHandle[K, V]) readNone(v state.View) any {
	return readVersioned[K, V](unnamed(v))
}
