package dev

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/topology"
)

// broker listens on 127.0.0.1, and keeps its records in memory.
type broker struct {
	*kfake.Cluster
	outputs sync.Map // the topics to show, by name; the value is their *text.Topic
}

func startBroker(partitions int32) (*broker, error) {
	c, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.AllowAutoTopicCreation(),
		kfake.DefaultNumPartitions(int(partitions)),
		kfake.BrokerConfigs(map[string]string{"group.initial.rebalance.delay.ms": "0", "log.retention.ms": "-1",
			// Unlike Kafka's, this cleaner moves the first offset of a changelog, which looks like a loss.
			"log.cleaner.backoff.ms": "1000000000000"}))
	if err != nil {
		return nil, fmt.Errorf("start the embedded broker: %w", err)
	}
	return &broker{Cluster: c}, nil
}

func (s *session) createTopics(ctx context.Context) error {
	if err := kolk.CreateTopics(ctx, s.Topology, s.App, int(s.Partitions)); err != nil {
		return err
	}
	_, outputs := s.graph.UserTopics()
	for _, p := range []topology.Policy{s.App.OnDecodeError, s.App.OnProcessError, s.App.OnProduceError} {
		if name := graph.PolicyOf(p).Topic; name != "" {
			outputs = append(outputs, name)
		}
	}
	for _, name := range outputs {
		if s.broker.TopicInfo(name) == nil {
			if err := s.broker.CreateTopic(name, s.Partitions, nil); err != nil {
				return fmt.Errorf("create topic %s: %w", name, err)
			}
		}
		t, _ := s.catalog.Topic(name)
		s.broker.outputs.Store(name, t)
	}
	s.createChosenTopics()
	return nil
}

// createChosenTopics makes the broker create a topic of ToEach when the application looks it up.
func (s *session) createChosenTopics() {
	var sinks []string
	for _, out := range s.graph.Outputs() {
		if out.Dynamic && !slices.Contains(sinks, out.Name) {
			sinks = append(sinks, out.Name)
		}
	}
	if len(sinks) == 0 {
		return
	}
	serdes, _ := s.catalog.Topic(sinks[0])
	if len(sinks) > 1 {
		serdes, _ = s.catalog.Topic("") // a record does not tell which sink wrote it
	}
	internal := regexp.MustCompile("^" + regexp.QuoteMeta(s.App.Application) + "-.*-(changelog|repartition|anchor|topic)$")
	s.broker.ControlKey(int16(kmsg.Metadata), func(r kmsg.Request) (kmsg.Response, error, bool) {
		s.broker.KeepControl()
		if req := r.(*kmsg.MetadataRequest); len(req.Topics) == 1 && req.Topics[0].Topic != nil {
			name := *req.Topics[0].Topic
			_, isKnown := s.catalog.Topic(name)
			if (!isKnown || slices.Contains(sinks, name)) && !internal.MatchString(name) && changelog.ValidName(name) == nil {
				req.AllowAutoTopicCreation = true
				s.broker.outputs.LoadOrStore(name, serdes)
			}
		}
		return nil, nil, false
	})
}
