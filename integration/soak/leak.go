package soak

import (
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
)

// leak is a planted fault, which shows that a run can fail.
type leak struct{ kept [][]byte }

// grow keeps more bytes in the heap, and as many in dir.
func (l *leak) grow(dir string, bytes int) error {
	if bytes <= 0 {
		return nil
	}
	b := make([]byte, bytes)
	rand.Read(b) // a file system may compress zeros
	l.kept = append(l.kept, b)
	return os.WriteFile(filepath.Join(dir, fmt.Sprint("leak-", len(l.kept))), b, 0o600)
}
