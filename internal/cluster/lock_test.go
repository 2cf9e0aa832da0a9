package cluster_test

import (
	"testing"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

func TestOnlyTheLocksOfAResetListTopicsToDelete(t *testing.T) {
	parts := []uint32{7}
	for name, c := range map[string]struct {
		lock, verb string
		want       bool
	}{
		"reset":                  {cluster.DeletionLock(cluster.ResetLock, parts), "reset", true},
		"reset of 0.6.0":         {cluster.Lock(cluster.ResetLock, parts), "reset", true},
		"replace, as it deletes": {cluster.DeletionLock(cluster.ReplaceLock, parts), "savepoint restore --replace", true},
		"replace, as it writes":  {cluster.Lock(cluster.ReplaceLock, parts), "savepoint restore --replace", false},
	} {
		m, err := meta.DecodeMeta(c.lock)
		if got := cluster.IsDeletionLock(&m); err != nil || got != c.want || m.Lock() != c.verb {
			t.Errorf("%s: the lock is that of %q, and lists deletions: %v; error: %v", name, m.Lock(), got, err)
		}
	}
}
