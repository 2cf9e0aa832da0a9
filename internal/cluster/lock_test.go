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
		short, err := WithoutPadding(c.lock)
		if err != nil {
			t.Fatal(err)
		}
		for _, lock := range []string{c.lock, short} {
			m, err := meta.DecodeMeta(lock)
			if got := IsDeletionLock(&m); err != nil || got != c.want || m.Lock() != c.verb {
				t.Errorf("%s, in %d bytes: the lock is that of %q, and lists deletions: %v; error: %v", name, len(lock),
					m.Lock(), got, err)
			}
		}
	}
}

func TestLockWithoutPaddingHasRoomForManyTopicsOnEventHubs(t *testing.T) {
	var parts []uint32
	for name := range uint32(90) {
		parts = append(parts, name)
	}
	lock, err := WithoutPadding(DeletionLock(ReplaceLock, parts))
	if err != nil {
		t.Fatal(err)
	}
	m, err := meta.DecodeMeta(lock)
	if err != nil || len(lock) > 1024 || len(m.Parts) != len(parts) {
		t.Errorf("the lock has %d bytes and %d parts; error: %v", len(lock), len(m.Parts), err)
	}
}
