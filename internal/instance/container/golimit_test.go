package container_test

import (
	"runtime/debug"
	"testing"

	"github.com/kolkstreams/kolk/internal/instance/container"
	"github.com/kolkstreams/kolk/internal/testing/cgrouptest"
)

func TestGoLimitThatRaisesDefaultsHasANotice(t *testing.T) {
	for _, c := range []struct {
		limit, goLimit, memory int64
		remedy                 string
	}{
		{512, 460, 0, "set Config.Memory to 128 MiB"},
		{256, 230, 0, "set Config.Memory to 64 MiB and Config.Workers to 8"},
		{256, 100, 0, "set Config.Memory to 50 MiB and Config.Workers to 8"},
		{512, 460, 230, ""},
		{8192, 4096, 0, ""}, // above the default, but within the share
		{0, 4096, 0, ""},
		{512, 0, 0, ""},
	} {
		t.Run("", func(t *testing.T) {
			cgrouptest.Enter(t, c.limit*mib, 0)
			if c.goLimit > 0 {
				debug.SetMemoryLimit(c.goLimit * mib)
			}
			container.LimitGo()
			if n := container.New(c.memory*mib, 0).GoLimitNotice(); n.Remedy != c.remedy {
				t.Errorf("%+v: %+v", c, n)
			}
		})
	}
}
