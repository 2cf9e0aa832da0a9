package chaos

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
)

func TestDamageChangesTheDataOfASparseFile(t *testing.T) {
	dir, random := t.TempDir(), rand.New(rand.NewPCG(1, 1))
	if what, err := damage(random, dir); what != "" || err != nil {
		t.Errorf("an empty directory got %q, %v", what, err)
	}
	path, data := filepath.Join(dir, "log"), bytes.Repeat([]byte("row"), 3000)
	for range 20 {
		if err := os.WriteFile(path, append(data, make([]byte, 100_000)...), 0o644); err != nil {
			t.Fatal(err)
		}
		what, err := damage(random, dir)
		if got, _ := os.ReadFile(path); err != nil || what == "" || bytes.HasPrefix(got, data) {
			t.Errorf("the data is whole after %q, %v", what, err)
		}
	}
}
