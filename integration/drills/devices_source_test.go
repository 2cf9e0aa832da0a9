//go:build drills

package drills

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const devicesDir = "../../examples/devices"

// The drill runs by the wall clock, so it shortens the example's durations to these.
const (
	connectorLag = 10 * time.Second
	maxOffline   = 10 * time.Second
	silentAfter  = 5 * time.Second
	energyWindow = 5 * time.Second
	maxAhead     = 2 * time.Second // also the grace period
	closeIdle    = 15 * time.Second
)

// devicesEdits are pairs of a text in the example and its replacement. Flags stand for later
// builds, so that one binary is enough.
var devicesEdits = [][2]string{
	{"connectorLag = 30 * time.Second", "connectorLag = " + inGo(connectorLag)},
	{"maxOffline   = 5 * time.Minute", "maxOffline = " + inGo(maxOffline)},
	{"silentAfter  = 2 * time.Minute", "silentAfter = " + inGo(silentAfter)},
	{"window.Tumbling(5*time.Minute)", "window.Tumbling(" + inGo(energyWindow) + ").Grace(" + inGo(maxAhead) + ")"},
	{"CloseIdle: maxOffline + time.Minute", "CloseIdle: " + inGo(closeIdle) + ", MaxAhead: " + inGo(maxAhead)},
	{"Topology: build,", "Topology: build, NoSideEffects: true,"},

	{"import (", `import ("flag"`},
	{"func main()", `
		var (
			hasOutages      = flag.Bool("outages", false, "count how often each meter falls silent")
			hasRepartition  = flag.Bool("repartition", false, "read the readings through a repartition topic")
			hasWrongEnergy  = flag.Bool("wrong-energy", false, "a bug: a reading loses its thousands")
			hasWrongOutages = flag.Bool("wrong-outages", false, "a bug: an outage counts twice")
		)

		func countOutage(_ string, _ time.Time, n int64) int64 {
			if *hasWrongOutages {
				return n + 2
			}
			return n + 1
		}

		func main()`},
	{"sorted := b.Stream(readings, misdated).", `
		input := b.Stream(readings, misdated)
		if *hasRepartition {
			input = input.Repartition("readings-sorted", topology.Partitions(4))
		}
		sorted := input.`},
	{`sorted.Process("watch"`, `alerts := sorted.Process("watch"`},
	{".To(silent)", `
		alerts.To(silent)
		if *hasOutages {
			alerts.GroupByKey().Aggregate("outages", serde.Int64(), store.FiniteKeys(100_000), countOutage).
				To(topology.JSONTopic[int64]("meter-outages"))
		}`},
	{"return u.Site, u.Wh", `
		if *hasWrongEnergy {
			u.Wh %= 1000
		}
		return u.Site, u.Wh`},
}

func inGo(d time.Duration) string { return fmt.Sprintf("time.Duration(%d)", d) }

// editDevices returns the path of a copy of the example's source that has all edits.
func editDevices(t *testing.T) string {
	original, err := os.ReadFile(filepath.Join(devicesDir, "main.go"))
	if err != nil {
		t.Fatal(err)
	}
	source := string(original)
	for _, edit := range devicesEdits {
		if n := strings.Count(source, edit[0]); n != 1 {
			t.Fatalf("examples/devices/main.go has %#q %d times, want once; adapt devicesEdits", edit[0], n)
		}
		source = strings.Replace(source, edit[0], edit[1], 1)
	}
	path := filepath.Join(t.TempDir(), "main.go")
	if err := os.WriteFile(path, []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}
