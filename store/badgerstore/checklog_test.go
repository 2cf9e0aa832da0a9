package badgerstore

import (
	"encoding/binary"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Sums of such lengths wrap around.
func TestLogEntryOfAnyHugeLengthIsDamage(t *testing.T) {
	for less := range uint64(32) {
		log := append(binary.AppendUvarint(make([]byte, valueLogHeader+2), math.MaxUint64-less), make([]byte, 8)...)
		path := filepath.Join(t.TempDir(), "log")
		if err := os.WriteFile(path, log, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := checkLog(path, uint32(len(log))); err == nil || !strings.Contains(err.Error(), "wrong checksum") {
			t.Errorf("a key of 2^64-%d bytes: %v", less+1, err)
		}
	}
}
