package changelog

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// capDurations makes the broker accept the longest duration, and store another.
func (k *kit) capDurations(to string) (changes *kfake.FaultHandle) {
	lower := func(value *string) {
		if *value == anyTime {
			*value = to
		}
	}
	k.cluster.Control(func(req kmsg.Request) (kmsg.Response, error, bool) {
		switch req := req.(type) {
		case *kmsg.CreateTopicsRequest:
			for _, c := range req.Topics[0].Configs {
				lower(c.Value)
			}
		case *kmsg.IncrementalAlterConfigsRequest:
			for _, c := range req.Resources[0].Configs {
				lower(c.Value)
			}
		}
		return nil, nil, false
	})
	return k.cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.IncrementalAlterConfigs}, Observe: true, Count: -1})
}

func (k *kit) ensure(s Spec) (notes []string) {
	k.t.Helper()
	topics, err := Ensure(k.t.Context(), k.adm, []Spec{s})
	if err != nil {
		k.t.Fatal(err)
	}
	return topics[s.Name].Notes
}

func TestCenturiesAreNoLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := dialKit(t, Config{}, new(kfake.VirtualNetwork))
		changes := k.capDurations("9223372036854")
		if notes := k.ensure(prices); len(notes) != 0 || changes.Hits() != 0 {
			t.Errorf("%d changes, notes %q", changes.Hits(), notes)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := Protect(ctx, k.producer(""), OldLog{Topic: prices.Name, Kind: Versioned}); err != nil {
			t.Error(err)
		}
	})
}

func TestChangeWithoutEffectIsTriedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := dialKit(t, Config{}, new(kfake.VirtualNetwork))
		changes := k.capDurations("86400000")
		notes := k.ensure(counts)
		if changes.Hits() != 2 || len(notes) != 2 || !strings.Contains(notes[1], timeBehind+" is 86400000") {
			t.Errorf("%d changes of two limits, notes %q", changes.Hits(), notes)
		}
	})
}

func TestEnsureDoesWithoutForbiddenSettings(t *testing.T) {
	for _, key := range []string{timeAhead, timeBehind, retentionBytes, segmentBytes} {
		for _, code := range []*kerr.Error{kerr.InvalidConfig, kerr.PolicyViolation} {
			synctest.Test(t, func(t *testing.T) {
				k := dialKit(t, Config{}, new(kfake.VirtualNetwork))
				k.cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.CreateTopics}, Err: code, Count: -1,
					When: func(req kmsg.Request) bool {
						return slices.ContainsFunc(req.(*kmsg.CreateTopicsRequest).Topics[0].Configs,
							func(c kmsg.CreateTopicsRequestTopicConfig) bool { return c.Name == key })
					}})
				if key == segmentBytes {
					own := byCity
					own.Overrides = map[string]string{key: "1"}
					if _, err := Ensure(t.Context(), k.adm, []Spec{own}); len(topicErrors(err)) != 1 {
						t.Errorf("a setting of the user was left out: %v", err)
					}
				}
				if notes := k.ensure(byCity); (len(notes) == 1) != (key == segmentBytes) {
					t.Errorf("without %s: notes %q", key, notes)
				}
			})
		}
	}
}

func TestEnsureMayNotRaiseRetentionBytes(t *testing.T) {
	t.Parallel()
	k := newKit(t, Config{})
	k.create(joined.Name, joined.Partitions, map[string]string{cleanupPolicy: deleting, retentionBytes: "9000000000000"})
	k.refuseChange(joined.Name)
	_, err := Ensure(t.Context(), k.adm, []Spec{joined})
	if faults := topicErrors(err); len(faults) != 1 || !strings.Contains(faults[0].Problem, "retention.bytes is 9000") ||
		!strings.Contains(faults[0].Remedy, "'retention.bytes=-1'") {
		t.Fatal(err)
	}
	remedy := []kadm.AlterConfig{{Name: retentionBytes, Value: new(unlimited)}}
	if _, err := k.adm.AlterTopicConfigs(t.Context(), remedy, joined.Name); err != nil {
		t.Fatal(err)
	}
	k.ensure(joined)
}

func TestEnsureRaisesTheTimeLimitOfOldBrokers(t *testing.T) {
	t.Parallel()
	k := newKit(t, Config{})
	k.create(counts.Name, counts.Partitions, map[string]string{timeDifference: "3600000"})
	if notes := k.ensure(counts); len(notes) != 0 || k.setting(counts.Name, timeDifference) != anyTime {
		t.Errorf("the limit is %s, notes %q", k.setting(counts.Name, timeDifference), notes)
	}
}
