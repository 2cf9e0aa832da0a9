//go:build platforms

package platforms

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/integration/kafka"
)

const emulator = "qemu-aarch64"

// output runs a command that must succeed.
func output(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %v\n%s", cmd, err, out)
	}
	return string(out)
}

// goForARM runs the go command in the root of the repository. Tests run in their short form,
// because emulation is slow.
func goForARM(t *testing.T, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", args...)
	cmd.Dir, cmd.Env = "../..", append(os.Environ(), "GOARCH=arm64", "CGO_ENABLED=0", "KOLKTEST_LONG=0")
	return output(t, cmd)
}

// The demo gets a broker from outside, because under QEMU a program cannot start itself again.
func TestDemoOnARM64(t *testing.T) {
	demo := filepath.Join(t.TempDir(), "flights")
	goForARM(t, "build", "-C", "examples", "-o", demo, "./flights")
	out := output(t, exec.CommandContext(t.Context(), emulator, demo, "-kafka", kafka.Start(t, 1).Seeds()[0]))
	if !strings.Contains(out, "equal to batch: 3565 rows") {
		t.Error("the demo has not confirmed its results")
	}
	t.Log("\n", out)
}

func TestStorageAndSerdesOnARM64(t *testing.T) {
	const startThemselves = "^(TestKill|TestLimitOfTheSystemGivesAnErrorAndLosesNothing)$"
	t.Log("\n", goForARM(t, "test", "-vet=off", "-count=1", "-timeout=1h", "-exec", emulator, "-skip", startThemselves,
		"./store/badgerstore", "./store/memstore", "./internal/state/sst", "./serde/..."))
}
