//go:build scenarios

package cluster

import (
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/meta"
)

func TestOnlyTheLocksOfAResetListTopicsToDelete(t *testing.T) {
	parts := []uint32{7}
	for name, c := range map[string]struct {
		lock, verb string
		want       bool
	}{
		"reset":                  {DeletionLock(ResetLock, parts), "reset", true},
		"reset of 0.6.0":         {Lock(ResetLock, parts), "reset", true},
		"replace, as it deletes": {DeletionLock(ReplaceLock, parts), "savepoint restore --replace", true},
		"replace, as it writes":  {Lock(ReplaceLock, parts), "savepoint restore --replace", false},
	} {
		m, err := meta.DecodeMeta(c.lock)
		if got := IsDeletionLock(&m); err != nil || got != c.want || m.Lock() != c.verb {
			t.Errorf("%s: the lock is that of %q, and lists deletions: %v; error: %v", name, m.Lock(), got, err)
		}
	}
}
