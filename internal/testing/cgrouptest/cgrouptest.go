// Package cgrouptest gives kolk the limits of a container through plain files. Nothing enforces
// them.
package cgrouptest

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/kolkstreams/kolk/internal/instance/container"
)

// Env is the variable that must name the directory, in this process or in a child.
const Env = container.RootEnv

// Write fills an empty directory with a cgroup of version 2. Zero means no limit.
func Write(dir string, memory int64, cpus int) error {
	files := map[string]string{
		"proc/1/cgroup":    "0::/",
		"proc/1/mountinfo": "30 20 0:26 / /sys/fs/cgroup ro - cgroup2 cgroup rw",
	}
	if memory > 0 {
		files["sys/fs/cgroup/memory.max"] = fmt.Sprint(memory)
	}
	if cpus > 0 {
		files["sys/fs/cgroup/cpu.max"] = fmt.Sprint(cpus*100000, 100000)
	}
	return WriteFiles(dir, files)
}

// WriteFiles fills an empty directory with files by their paths. The process is proc/1.
func WriteFiles(dir string, files map[string]string) error {
	for name, text := range files {
		file := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(file, []byte(text+"\n"), 0o644); err != nil {
			return err
		}
	}
	return os.Symlink("1", filepath.Join(dir, "proc", "self"))
}
