//go:build measuring

package bench

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// The program is that of the commit, whatever the files of the clone are now.
func TestBuildBase(t *testing.T) {
	root := t.TempDir()
	from := filepath.Join(root, "integration")
	write := func(name, text string) {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(from, name)), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(from, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	write("go.mod", "module example.com/base\n")
	write("cmd/contender/main.go", `package main; func main() { print("before") }`)
	for _, args := range []string{"init", "add .", "-c user.name=test -c user.email=test@example.com commit -m first"} {
		if out, err := exec.Command("git",
			append([]string{"-C", root}, strings.Fields(args)...)...).CombinedOutput(); err != nil {
			t.Fatalf("git %s: %v\n%s", args, err, out)
		}
	}
	write("cmd/contender/main.go", `package main; func main() { print("now") }`)

	c, err := BuildBase(t.Context(), from, "HEAD", t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command(c.command[0]).CombinedOutput(); err != nil || string(out) != "before" {
		t.Errorf("the program says %q, %v", out, err)
	}
	if _, err := BuildBase(t.Context(), from, "nothing", t.TempDir()); err == nil ||
		!strings.Contains(err.Error(), `commit "nothing": git archive`) {
		t.Errorf("an unknown commit: %v", err)
	}
}
