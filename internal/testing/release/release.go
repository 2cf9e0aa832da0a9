// Package release compiles today's test programs against the code of the latest release. It needs
// git, and the history of the repository.
package release

import (
	"crypto/sha256"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
)

// latest is the full hash of the latest release: a server gives out a commit by no other name.
// .ci/mixed reads this line.
const latest = "e52e1da4f36e48ff9a051fe53783bf4ea30d5857"

// quickCompile turns optimisations off for the release's own packages. The others keep their flags,
// so those that main has too come from the build cache.
const quickCompile = "-gcflags=github.com/kolkstreams/kolk/...=-N -l -dwarf=false"

// Program says what to compile.
type Program struct {
	// Root is the root of this repository.
	Root string
	// Files are today's sources, by their paths in the release. In each directory that has one of
	// them, the release's own Go files are left out.
	Files map[string]string
	// Command is "build", or "test -c", with further flags. Package is its last argument.
	Command []string
	Package string
}

// Build compiles a program with the release and its dependencies, and returns the binary. Its name
// is the release, a hyphen and a hash. It stays in KOLK_CACHE. release is the beginning of the
// latest release's commit.
func Build(release string, p Program) (string, error) {
	if !strings.HasPrefix(latest, release) {
		return "", fmt.Errorf("%q is not the latest release; see \"Adding a release\" in internal/stored-formats.md", release)
	}
	cache, err := CacheDir()
	if err != nil {
		return "", err
	}
	sum, err := p.hash()
	if err != nil {
		return "", err
	}
	binary := filepath.Join(cache, "upgrade", fmt.Sprintf("%s-%x", release, sum[:6]))
	_, err = os.Stat(binary)
	if err == nil {
		return binary, nil
	}
	// The build cache goes by paths. With one directory for each release, all programs share the
	// compiled library.
	dir := filepath.Join(cache, "upgrade", latest)
	err = CheckOut(p.Root, dir)
	if err != nil {
		return "", err
	}
	return binary, p.compile(dir, binary)
}

// CacheDir returns the directory for what tests fetch and build.
func CacheDir() (string, error) {
	if dir := os.Getenv("KOLK_CACHE"); dir != "" {
		return filepath.Abs(dir)
	}
	dir, err := os.UserCacheDir()
	if err != nil {
		return "", fmt.Errorf("find a cache directory: %w; name one with KOLK_CACHE", err)
	}
	return filepath.Join(dir, "kolk"), nil
}

func (p Program) hash() (sum [sha256.Size]byte, err error) {
	texts := make(map[string][]byte)
	for to, from := range p.Files {
		texts[to], err = os.ReadFile(from)
		if err != nil {
			return sum, err
		}
	}
	return sha256.Sum256(fmt.Append(nil, runtime.Version(), runtime.GOOS, runtime.GOARCH, p.Command, texts)), nil
}

// compile builds the program in the checkout dir, which it does not change.
func (p Program) compile(dir, binary string) error {
	overlay, err := p.overlay(dir)
	if err != nil {
		return err
	}
	unfinished := fmt.Sprint(binary, ".", os.Getpid())
	overlayFile := unfinished + ".json"
	err = os.WriteFile(overlayFile, overlay, 0o644)
	if err != nil {
		return err
	}
	defer os.Remove(overlayFile)
	flags := []string{"-buildvcs=false", quickCompile, "-ldflags=-w", "-overlay", overlayFile, "-o", unfinished}
	err = run(dir, "go", slices.Concat(p.Command, flags, []string{p.Package})...)
	if err != nil {
		return err
	}
	return os.Rename(unfinished, binary)
}

// overlay returns the file for the go command's flag -overlay.
func (p Program) overlay(dir string) ([]byte, error) {
	replace := make(map[string]string)
	for to := range p.Files {
		own, err := filepath.Glob(filepath.Join(dir, filepath.Dir(to), "*.go"))
		if err != nil {
			return nil, err
		}
		for _, path := range own {
			replace[path] = ""
		}
	}
	for to, from := range p.Files {
		path, err := filepath.Abs(from)
		if err != nil {
			return nil, err
		}
		replace[filepath.Join(dir, to)] = path
	}
	return json.Marshal(map[string]any{"Replace": replace})
}

// CheckOut creates a directory with the files of the latest release, unless it exists. root is the
// root of this repository.
func CheckOut(root, dir string) error {
	_, err := os.Stat(dir)
	if err == nil {
		return nil
	}
	if run(root, "git", "cat-file", "-e", latest) != nil {
		err = run(root, "git", "fetch", "origin", latest)
		if err != nil {
			return fmt.Errorf("this clone lacks the release %s; run: git fetch --unshallow origin\n%w", latest, err)
		}
	}
	unfinished := fmt.Sprint(dir, ".", os.Getpid())
	archive := unfinished + ".tar"
	defer os.RemoveAll(unfinished)
	defer os.Remove(archive)
	err = os.MkdirAll(unfinished, 0o755)
	if err != nil {
		return err
	}
	err = run(root, "git", "archive", "-o", archive, latest)
	if err != nil {
		return err
	}
	err = run(unfinished, "tar", "-xf", archive)
	if err != nil {
		return err
	}
	err = os.Rename(unfinished, dir)
	if errors.Is(err, fs.ErrExist) {
		return nil // another process was first
	}
	return err
}

func run(dir, name string, args ...string) error {
	cmd := exec.Command(name, args...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "GIT_TERMINAL_PROMPT=0")
	out, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Errorf("%v: %w\n%s", cmd, err, out)
	}
	return nil
}
