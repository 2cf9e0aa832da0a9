package container

import (
	"slices"
	"strings"
)

// mount is a mounted hierarchy of cgroups.
type mount struct {
	root, point string
	fsType      string
	options     []string // in version 1, they include the controllers
}

// cgroupMounts returns the cgroups in a mountinfo file. It skips the lines of other file systems,
// which can have any length, and spaces in their options. procfs refuses such a file as a whole.
func cgroupMounts(mountinfo string) (mounts []mount) {
	for line := range strings.SplitSeq(mountinfo, "\n") {
		before, after, _ := strings.Cut(line, " - ")
		place, system := strings.Split(before, " "), strings.Split(after, " ")
		if len(place) < 5 || len(system) < 3 || !slices.Contains([]string{"cgroup", "cgroup2"}, system[0]) {
			continue
		}
		mounts = append(mounts, mount{root: unescape(place[3]), point: unescape(place[4]), fsType: system[0],
			options: strings.Split(system[2], ",")})
	}
	return mounts
}
