package statedir

import (
	"os"
	"path/filepath"
	"testing"
)

func TestMemberOfReleases(t *testing.T) {
	stored, err := os.ReadFile("testdata/member-c69c8e81")
	if err != nil {
		t.Fatal(err)
	}
	d := &Dir{path: t.TempDir(), lockID: lockID{Boot: "boot", Device: 1, Inode: 2}}
	file := filepath.Join(d.path, "member")
	err = os.WriteFile(file, stored, 0o600)
	if got := d.Predecessor(); err != nil || got != "m" {
		t.Errorf("the predecessor is %q: %v", got, err)
	}
	err = d.SetMember("m")
	if err != nil {
		t.Fatal(err)
	}
	written, err := os.ReadFile(file)
	if err != nil || string(written) != string(stored) {
		t.Errorf("wrote %s, want %s: %v", written, stored, err)
	}
}
