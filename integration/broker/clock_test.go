package broker_test

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/twmb/franz-go/pkg/kadm"
)

// An instance asks again under the same id, so the first transaction must have ended.
func TestBrokerTellsItsTime(t *testing.T) {
	k := kafka.Shared(t)
	app, cl := k.Name(t), k.Client(t)
	c := &cluster.Cluster{Config: cluster.Config{Application: app}, Client: cl, Admin: kadm.NewClient(cl)}
	for range 2 {
		at, err := c.BrokerTime(t.Context(), app+"-clock")
		if off := time.Since(time.UnixMilli(at)).Abs(); err != nil || off > time.Minute {
			t.Fatalf("the broker's clock is off by %v: %v", off, err)
		}
	}
}
