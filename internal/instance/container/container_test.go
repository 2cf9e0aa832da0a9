package container_test

import (
	"fmt"
	"math"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/instance/container"
	"github.com/kolkstreams/kolk/internal/testing/cgrouptest"
)

const mib = 1 << 20

func TestDetect(t *testing.T) {
	const v2 = "30 20 0:26 / /cg ro - cgroup2 cgroup rw"
	const v1 = "31 20 0:27 /pod /mem ro - cgroup cgroup rw,memory\n32 20 0:28 /pod /cpu ro - cgroup cgroup rw,cpu,cpuacct"
	const inV1 = "2:memory:/pod\n1:cpu,cpuacct:/pod"
	type files = map[string]string
	for _, c := range []struct {
		name, mounts, groups string
		files                files
		memory, cpus         int64
		err                  string
	}{
		{"v2", v2, "0::/", files{"cg/memory.max": "900", "cg/cpu.max": "150 100"}, 900, 2, ""},
		{"v2 without limits", v2, "0::/", files{"cg/memory.max": "max", "cg/cpu.max": "max 100"}, 0, 0, ""},
		{"memory.high", v2, "0::/", files{"cg/memory.max": "900", "cg/memory.high": "800"}, 800, 0, ""},
		{"parent", v2, "0::/a/b", files{"cg/a/b/memory.max": "900", "cg/a/memory.max": "700"}, 700, 0, ""},
		{"outside the namespace", v2, "0::/../b", files{"cg/memory.max": "900"}, 0, 0, ""},
		{"space", strings.Replace(v2, "/cg", `/c\040g`, 1), "0::/", files{"c g/memory.max": "900"}, 900, 0, ""},
		{"v1 beside v2", v1 + "\n" + v2, inV1 + "\n0::/", files{"mem/memory.limit_in_bytes": "900",
			"cpu/cpu.cfs_quota_us": "50", "cpu/cpu.cfs_period_us": "100"}, 900, 1, ""},
		{"v1 without limits", v1, inV1, files{"mem/memory.limit_in_bytes": "9223372036854771712",
			"cpu/cpu.cfs_quota_us": "-1", "cpu/cpu.cfs_period_us": "100"}, 0, 0, ""},
		{"hidden parent", v1, inV1, files{"mem/memory.stat": "rss 1\nhierarchical_memory_limit 700"}, 700, 0, ""},
		{"nonsense", v2, "0::/", files{"cg/memory.max": "much", "cg/cpu.max": "1 1"}, 0, 1, `memory.max has "much"`},
	} {
		dir := t.TempDir()
		t.Setenv(cgrouptest.Env, dir)
		if got, err := container.Detect(); got != (container.Limits{}) || err != nil {
			t.Fatalf("without cgroups: %+v, %v", got, err)
		}
		c.files["proc/1/mountinfo"], c.files["proc/1/cgroup"] = c.mounts, c.groups
		if err := cgrouptest.WriteFiles(dir, c.files); err != nil {
			t.Fatal(err)
		}
		got, err := container.Detect()
		if got.Memory != c.memory || got.CPUs != c.cpus || (err == nil) != (c.err == "") ||
			!strings.Contains(fmt.Sprint(err), c.err) {
			t.Errorf("%s: %+v, %v", c.name, got, err)
		}
	}
}

// enter puts the process into a container on a node with 16 cores.
func TestLimitsOnlyLowerTheDefaults(t *testing.T) {
	for _, c := range []struct {
		limit, stores int64
		cpus, workers int
	}{{0, 512, 0, 16}, {8192, 512, 32, 16}, {1024, 256, 1, 1}, {256, 64, 0, 8}, {64, 16, 4, 2}} {
		cgrouptest.Enter(t, c.limit*mib, c.cpus)
		f := container.New(0, 0)
		if f.Stores() != c.stores*mib || f.Workers() != c.workers || debug.SetMemoryLimit(-1) != math.MaxInt64 {
			t.Errorf("%+v: %d bytes, %d workers, Go's limit %d", c, f.Stores(), f.Workers(), debug.SetMemoryLimit(-1))
		}
		container.LimitGo()
		if got := debug.SetMemoryLimit(-1); c.limit > 0 && got != c.limit*mib/5*4 || container.New(0, 0) != f {
			t.Errorf("%+v: Go's limit is %d, and gives %+v", c, got, container.New(0, 0))
		}
	}
}

func TestChoicesOfTheProgramStay(t *testing.T) {
	cgrouptest.Enter(t, 256*mib, 1)
	t.Setenv("GOMEMLIMIT", "off")
	if container.LimitGo(); debug.SetMemoryLimit(600*mib) != math.MaxInt64 {
		t.Error("GOMEMLIMIT=off was overridden")
	}
	t.Setenv("GOMEMLIMIT", "")
	t.Setenv("GOMAXPROCS", "16")
	container.LimitGo()
	if f := container.New(0, 0); f.Stores() != 300*mib || f.Workers() != 16 {
		t.Errorf("with Go's settings: %d bytes, %d workers", f.Stores(), f.Workers())
	}
	if f := container.New(900*mib, 20); f.Stores() != 900*mib || f.Workers() != 20 {
		t.Errorf("with a Config: %d bytes, %d workers", f.Stores(), f.Workers())
	}
}

func TestNoticeNamesALimitThatIsEnough(t *testing.T) {
	many := container.Load{Tasks: 2000, Stateful: 2000, OnDisk: 2000}
	cgrouptest.Enter(t, 256*mib, 0)
	if n := container.New(0, 0).Notice(container.Load{Tasks: 8, Stateful: 8, OnDisk: 8}); n.Problem != "" {
		t.Errorf("few tasks: %s", n.Problem)
	}
	var enough int64
	if _, err := fmt.Sscanf(container.New(0, 0).Notice(many).Remedy, "raise the limit to %d MiB", &enough); err != nil {
		t.Fatal(err)
	}
	for limit, isSmall := range map[int64]bool{enough: false, enough - 16: true} {
		cgrouptest.Enter(t, limit*mib, 0)
		if n := container.New(0, 0).Notice(many); (n.Problem != "") != isSmall {
			t.Errorf("%d of %d MiB: %q", limit, enough, n.Problem)
		}
	}
}

func TestSmallContainerLeavesEnoughForVerbs(t *testing.T) {
	for limit, want := range map[int64]int64{0: 512, 128: 96, 192: 128, 512: 256, 8192: 512} {
		cgrouptest.Enter(t, limit*mib, 1)
		if f := container.New(0, 0); f.Command() != want*mib {
			t.Errorf("%d MiB: a verb has %d bytes", limit, f.Command())
		}
		if got := container.New(20*mib, 0).Command(); got != 20*mib {
			t.Errorf("%d MiB: a Memory of 20 MiB became %d bytes", limit, got)
		}
	}
}
