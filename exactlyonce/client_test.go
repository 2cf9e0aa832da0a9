package exactlyonce

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestOldTransactionsOnANewBrokerUseOldRequests(t *testing.T) {
	b, c := newBench(t), newCounter(0)
	lower := kadm.FeatureUpdate{Feature: "transaction.version", MaxVersionLevel: 1, UpgradeType: 2}
	if _, err := kadm.NewClient(b.admin).UpdateFeatures(t.Context(), false, lower); err != nil {
		t.Fatal(err)
	}
	old := b.k.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.TxnOffsetCommit}, Observe: true,
		When: func(req kmsg.Request) bool { return req.GetVersion() == 4 }})
	c.d = b.open(b.config(), c)
	c.take(t.Context(), "a")
	if want(t, c.d.Commit(t.Context()), Committed); old.Hits() != 1 {
		t.Error("TxnOffsetCommit was not sent in version 4")
	}
}
