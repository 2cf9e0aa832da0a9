//go:build linux || darwin

package statedir

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

func TestOnlyTheSameLockHasAPredecessor(t *testing.T) {
	ok := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	// run checks the predecessor, and leaves the member "m" behind.
	run := func(what, root, want string, change func(*lockID)) {
		d, err := Open(root, "app", new(graph.Graph))
		ok(err)
		defer d.Close()
		if got := d.Predecessor(); got != want {
			t.Errorf("%s: the predecessor is %q, want %q", what, got, want)
		}
		change(&d.lockID)
		ok(d.SetMember("m"))
	}
	root, copied, keep := t.TempDir(), t.TempDir(), func(*lockID) {}
	run("no directory", "", "", keep)
	run("first start", root, "", keep)
	ok(os.CopyFS(copied, os.DirFS(root)))
	run("copy", copied, "", keep)
	run("restart", root, "m", func(id *lockID) { id.Boot = "another" })
	run("another machine", root, "", func(id *lockID) { id.Device++ })
	run("snapshot of the volume", root, "", keep)
	ok(os.Truncate(filepath.Join(root, "app", "member"), 20))
	run("torn file", root, "", keep)
}
