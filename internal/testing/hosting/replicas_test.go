//go:build scenarios

package hosting

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/topology"
)

const minInSync = "min.insync.replicas"

// replication is a replication factor and a min.insync.replicas.
type replication struct{ factor, inSync int16 }

// layout is a cluster and its input. Its default factor is Kafka's own, one, unless byDefault is set.
type layout struct {
	brokers   int
	input     replication
	byDefault int16
	limit     func(*apptest.World)
}

func (l layout) run(t *testing.T, body func(*rented)) {
	ports := []int{9092, 9093, 9094, 9095, 9096}[:l.brokers]
	apptest.Run(t, map[string]int32{"totals": 1}, func(w *apptest.World) {
		_, err := w.Admin.CreateTopic(w.T.Context(), 1, l.input.factor,
			map[string]*string{minInSync: new(fmt.Sprint(l.input.inSync))}, "events")
		w.OK(err)
		w.Fake.ControlKey(kmsg.CreateTopics.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
			topics := r.(*kmsg.CreateTopicsRequest).Topics
			for i := range topics {
				if topics[i].ReplicationFactor < 0 {
					topics[i].ReplicationFactor = cmp.Or(l.byDefault, 1)
				}
			}
			return nil, nil, false
		})
		if l.limit != nil {
			l.limit(w)
		}
		body(&rented{World: w, sent: make(map[string]int64), declare: func(b *topology.Builder) {
			countInto("totals", b.Stream(textTopic("events")).Repartition("again"))
		}})
	}, kfake.NumBrokers(l.brokers), kfake.Ports(ports...))
}

// replicationOf returns the replication of each topic whose name has a prefix.
func (w *rented) replicationOf(prefix string) map[string]replication {
	topics, err := w.Admin.ListTopics(w.T.Context())
	w.OK(err)
	configs, err := w.Admin.DescribeTopicConfigs(w.T.Context(), topics.Names()...)
	w.OK(err)
	all := make(map[string]replication)
	for _, topic := range configs {
		for _, c := range topic.Configs {
			if c.Key == minInSync && strings.HasPrefix(topic.Name, prefix) {
				r := replication{factor: int16(topics[topic.Name].Partitions.NumReplicas())}
				_, err := fmt.Sscan(c.MaybeValue(), &r.inSync)
				w.OK(err)
				all[topic.Name] = r
			}
		}
	}
	return all
}

func (w *rented) expectReplication(prefix string, want replication, topics ...string) {
	w.T.Helper()
	all := w.replicationOf(prefix)
	for _, topic := range topics {
		if _, ok := all[prefix+topic]; !ok {
			w.T.Errorf("%s%s is not in %v", prefix, topic, all)
		}
	}
	for topic, got := range all {
		if got != want {
			w.T.Errorf("%s has %+v, want %+v", topic, got, want)
		}
	}
}

func refusingMinInSync(w *apptest.World) {
	w.RefuseTopicSettings(func(name, _ string) bool { return name == minInSync })
}

func refusingFactors(factors ...int16) func(*apptest.World) {
	return func(w *apptest.World) {
		w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.CreateTopics}, Err: kerr.PolicyViolation, Count: -1,
			When: func(r kmsg.Request) bool {
				return slices.Contains(factors, r.(*kmsg.CreateTopicsRequest).Topics[0].ReplicationFactor)
			}})
	}
}

func TestNewInternalTopicsSurviveTheLossOfABroker(t *testing.T) {
	one := replication{1, 1}
	for name, c := range map[string]struct {
		layout
		own  kolk.InternalTopics
		want replication
	}{
		"one broker":       {layout: layout{brokers: 1, input: one}, want: one},
		"two brokers":      {layout: layout{brokers: 2, input: one}, want: replication{2, 1}},
		"three brokers":    {layout: layout{brokers: 3, input: one}, want: replication{3, 2}},
		"five brokers":     {layout: layout{brokers: 5, input: replication{2, 1}}, want: replication{3, 2}},
		"a safer input":    {layout: layout{brokers: 5, input: replication{4, 3}}, want: replication{4, 3}},
		"a higher default": {layout: layout{brokers: 5, input: one, byDefault: 4}, want: replication{4, 2}},
		"a higher default minimum": {want: replication{5, 3}, layout: layout{5, one, 5,
			func(w *apptest.World) { w.DefaultTopicSetting(minInSync, "3") }}},

		"the minimum is refused": {layout: layout{3, replication{3, 2}, 0, refusingMinInSync}, want: replication{3, 1}},
		"three are refused":      {layout: layout{3, replication{2, 1}, 0, refusingFactors(3)}, want: replication{2, 1}},
		"only the default works": {layout: layout{3, replication{3, 2}, 0, refusingFactors(2, 3)}, want: one},
		"the default is refused": {layout: layout{3, one, 0, refusingFactors(-1, 1)}, want: replication{3, 2}},

		"the program's factor": {layout{brokers: 3, input: replication{3, 2}}, kolk.InternalTopics{Replicas: 2},
			replication{2, 1}},
		"the program's minimum": {layout{brokers: 3, input: replication{3, 2}},
			kolk.InternalTopics{Config: map[string]string{minInSync: "1"}}, replication{3, 1}},
	} {
		t.Run(name, func(t *testing.T) {
			c.run(t, func(w *rented) {
				config := w.config()
				config.InternalTopics = c.own
				w.start(config).Ready()
				w.send(3, 1)
				w.expect("the first start", "totals")
				w.expectReplication("app-", c.want, "totals-changelog", "again-repartition")
			})
		})
	}
}

func TestExistingTopicsKeepTheirReplication(t *testing.T) {
	layout{brokers: 3, input: replication{3, 2}}.run(t, func(w *rented) {
		w.run("plan").Lacks("fewer replicas")
		w.run("plan --replication-factor 1").Says("would get fewer replicas than the input events",
			"leave InternalTopics.Replicas out")
		config := w.config()
		config.InternalTopics.Replicas = 1
		w.OK(w.start(config).Ready().Stop())
		w.run("plan").Says("they have fewer replicas", "kafka-reassign-partitions.sh")
		w.start(w.config()).Ready()
		w.send(3, 1)
		w.expect("the second start", "totals")
		w.expectReplication("app-totals-", replication{1, 1}, "changelog")
	})
}

func TestCommandsReplicateTheTopicsThatTheyCreate(t *testing.T) {
	layout{brokers: 3, input: replication{1, 1}}.run(t, func(w *rented) {
		safe, dir := replication{3, 2}, filepath.Join(w.T.TempDir(), "savepoint")
		w.start(w.config()).Ready()
		w.send(3, 1)
		w.expect("the first start", "totals")
		w.run("savepoint create --execute", dir)
		w.expectReplication("app-", safe, "control-topic")
		w.run("savepoint restore --application copy --execute", dir)
		w.expectReplication("copy-", safe, "totals-changelog")
		w.run("dualrun start v2 --execute")
		w.expectReplication("app-dualrun-v2-totals-changelog", safe, "")
		for topic, got := range w.replicationOf("app-dualrun-") {
			if got.factor != 3 { // a trial topic has the minimum of the output that it stands for
				w.T.Errorf("%s has %d replicas, want 3", topic, got.factor)
			}
		}
	})
}
