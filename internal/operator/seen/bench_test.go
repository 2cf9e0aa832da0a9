package seen

import (
	"encoding/binary"
	"encoding/hex"
	"testing"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/store/memstore"
)

// BenchmarkNewIDs does what a deduplication does for a new id, without the work of the backend.
func BenchmarkNewIDs(b *testing.B) {
	s := Open(&state.Decl{Name: "ids", Layout: state.Layout{Form: state.ByWindow}, Retention: 100_000},
		state.Env{Backend: memstore.New()})
	var raw, id []byte
	for i := uint64(1); b.Loop(); i++ {
		raw = binary.BigEndian.AppendUint64(raw[:0], i*0x9e3779b97f4a7c15)
		id = hex.AppendEncode(id[:0], raw)
		s.Seek(id)
		s.Find(1000)
		s.Find(0)
		s.Add(1000, 1000, raw[:4])
		if i%20_000 == 0 {
			if err := s.Flush(func(_, _ []byte, _ int64) error { return nil }); err != nil {
				b.Fatal(err)
			}
			s.Committed()
		}
		if i%400_000 == 0 {
			s.Freeze()
			s.Applied()
		}
	}
}
