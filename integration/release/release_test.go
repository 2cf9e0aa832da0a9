package release

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// The target that FAIL names fails.
const makefile = `checks:
	@test "$(FAIL)" != $@
edit:
	@echo more >>CHANGELOG.md
apidiff:
	@test "$(FAIL)" != $@ && touch api-$(RECORD)
installs:
	@test "$(FAIL)" != $@ && git show $(REVISION):version.go | grep -q '"1.2.0"'
`

type repository struct {
	t   *testing.T
	dir string
}

func newRepository(t *testing.T) repository {
	r := repository{t, t.TempDir()}
	script, err := os.ReadFile("../../.ci/release")
	if err != nil {
		t.Fatal(err)
	}
	r.ok("mkdir .ci && git init -b main && git config user.name test && git config user.email test@example.com")
	for name, text := range map[string]string{".ci/release": string(script), "Makefile": makefile,
		"version.go": "const Version = \"1.2.0-dev\"\n", "CHANGELOG.md": "## Unreleased\n"} {
		if err := os.WriteFile(filepath.Join(r.dir, name), []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	r.ok("git add . && git commit -m first")
	return r
}

func (r repository) run(line string) (string, error) {
	cmd := exec.Command("bash", "-c", line)
	cmd.Dir = r.dir
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "CHECKS=checks"}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (r repository) ok(line string) string {
	r.t.Helper()
	out, err := r.run(line)
	if err != nil {
		r.t.Fatalf("%s: %v\n%s", line, err, out)
	}
	return out
}

func TestReleaseEndsOnATaggedCommit(t *testing.T) {
	r := newRepository(t)
	r.ok(".ci/release")
	got := r.ok("git describe; git log --format=%s; git status --porcelain; cat version.go CHANGELOG.md; git ls-files api*")
	const want = `^v1.2.0\nrelease 1.2.0\nfirst\nconst Version = "1.2.0"\n## 1.2.0 - \d{4}-\d\d-\d\d\napi-v1.2.0\n$`
	if !regexp.MustCompile(want).MatchString(got) {
		t.Errorf("the repository has:\n%s", got)
	}
}

func TestFailedReleaseLeavesNoCommitAndNoTag(t *testing.T) {
	for _, c := range []struct{ before, variables, says string }{
		{"", "FAIL=checks", "checks] Error"},
		{"", "FAIL=apidiff", "apidiff] Error"},
		{"", "FAIL=installs", "installs] Error"},
		{"", "CHECKS=edit", "changed during the checks"},
		{"touch new", "", "has changes"},
		{"git switch -c other", "", "not the branch main"},
		{"git tag v1.2.0", "", "v1.2.0 exists"},
		{".ci/release", "", "does not end in -dev"},
	} {
		t.Run(c.says, func(t *testing.T) {
			const state = "git show-ref && cat version.go"
			r := newRepository(t)
			r.ok(c.before)
			before := r.ok(state)
			if out, err := r.run(c.variables + " .ci/release"); err == nil || !strings.Contains(out, c.says) {
				t.Errorf("error %v, and the output:\n%s", err, out)
			}
			if after := r.ok(state); after != before {
				t.Errorf("the repository had:\n%s\nand now has:\n%s", before, after)
			}
		})
	}
}
