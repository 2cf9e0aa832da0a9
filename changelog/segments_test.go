package changelog

import (
	"cmp"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ownSegments returns segment.bytes, unless the topic inherits it.
func (k *kit) ownSegments(topic string) string {
	described, err := k.adm.DescribeTopicConfigs(k.t.Context(), topic)
	if err != nil {
		k.t.Fatal(err)
	}
	for _, c := range described[0].Configs {
		if c.Key == segmentBytes && c.Source == kmsg.ConfigSourceDynamicTopicConfig {
			return c.MaybeValue()
		}
	}
	return ""
}

func TestSegmentsOfNewChangelogs(t *testing.T) {
	const small, inherited = "104857600", ""
	hasSegments := func(req kmsg.Request) bool {
		create := req.(*kmsg.CreateTopicsRequest)
		return !create.ValidateOnly && slices.ContainsFunc(create.Topics[0].Configs,
			func(c kmsg.CreateTopicsRequestTopicConfig) bool { return c.Name == segmentBytes })
	}
	for name, c := range map[string]struct {
		kind    Kind
		common  map[string]string
		refusal *kerr.Error
		brokers string
		exists  bool
		want    string
	}{
		"key-value":     {want: small},
		"windowed":      {kind: Windowed, want: small},
		"not compacted": {kind: JoinBuffer, want: inherited},
		"user's choice": {common: map[string]string{segmentBytes: "500000000"}, want: "500000000"},
		"large records": {common: map[string]string{maxMessageBytes: "200000000"}, want: inherited},
		"small already": {brokers: "10000000", want: inherited},
		"policy":        {refusal: kerr.PolicyViolation, want: inherited},
		"other refusal": {refusal: kerr.InvalidRequest, want: inherited},
		"existing":      {exists: true, want: inherited},
	} {
		synctest.Test(t, func(t *testing.T) {
			k := dialKit(t, Config{}, new(kfake.VirtualNetwork))
			k.reportSegments(cmp.Or(c.brokers, "1073741824"))
			if c.refusal != nil {
				k.cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.CreateTopics}, Err: c.refusal, Count: -1, When: hasSegments})
			}
			if c.exists {
				k.create("log", 1, map[string]string{cleanupPolicy: compact})
			}
			notes := k.ensure(Spec{Name: "log", Kind: c.kind, Partitions: 1, Common: c.common})
			if got := k.ownSegments("log"); got != c.want || len(notes) > 0 {
				t.Errorf("%s: segments of %s, want %s; notes %q", name, got, c.want, notes)
			}
		})
	}
}

// reportSegments makes a dry run report the inherited segment.bytes, as Kafka does.
func (k *kit) reportSegments(size string) {
	k.cluster.ControlKey(int16(kmsg.CreateTopics), func(r kmsg.Request) (kmsg.Response, error, bool) {
		if req := r.(*kmsg.CreateTopicsRequest); req.ValidateOnly {
			t := &req.Topics[0]
			t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: segmentBytes, Value: &size})
		}
		return nil, nil, false
	})
}
