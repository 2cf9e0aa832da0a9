package container_test

import (
	"fmt"
	"math"
	"runtime/debug"
	"testing"

	"github.com/kolkstreams/kolk/internal/instance/container"
	"github.com/kolkstreams/kolk/internal/testing/cgrouptest"
)

const mib = 1 << 20

func TestLimitOfThisMachineCanBeRead(t *testing.T) {
	t.Setenv(container.LimitEnv, "")
	if f := container.New(0, 0); f.Err != nil || f.Memory < 0 {
		t.Errorf("the limit is %d: %v", f.Memory, f.Err)
	}
}

func TestLimitsOnlyLowerTheDefaults(t *testing.T) {
	for _, c := range []struct {
		limit, stores int64
		cpus, workers int
	}{{0, 512, 0, 16}, {8192, 512, 16, 16}, {1024, 256, 2, 2}, {256, 64, 0, 8}, {64, 16, 4, 2}} {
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
	cgrouptest.Enter(t, 256*mib, 0)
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
