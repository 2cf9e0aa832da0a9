//go:build scenarios

package cluster

import (
	"errors"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestCreateTopicsLeavesExistingOnesAlone(t *testing.T) {
	fake, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(2, "words"))
	if err != nil {
		t.Fatal(err)
	}
	defer fake.Close()
	cfg := config(t, fake.ListenAddrs())
	if err := CreateTopics(t.Context(), cfg, 3); err != nil {
		t.Fatal(err)
	}
	c, err := Open(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if words, totals := c.Topics.Count("words"), c.Topics.Count("totals"); words != 2 || totals != 3 {
		t.Errorf("words has %d partitions and totals %d, want 2 and 3", words, totals)
	}
	configs, err := c.Admin.DescribeTopicConfigs(t.Context(), "totals")
	if err != nil {
		t.Fatal(err)
	}
	for _, kv := range configs[0].Configs {
		if kv.Key == "retention.ms" && kv.MaybeValue() != "-1" {
			t.Errorf("records of totals are deleted after %s ms", kv.MaybeValue())
		}
	}
}

func TestCreateTopicsNamesWhatItMayNotCreate(t *testing.T) {
	fake, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(2, "words"))
	if err != nil {
		t.Fatal(err)
	}
	defer fake.Close()
	fake.ControlKey(kmsg.CreateTopics.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		fake.KeepControl()
		resp := req.ResponseKind().(*kmsg.CreateTopicsResponse)
		for _, topic := range req.(*kmsg.CreateTopicsRequest).Topics {
			refused := kmsg.NewCreateTopicsResponseTopic()
			refused.Topic, refused.ErrorCode = topic.Topic, kerr.TopicAuthorizationFailed.Code
			resp.Topics = append(resp.Topics, refused)
		}
		return resp, nil, true
	})
	err = CreateTopics(t.Context(), config(t, fake.ListenAddrs()), 3)
	if e, ok := errors.AsType[*changelog.TopicError](err); !ok || e.Topic != "totals" ||
		!strings.Contains(e.Remedy, "CREATE") {
		t.Errorf("got %v", err)
	}
}
