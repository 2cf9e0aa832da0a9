//go:build scenarios

package deploys

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/topology"
)

// mskServerlessFetch is the largest fetch that MSK Serverless allows, in bytes.
const mskServerlessFetch = 55_000_000

// countAcrossRestart needs a restore, and an input that resumes after a committed leader epoch.
func (w *world) countAcrossRestart() {
	w.T.Helper()
	for n := range int64(2) {
		w.deploy(func(b *topology.Builder) { b.Stream(topic("in")).GroupByKey().Count("totals", few).To(out) })
		w.send("in", "a=x")
		w.expect(counts{"a": n + 1})
	}
}

func TestRestoreStaysWithinTheFetchLimit(t *testing.T) {
	inWorld(t, "restart", func(w *world) {
		w.LimitFetches(mskServerlessFetch)
		w.countAcrossRestart()
	})
}

func TestFetchOfBatchesStaysWithinTheFetchLimit(t *testing.T) {
	inWorld(t, "one batch", func(w *world) {
		w.LimitFetches(mskServerlessFetch)
		w.Send("out", "a=x")
		info := w.Fake.TopicInfo("out")
		leader := w.Client.Broker(int(w.Fake.LeaderFor("out", 0)))
		got, err := cluster.FetchBatches(w.T.Context(), leader, changelog.Range{Topic: "out", ID: info.TopicID}, 1)
		w.OK(err)
		var batch kmsg.RecordBatch
		w.OK(batch.ReadFrom(got.RecordBatches))
		if batch.NumRecords != 1 {
			w.T.Errorf("the batch has %d records, want 1", batch.NumRecords)
		}
	})
}

func TestRestartChecksTheLeaderEpochOnlyWhereTheBrokerCan(t *testing.T) {
	topics := map[string]int32{"in": 1, "out": 1}
	apptest.Run(t, topics, func(w *apptest.World) {
		(&world{World: w}).countAcrossRestart()
	}, apptest.Lacking(kmsg.OffsetForLeaderEpoch))
	apptest.Run(t, topics, func(w *apptest.World) {
		checks := w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.OffsetForLeaderEpoch}, Observe: true, Count: -1})
		(&world{World: w}).countAcrossRestart()
		if checks.Hits() == 0 {
			w.T.Error("the restart did not ask whether the broker has lost records")
		}
	})
}
