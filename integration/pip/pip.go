// Package pip installs Python packages into KOLK_CACHE, once for each machine.
package pip

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/kolkstreams/kolk/integration/maven"
)

// Install returns the directory for PYTHONPATH that has a version of a package. name may have
// extras, as in "confluent-kafka[avro]". pins are the versions of the packages that it needs, such
// as "idna==3.22". Install needs python3 with pip.
func Install(ctx context.Context, name, version string, pins ...string) (dir string, err error) {
	cache, err := maven.CacheDir()
	if err != nil {
		return "", err
	}
	tag, err := python(ctx, "-c", "import sys; print(sys.implementation.cache_tag)")
	if err != nil {
		return "", err
	}
	dir = filepath.Join(cache, strings.NewReplacer("[", "-", ",", "-", "]", "").Replace(name)+"-"+version+"-"+tag)
	if len(pins) > 0 {
		dir += fmt.Sprintf("-%08x", crc32.ChecksumIEEE([]byte(strings.Join(pins, " "))))
	}
	if _, err := os.Stat(dir); err == nil {
		return dir, nil
	}
	aside := fmt.Sprint(dir, "-installing-", os.Getpid()) // an interrupted one must not look finished
	defer os.RemoveAll(aside)
	args := []string{"-m", "pip", "install", "--quiet", "--only-binary", ":all:", "--target", aside, name + "==" + version}
	if _, err := python(ctx, append(args, pins...)...); err != nil {
		return "", err
	}
	if err := os.Rename(aside, dir); err != nil && !errors.Is(err, fs.ErrExist) {
		return "", err
	}
	return dir, nil
}

func python(ctx context.Context, args ...string) (output string, err error) {
	cmd := exec.CommandContext(ctx, "python3", args...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%v: %w\n%s", cmd, err, out)
	}
	return strings.TrimSpace(string(out)), nil
}
