//go:build scenarios

package apptest

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/testing/tier"
)

func TestUnreadableStoreIsSetAsideIfItIsTheLastCopy(t *testing.T) {
	t.Parallel()
	const crashed = `{"format":3,"state":"RUNNING","boot":"an earlier one","memtable":524288}`
	intact := func(*incident, string) {}
	refilled := func(x *incident, _ string) {
		x.reset()
		x.version(x.b, x.Config("app"), "c=c", "d=d")
	}
	truncated := func(x *incident, _ string) {
		x.deleteRecords("app-counts-changelog")
		x.refused("has lost its records before offset 3")
		x.c.AllowMovedOffsets = true
	}
	noLabel := func(x *incident, dir string) { x.OK(os.Remove(filepath.Join(dir, "LABEL"))) }
	for name, c := range map[string]struct {
		file, content string
		then          func(x *incident, dir string)
		isLast        bool
	}{
		"crash, intact changelog":    {"STATE", crashed, intact, false},
		"crash, new changelog":       {"STATE", crashed, refilled, true},
		"damage, new changelog":      {"rows/MANIFEST", "x", refilled, true},
		"damage, lost records":       {"STATE", "x", truncated, true},
		"no label, intact changelog": {"STATE", crashed, noLabel, false},
		"no label, new changelog":    {"STATE", crashed, func(x *incident, dir string) { noLabel(x, dir); x.reset() }, true},
		"unused, new changelog": {"STATE", crashed, func(x *incident, dir string) {
			x.reset()
			x.OK(os.Rename(dir, filepath.Join(filepath.Dir(dir), "~counts_9")))
			r := x.Start(x.b, x.c).Ready()
			x.Until(61*time.Minute, func() bool { return noticeSays(r.App.Health(), "last copy") })
			x.OK(r.Stop())
		}, true},
	} {
		if !tier.IsLong() && name != "crash, new changelog" {
			continue
		}
		t.Run(name, func(t *testing.T) {
			withIncident(t, counting(), func(x *incident) {
				dir := filepath.Join(x.c.StateDir, "app", "tasks", "counts_0")
				before, err := os.ReadFile(filepath.Join(dir, c.file))
				x.OK(err)
				mark, err := os.ReadFile(filepath.Join(dir, "STATE"))
				x.OK(err)
				x.OK(os.WriteFile(filepath.Join(dir, c.file), []byte(c.content), 0o644))
				c.then(x, dir)
				if h := x.run(); noticeSays(h, "last copy") != c.isLast {
					x.T.Fatalf("notices %v", h.Notices)
				}
				if !c.isLast {
					x.equalsBatch("aab")
					return
				}
				kept, _ := filepath.Glob(filepath.Join(x.c.StateDir, "app", "aside", "*", "counts_*"))
				for _, dir := range kept { // a repair brings the rows back
					x.OK(os.WriteFile(filepath.Join(dir, c.file), before, 0o644))
					x.OK(os.WriteFile(filepath.Join(dir, "STATE"), mark, 0o644))
				}
				x.isSetAside(x.c.StateDir)
			})
		})
	}
}
