//go:build scenarios

package simulator

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/engine/order"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
)

// Simulate runs a history in virtual time.
func Simulate(t *testing.T, h *History) (r Result) {
	order.LimitMemory(h.Settings.QueueMemory)
	defer order.LimitMemory(0)
	apptest.Run(t, nil, func(w *apptest.World) {
		for i := range h.Settings.MoreBrokers {
			_, _, err := w.Fake.AddNode(int32(1+i), 9093+i)
			w.OK(err)
		}
		answerEpochs(w)
		brokers, err := w.Admin.ListBrokers(w.T.Context())
		w.OK(err)
		c := Cluster{Dial: w.Net.DialContext, IsVirtual: true,
			keepAlive: func(group, member string) { heartbeat(w, group, member) },
			Compact:   func(topic string) error { return compactAlone(w, topic) },
			SetLeader: func(topic string, p int32, broker int) error {
				return w.Fake.MoveTopicPartition(topic, p, brokers[broker].NodeID)
			}}
		for _, b := range brokers {
			c.Brokers = append(c.Brokers, net.JoinHostPort(b.Host, fmt.Sprint(b.Port)))
		}
		r = Run(h, c, w.T.TempDir())
		w.Wait(time.Minute) // for what killed instances have left in the background
	})
	return r
}

// compactAlone compacts one topic. kfake cleans all topics at once, and goes by the timestamps of
// records, which are years old. So the others get settings that keep everything meanwhile.
func compactAlone(w *apptest.World, topic string) error {
	ctx := w.T.Context()
	set := func(name string, configs ...kadm.AlterConfig) error {
		altered, err := w.Admin.AlterTopicConfigs(ctx, configs, name)
		if err != nil {
			return err
		}
		return altered[0].Err
	}
	topics, err := w.Admin.ListTopics(ctx)
	if err != nil {
		return err
	}
	others, err := w.Admin.DescribeTopicConfigs(ctx, slices.DeleteFunc(topics.Names(),
		func(name string) bool { return name == topic })...)
	keepsAll := map[string]*string{"cleanup.policy": new("delete"), "retention.ms": new("-1")}
	var undo []func() error
	for _, other := range others {
		for _, c := range other.Configs {
			if value := keepsAll[c.Key]; value != nil && *value != c.MaybeValue() {
				err = errors.Join(err, set(other.Name, kadm.AlterConfig{Name: c.Key, Value: value}))
				undo = append(undo, func() error { return set(other.Name, kadm.AlterConfig{Name: c.Key, Value: c.Value}) })
			}
		}
	}
	err = errors.Join(err, set(topic, kadm.AlterConfig{Name: "cleanup.policy", Value: new("compact")},
		kadm.AlterConfig{Name: "min.compaction.lag.ms", Value: new("0")}))
	w.Fake.Compact()
	for _, restore := range undo {
		err = errors.Join(err, restore())
	}
	return err
}

// earlyID gets the producer id of a client before its first record. Without transactions the client
// would ask for it from a goroutine for each broker, under a mutex, at which virtual time stops.
type earlyID struct {
	isKilled *atomic.Bool
	asking   atomic.Int32 // clients
	isOfVerb bool         // then it is for all clients, and not only for those of workers
}

// OnNewClient implements kgo.HookNewClient. The client cannot be used before the hook has returned.
func (e *earlyID) OnNewClient(cl *kgo.Client) {
	id, _ := cl.OptValue(kgo.ClientID).(string)
	if isTransactional := cl.OptValues(kgo.TransactionalID)[1].(bool); isTransactional ||
		!e.isOfVerb && !strings.Contains(id, "-worker-") {
		return
	}
	e.asking.Add(1)
	go func() {
		defer e.asking.Add(-1)
		for pause := time.Nanosecond; sleep(nil, pause) && !e.isKilled.Load(); pause = 100 * ms {
			if _, _, err := cl.ProducerID(context.Background()); err == nil || cl.Context().Err() != nil {
				return
			}
		}
	}()
}

// OnProduceRecordBuffered implements kgo.HookProduceRecordBuffered.
func (e *earlyID) OnProduceRecordBuffered(*kgo.Record) {
	for e.asking.Load() > 0 {
		sleep(nil, 20*ms)
	}
}

// heartbeat stands in for a member that waits for its group. Kafka lets no session end meanwhile.
// kfake does, and never answers the member, so a group may not form again for many minutes.
func heartbeat(w *apptest.World, group, member string) {
	if info := w.Fake.GroupInfo(group); info != nil {
		q := kmsg.HeartbeatRequest{Group: group, MemberID: member, Generation: info.Epoch}
		q.RequestWith(w.T.Context(), w.Client) // it is refused if the member is gone
	}
}

// answerEpochs tells clients that a new leader has lost no record. kfake calls the old epoch
// unknown until the partition has a record of the new one.
func answerEpochs(w *apptest.World) {
	w.Fake.ControlKey(int16(kmsg.OffsetForLeaderEpoch), func(q kmsg.Request) (kmsg.Response, error, bool) {
		w.Fake.KeepControl()
		resp := q.ResponseKind().(*kmsg.OffsetForLeaderEpochResponse)
		for _, t := range q.(*kmsg.OffsetForLeaderEpochRequest).Topics {
			out := kmsg.OffsetForLeaderEpochResponseTopic{Topic: t.Topic}
			for _, p := range t.Partitions {
				info := w.Fake.PartitionInfo(t.Topic, p.Partition)
				if info == nil || p.LeaderEpoch > info.Epoch {
					return nil, nil, false
				}
				out.Partitions = append(out.Partitions, kmsg.OffsetForLeaderEpochResponseTopicPartition{
					Partition: p.Partition, LeaderEpoch: p.LeaderEpoch, EndOffset: info.HighWatermark})
			}
			resp.Topics = append(resp.Topics, out)
		}
		return resp, nil, true
	})
}
