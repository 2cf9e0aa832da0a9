package buildinfo

import (
	"runtime/debug"
	"testing"
)

func TestDescriptionNamesTheSourceThatWasBuilt(t *testing.T) {
	const pseudo = "v0.4.1-0.20270102030405-0123456789ab"
	other := &debug.Module{Path: module + "/examples", Version: "v9.0.0"}
	commit := debug.BuildSetting{Key: "vcs.revision", Value: "abc"}
	for want, info := range map[string]debug.BuildInfo{
		"module unknown": {},
		"module v0.5.0":  {Main: debug.Module{Path: module, Version: "v0.5.0"}},
		"module " + pseudo + ", program at commit abc": {
			Deps:     []*debug.Module{other, {Path: module, Version: pseudo}},
			Settings: []debug.BuildSetting{commit, {Key: "vcs.modified", Value: "false"}},
		},
		"module replaced by ../kolk (devel), program at commit abc with local changes": {
			Main:     *other,
			Deps:     []*debug.Module{{Path: module, Version: "v0.0.0", Replace: &debug.Module{Path: "../kolk"}}},
			Settings: []debug.BuildSetting{commit, {Key: "vcs.modified", Value: "true"}},
		},
	} {
		if got := describe(&info); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
