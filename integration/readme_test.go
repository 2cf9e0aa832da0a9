package integration_test

import (
	"os"
	"path"
	"regexp"
	"strings"
	"testing"
)

func TestReadmeHasALineForEachFolder(t *testing.T) {
	read := func(name string) string {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	readme, makefile := read("README.md"), read("../Makefile")
	listed := map[string]bool{"cmd": true, "bin": true, "measured": true} // Git ignores the last two
	row := regexp.MustCompile("(?m)^\\| `(.+?)` \\| (?:server|check|measurement|tool).* \\| `make ")
	for _, m := range row.FindAllStringSubmatch(readme, -1) {
		listed[m[1]] = true
		if _, err := os.Stat(m[1]); err != nil {
			t.Errorf("README.md lists a folder that is gone: %v", err)
		}
	}
	for _, parent := range []string{".", "cmd"} {
		entries, err := os.ReadDir(parent)
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range entries {
			folder, isHidden := path.Join(parent, e.Name()), strings.HasPrefix(e.Name(), ".")
			if e.IsDir() && !isHidden && !listed[folder] {
				t.Errorf("README.md lacks %s; add a line with its kind and its make target", folder)
			}
		}
	}
	for _, m := range regexp.MustCompile("`make ([a-z]+)").FindAllStringSubmatch(readme, -1) {
		if !strings.Contains(makefile, "\n"+m[1]+":") {
			t.Errorf("README.md names the target %s, which the Makefile lacks", m[1])
		}
	}
}
