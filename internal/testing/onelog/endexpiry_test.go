//go:build scenarios

package onelog

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

// driverFailure keeps the failure of a driver, which then does nothing more.
type driverFailure struct {
	testing.TB
	text string
}

func (f *driverFailure) Fatalf(format string, args ...any) { f.text += fmt.Sprintf(format, args...) }

// The topic "other" has no watermark, so it ends only after the operators before it are empty. The
// TTL waits for that, and keeps the suppressed row back. End must not succeed without that row.
func TestEndFailsIfResultsWaitForATopicWhichEndsLater(t *testing.T) {
	declare := func(b *topology.Builder) {
		table := b.Table("rows", rows, store.TTL(40*minute))
		table.Suppress("calm", topology.UntilTimeLimit(10*minute)).MapValues(number).To(out)
		b.Stream(in).InOrder("sorted", minute).To(other)
		b.Stream(other).JoinTable(table, func(e, _ event) string { return e.Kind }).To(out)
	}
	failure := &driverFailure{TB: t}
	d := topologytest.New(failure, build(t, declare)) // only NewUnordered builds it
	d.Input(rows).Send("a", event{N: 1, At: d.At(-day)})
	d.Input(in).Send("a", event{Kind: "order", At: d.At(second - day)})
	if failure.text != "" {
		t.Fatalf("before the end: %s", failure.text)
	}
	d.End()
	if want := `operator "calm" still holds results that are due`; !strings.Contains(failure.text, want) {
		t.Errorf("the failure is %q, want %q", failure.text, want)
	}
}
