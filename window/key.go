package window

import (
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/internal/state/span"
)

// Key is a key within one window. Keys can be compared with ==, so a Key can be the key of a map or
// a table. The zero Key is the zero K in the first millisecond of 1970.
type Key[K comparable] struct {
	Key        K
	start, end int64
}

// Of returns a Key, mainly for tests. Times are truncated to milliseconds.
func Of[K comparable](key K, start, end time.Time) Key[K] {
	return Key[K]{key, start.UnixMilli(), end.UnixMilli()}
}

func (k *Key[K]) setWindow(start, end int64) { k.start, k.end = start, end }

func init() {
	span.SetWindow = func(key any, start, end int64) bool {
		k, ok := key.(interface{ setWindow(start, end int64) })
		if ok {
			k.setWindow(start, end)
		}
		return ok
	}
}

// Start returns the start of the window, in UTC. The start belongs to the window.
func (k Key[K]) Start() time.Time { return time.UnixMilli(k.start).UTC() }

// End returns the end of the window, in UTC. The package comment says for which windows the end
// belongs to the window.
func (k Key[K]) End() time.Time { return time.UnixMilli(k.end).UTC() }

// String returns the key and its window, in UTC: "EDDF [2001-02-03T04:05:00Z,
// 2001-02-03T04:10:00Z]".
func (k Key[K]) String() string {
	return fmt.Sprintf("%v [%s, %s]", k.Key, k.Start().Format(time.RFC3339Nano), k.End().Format(time.RFC3339Nano))
}
