package apptest

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/kolkstreams/kolk/internal/cluster"
)

// Profile imitates the limits that a hosted service publishes. It was not compared with the service
// itself. The codes of refusals are guesses, unless the service documents them.
type Profile struct {
	Name string
	// Kafka has the options that the service tells its clients to set.
	Kafka []kgo.Opt

	versions kfake.Opt    // nil for the newest
	limit    func(*World) // may be nil
}

// Run is the package's Run on a broker with the profile. The topics are created under its limits.
func (p Profile) Run(t *testing.T, topics map[string]int32, body func(w *World)) {
	t.Helper()
	var opts []kfake.Opt
	if p.versions != nil {
		opts = append(opts, p.versions)
	}
	Run(t, nil, func(w *World) {
		if p.limit != nil {
			p.limit(w)
		}
		for name, partitions := range topics {
			w.Create(name, partitions)
		}
		body(w)
	}, opts...)
}

// Topic settings that services let their users set.
const (
	basicSettings = "cleanup.policy max.message.bytes message.timestamp.type retention.bytes retention.ms "
	timeSettings  = "message.timestamp.after.max.ms message.timestamp.before.max.ms "
	compactionLag = "min.compaction.lag.ms"
)

func allowing(settings string) func(*World) {
	return func(w *World) { w.LimitTopicSettings(strings.Fields(settings)...) }
}

func withoutCompaction(w *World) {
	w.RefuseTopicSettings(func(name, value string) bool {
		return name == "cleanup.policy" && strings.Contains(value, "compact")
	})
}

const eventHubsRequest = 1_046_528 // bytes

// The profiles. internal/testing/hosting/README.md describes them.
var (
	ConfluentCloud = Profile{Name: "Confluent Cloud", limit: allowing(basicSettings + timeSettings +
		"delete.retention.ms min.compaction.lag.ms max.compaction.lag.ms message.timestamp.difference.max.ms " +
		"min.insync.replicas segment.bytes segment.ms")}
	ConfluentFreight = Profile{Name: "Confluent Freight", limit: withoutCompaction}

	MSKProvisioned = Profile{Name: "MSK provisioned"}
	MSKExpress     = Profile{Name: "MSK Express", limit: allowing(basicSettings + timeSettings +
		"compression.type delete.retention.ms min.compaction.lag.ms max.compaction.lag.ms")}
	MSKServerless = Profile{Name: "MSK Serverless", limit: func(w *World) {
		allowing(basicSettings + "compression.type message.timestamp.difference.max.ms")(w)
		w.LimitFetches(55_000_000)
	}}

	Redpanda24 = Profile{Name: "Redpanda 24.3", limit: func(w *World) { w.IgnoreTopicSettings(compactionLag) },
		versions: Capped(kversion.V3_0_0(), map[kmsg.Key]int16{kmsg.Produce: 7, kmsg.Fetch: 11, kmsg.ListOffsets: 4,
			kmsg.Metadata: 8, kmsg.OffsetFetch: 7, kmsg.FindCoordinator: 3, kmsg.JoinGroup: 6, kmsg.SyncGroup: 4,
			kmsg.LeaveGroup: 2, kmsg.CreateTopics: 6, kmsg.DeleteTopics: 5, kmsg.InitProducerID: 3,
			kmsg.AddOffsetsToTxn: 1, kmsg.WriteTxnMarkers: -1, kmsg.DescribeCluster: -1})}
	Redpanda25 = Profile{Name: "Redpanda 25.3", versions: Lacking()}

	AivenStandard = Profile{Name: "Aiven Standard", limit: allowing(basicSettings + timeSettings +
		"delete.retention.ms min.insync.replicas unclean.leader.election.enable")}
	AivenDiskless = Profile{Name: "Aiven diskless", limit: withoutCompaction}

	WarpStream = Profile{Name: "WarpStream",
		versions: Lacking(kmsg.DeleteRecords, kmsg.IncrementalAlterConfigs, kmsg.DescribeProducers,
			kmsg.OffsetForLeaderEpoch),
		limit: func(w *World) {
			w.IgnoreTopicSettings(strings.Fields(timeSettings + "segment.bytes segment.ms")...)
			w.WrapConn = Link{More: map[kmsg.Key]time.Duration{kmsg.Produce: 400 * time.Millisecond,
				kmsg.Fetch: 50 * time.Millisecond}}.Wrap
		}}

	EventHubs = Profile{Name: "Event Hubs", versions: Capped(kversion.V2_7_0(), nil), limit: limitAsEventHubs,
		Kafka: []kgo.Opt{cluster.MaxRequestSize(eventHubsRequest), kgo.ProducerBatchCompression(kgo.NoCompression())}}

	Profiles = []Profile{ConfluentCloud, ConfluentFreight, MSKProvisioned, MSKExpress, MSKServerless, Redpanda24,
		Redpanda25, AivenStandard, AivenDiskless, WarpStream, EventHubs}
)

func limitAsEventHubs(w *World) {
	const day = 24 * time.Hour
	w.RefuseTopicSettings(func(name, value string) bool {
		ms, _ := strconv.ParseInt(value, 10, 64)
		return name == compactionLag && ms > (2*day).Milliseconds()
	})
	w.DefaultTopicSetting("max.message.bytes", strconv.Itoa(eventHubsRequest))
	w.DefaultToAppendTime()
	w.LimitTimestamps(90*day, time.Hour)
	w.LimitProduce(eventHubsRequest)
	w.LimitOffsetMetadata(1024)
	w.RefuseCompression()
	// kolk purges only topics with unlimited retention, for which the service has no DeleteRecords.
	w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.DeleteRecords}, Err: kerr.PolicyViolation, Count: -1})
}
