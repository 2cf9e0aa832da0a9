// Package container finds the limits of the process's cgroup, and fits an instance into them.
package container

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/procfs"
)

// RootEnv names a variable with a directory that stands for "/": see package cgrouptest. It does
// not begin with KOLK_, because it is no setting.
const RootEnv = "KOLKTEST_CGROUP_ROOT"

// Limits are the lowest limits of a cgroup and its parents. Zero means no limit.
type Limits struct {
	Memory int64 // bytes
	CPUs   int64 // the quota, rounded up
}

// Detect returns the limits of this process; after an error, those that it could read.
func Detect() (Limits, error) { return read(cmp.Or(os.Getenv(RootEnv), "/")) }

// reader reads the files of cgroups, and keeps the errors.
type reader struct {
	root   string
	groups []procfs.Cgroup
	mounts []mount
	err    error
}

func read(root string) (l Limits, _ error) {
	r := reader{root: root}
	if err := r.open(); errors.Is(err, fs.ErrNotExist) { // a system without cgroups
		return l, nil
	} else if err != nil {
		return l, err
	}
	for _, dir := range r.dirs("memory") {
		// Above memory.high the kernel all but stops the process. Version 1 also tells the limit of
		// parents that the container cannot see.
		l.Memory = lowest(l.Memory, r.number(dir, "memory.max", 0), r.number(dir, "memory.high", 0),
			r.number(dir, "memory.limit_in_bytes", 0), r.named(dir, "memory.stat", "hierarchical_memory_limit"))
	}
	for _, dir := range r.dirs("cpu") {
		quota := lowest(r.number(dir, "cpu.max", 0), r.number(dir, "cpu.cfs_quota_us", 0))
		if period := lowest(r.number(dir, "cpu.max", 1), r.number(dir, "cpu.cfs_period_us", 0)); period > 0 {
			l.CPUs = lowest(l.CPUs, (quota+period-1)/period)
		}
	}
	return l, r.err
}

func (r *reader) open() error {
	proc, err := procfs.NewFS(filepath.Join(r.root, "proc"))
	if err != nil {
		return err
	}
	self, err := proc.Self()
	if err != nil {
		return err
	}
	r.groups, err = self.Cgroups()
	if err != nil {
		return err
	}
	mountinfo, err := os.ReadFile(filepath.Join(r.root, "proc", "self", "mountinfo"))
	r.mounts = cgroupMounts(string(mountinfo))
	return err
}

// unescape undoes the escapes of paths in mountinfo.
var unescape = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`).Replace

// dirs returns the directories of the cgroup and its visible parents. A controller that version 1
// has is missing in version 2.
func (r *reader) dirs(controller string) (dirs []string) {
	for _, m := range r.mounts {
		has := slices.Contains(m.options, controller)
		for _, g := range r.groups {
			isMounted := m.fsType == "cgroup2" && g.HierarchyID == 0 ||
				m.fsType == "cgroup" && has && slices.Contains(g.Controllers, controller)
			below, ok := strings.CutPrefix(g.Path+"/", strings.TrimSuffix(m.root, "/")+"/")
			if !isMounted || !ok || strings.HasPrefix(below, "../") {
				continue
			}
			for below = path.Clean("/" + below); ; below = path.Dir(below) {
				dirs = append(dirs, filepath.Join(r.root, m.point, below))
				if below == "/" {
					break
				}
			}
		}
	}
	return dirs
}

func (r *reader) words(dir, file string) []string {
	b, err := os.ReadFile(filepath.Join(dir, file))
	if !errors.Is(err, fs.ErrNotExist) {
		r.err = errors.Join(r.err, err)
	}
	return strings.Fields(string(b))
}

// number returns a word of a file as a limit.
func (r *reader) number(dir, file string, index int) int64 {
	words := r.words(dir, file)
	if index >= len(words) || words[index] == "max" || words[index] == "-1" {
		return 0
	}
	n, err := strconv.ParseUint(words[index], 10, 64)
	if err != nil {
		r.err = errors.Join(r.err, fmt.Errorf("%s has %q, which is no limit", filepath.Join(dir, file), words[index]))
	}
	if n >= 1<<62 { // how version 1 says that there is none
		return 0
	}
	return int64(n)
}

// named returns the limit that follows a name.
func (r *reader) named(dir, file, name string) int64 {
	if i := slices.Index(r.words(dir, file), name); i >= 0 {
		return r.number(dir, file, i+1)
	}
	return 0
}

// lowest returns the lowest limit that is not zero, or else zero.
func lowest(limits ...int64) (low int64) {
	for _, n := range limits {
		if n > 0 && (low == 0 || n < low) {
			low = n
		}
	}
	return low
}
