// Package buildinfo says from which source a program was built. kolk.Version alone does not: it is
// the same for all commits between two releases.
package buildinfo

import (
	"cmp"
	"runtime/debug"
	"sync"
)

const module = "github.com/kolkstreams/kolk"

// Describe returns the version of kolk's module, which is a tag or ends with a commit, and the
// program's own commit, as far as Go has stamped them into the binary.
func Describe() string { return describe(read()) }

// Stamp returns the program's own commit. It is empty if Go has stamped none into the binary.
func Stamp() string { return stamp(read()) }

var read = sync.OnceValue(func() *debug.BuildInfo {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return new(debug.BuildInfo)
	}
	return info
})

func describe(info *debug.BuildInfo) string {
	text := "module " + cmp.Or(moduleVersion(info), "unknown")
	if setting(info, "vcs.revision") != "" {
		text += ", program at " + stamp(info)
	}
	return text
}

func stamp(info *debug.BuildInfo) string {
	commit := setting(info, "vcs.revision")
	switch {
	case commit != "" && setting(info, "vcs.modified") == "true":
		return "commit " + commit + " with local changes"
	case commit != "":
		return "commit " + commit
	}
	return ""
}

func moduleVersion(info *debug.BuildInfo) string {
	if info.Main.Path == module {
		return info.Main.Version
	}
	for _, m := range info.Deps {
		if m.Path != module {
			continue
		}
		if m.Replace != nil { // the required version says nothing about the code that was built
			return "replaced by " + m.Replace.Path + " " + cmp.Or(m.Replace.Version, "(devel)")
		}
		return m.Version
	}
	return ""
}

func setting(info *debug.BuildInfo, key string) string {
	for _, s := range info.Settings {
		if s.Key == key {
			return s.Value
		}
	}
	return ""
}
