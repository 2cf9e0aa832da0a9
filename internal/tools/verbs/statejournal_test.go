//go:build scenarios

package verbs_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/testing/shoptest"
)

func TestStateCorrectionIsRefusedIfItsJournalCannotBeCreated(t *testing.T) {
	stateOfShop(t, func(r *stateRig) {
		var s shoptest.Shop
		r.run("a")
		totalsBecome(r.w, s, produce(r.w, s.Plans(), s.Events(0, 10)))
		fault := r.w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.CreateTopics}, Topic: "shop-control-topic",
			Err: kerr.TopicAuthorizationFailed, Count: -1})
		r.correct(3, "erase", "totals", "c0").says("shop-control-topic", "--create")
		fault.Remove()
		r.correct(0, "erase", "totals", "c0").says("Committed")
	})
}
