//go:build scenarios

package hosting

import (
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/commandtest"
)

func TestResetAndRestoresWorkWithSmallOffsetMetadata(t *testing.T) {
	onProfile(t, apptest.EventHubs, 1, func(w *rented) {
		w.declare = countEvents
		count := func(step string) {
			instance := w.start(w.config()).Ready()
			w.send(3, 1)
			w.expect(step, "totals")
			w.OK(instance.Stop())
		}
		dir := w.T.TempDir()
		count("start")
		w.run("savepoint create --execute", dir)
		w.run("reset --execute")
		count("reset")
		w.run("savepoint restore --replace --execute", dir)
		count("restore --replace")
		w.run("reset --execute")
		w.run("savepoint restore --execute", dir)
		count("restore")
	})
}

// The padding keeps old releases from starting, so only a refusal of the brokers may remove it.
func TestLockOfAnUnfinishedResetIsPaddedWhereItFits(t *testing.T) {
	for _, p := range []apptest.Profile{apptest.MSKProvisioned, apptest.EventHubs} {
		onProfile(t, p, 1, func(w *rented) {
			w.declare = countEvents
			first := w.start(w.config()).Ready()
			w.send(3, 1)
			w.expect("start", "totals")
			w.OK(first.Stop())
			var isDenied atomic.Bool
			isDenied.Store(true)
			w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.DeleteTopics}, Err: kerr.PolicyViolation, Count: -1,
				When: func(kmsg.Request) bool { return isDenied.Load() }})
			w.exits(1, "reset --execute").Says("POLICY_VIOLATION")

			offsets, err := w.Admin.FetchOffsets(w.T.Context(), "app")
			w.OK(err)
			length := len(offsets["events"][0].Metadata)
			if isPadded := length == meta.MaxMeta; isPadded != (p.Name == apptest.MSKProvisioned.Name) {
				w.T.Errorf("%s: the lock has %d bytes", p.Name, length)
			}
			commandtest.Words(w.T, fmt.Sprint(w.start(w.config()).Started())).Says("`reset` has not finished")

			isDenied.Store(false)
			w.run("reset --execute")
			w.start(w.config()).Ready()
			w.send(3, 1)
			w.expect("reset", "totals")
		})
	}
}
