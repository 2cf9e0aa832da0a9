package container

import "testing"

func TestFetchesOfRestoresScaleWithMemory(t *testing.T) {
	for _, c := range []struct{ limit, memory, want int64 }{ // in MiB
		{0, 0, 32}, {0, 32, 8}, {0, 384, 24}, {0, 8192, 32}, {128, 0, 8}, {512, 0, 8}, {1024, 0, 16}, {512, 400, 8},
	} {
		got := Fit{Memory: c.limit << 20, memory: c.memory << 20}.Restore()
		if got != c.want<<20 {
			t.Errorf("%+v: got %d bytes", c, got)
		}
	}
}
