// Package maven runs the mvn found on PATH: it fetches the jars of a small pom.xml, and compiles
// the Java sources beside it.
//
// Results are kept in a cache outside the repository and named by the hash of what they were made
// from: the same content never starts Maven twice, changed content never meets old classes, and
// builds that run at the same time do not disturb each other.
package maven

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/kolkstreams/kolk/internal/testing/release"
)

// ErrMissing is in the error of Build when java or mvn is not there. Its text says how to install
// them.
var ErrMissing = errors.New("a JDK (25 or later) and Maven are needed; on Debian and Ubuntu: " +
	"apt-get install openjdk-25-jdk-headless maven; " +
	"on macOS: brew install openjdk maven; KAFKA=host:port names a running cluster, " +
	"for all but the tests that stop brokers")

// CacheDir is where jars and binaries are kept between runs: KOLK_CACHE, or the folder kolk in the
// user's cache directory.
func CacheDir() (string, error) { return release.CacheDir() }

// Build fetches the dependencies of a project, compiles its sources if it has any, and returns a
// Java class path of both. The project is a pom.xml with what lies beside it. The result is kept
// below cacheDir under the given name.
func Build(ctx context.Context, cacheDir, name string, project fs.FS) (classpath string, err error) {
	args := []string{"dependency:copy-dependencies", "-DoutputDirectory=libs"}
	if _, err := fs.Stat(project, "src"); err == nil {
		args = append(args, "compile")
	}
	dir, err := Run(ctx, cacheDir, name, project, args...)
	if err != nil {
		return "", err
	}
	return filepath.Join(dir, "target", "classes") + string(os.PathListSeparator) + filepath.Join(dir, "libs", "*"), nil
}

// Run runs Maven with the arguments in a copy of the project, and returns the copy's folder. It is
// kept below cacheDir under the given name.
func Run(ctx context.Context, cacheDir, name string, project fs.FS, args ...string) (dir string, err error) {
	for _, tool := range []string{"java", "mvn"} {
		if _, err := exec.LookPath(tool); err != nil {
			return "", fmt.Errorf("%s is not on PATH: %w (%w)", tool, ErrMissing, err)
		}
	}
	key, err := hash(project, args)
	if err != nil {
		return "", err
	}
	dir = filepath.Join(cacheDir, name+"-"+key)
	if _, err := os.Stat(dir); err == nil {
		return dir, nil
	}
	if err := os.MkdirAll(cacheDir, 0o755); err != nil {
		return "", err
	}
	// Built aside and renamed when whole, so that a build that was interrupted leaves nothing that
	// looks finished.
	aside, err := os.MkdirTemp(cacheDir, name+"-building-")
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(aside)) }()
	if err := os.CopyFS(aside, project); err != nil {
		return "", err
	}
	cmd := exec.CommandContext(ctx, "mvn", append([]string{"-q", "-B"}, args...)...)
	cmd.Dir = aside
	// Maven ends before the JVM's optimising compiler pays off.
	// The user's options replace QuickJVM, because a JVM refuses two choices of a collector.
	options := cmp.Or(os.Getenv("MAVEN_OPTS"), strings.Join(QuickJVM(), " "))
	cmd.Env = append(os.Environ(), "MAVEN_OPTS=-XX:TieredStopAtLevel=1 "+options)
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("mvn in %s: %w\n%s", aside, err, out)
	}
	if err := os.Rename(aside, dir); err != nil && !errors.Is(err, fs.ErrExist) { // another process may have been first
		return "", err
	}
	return dir, nil
}

// hash names what Maven is to do with which files.
func hash(project fs.FS, args []string) (string, error) {
	h := sha256.New()
	fmt.Fprintf(h, "%q\n", args)
	err := fs.WalkDir(project, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		content, err := fs.ReadFile(project, name)
		fmt.Fprintf(h, "%q %d\n", name, len(content))
		h.Write(content)
		return err
	})
	return fmt.Sprintf("%x", h.Sum(nil))[:12], err
}
