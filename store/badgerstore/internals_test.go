package badgerstore

import (
	"reflect"
	"sync"
	"testing"
)

// After a crash, Badger flushes the replayed memtables while their fields are looked up. The race
// detector judges this test.
func TestInternalsAreFoundDuringAFlush(t *testing.T) {
	s := open(t, t.TempDir(), testConfig())
	defer closeStore(t, s, true)
	g := guardOf(s.db)
	var flush sync.WaitGroup
	defer flush.Wait()
	for range 200 {
		flush.Go(func() {
			g.lock.Lock()
			defer g.lock.Unlock()
			g.full.Set(reflect.AppendSlice(reflect.Zero(g.full.Type()), g.full))
		})
		_, err := internalsOf(s.db)
		must(t, err)
	}
}
