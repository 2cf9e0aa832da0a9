//go:build scenarios

package cluster

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestADeniedTopicHidesNoSettingsOfOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, fake := openVirtual(t)
		_, err := c.Admin.CreateTopic(t.Context(), 1, 1, map[string]*string{"retention.ms": new("5000")}, "short")
		must(t, err)
		fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.DescribeConfigs}, Resource: "words", Count: -1,
			Err: kerr.TopicAuthorizationFailed})
		found, err := ReadSettings(t.Context(), c.Client, "words", "gone", "short", "totals")
		if !IsDenied(err) || !IsDenied(found["words"].Err) || !IsGone(found["gone"].Err) {
			t.Errorf("got %v, with %v for the denied topic and %v for the missing one", err, found["words"].Err, found["gone"].Err)
		}
		if got, want := found["short"].RetentionMs, (Setting{"5000", true, true}); got != want {
			t.Errorf("the topic's own retention is %+v, want %+v", got, want)
		}
		if got := found["totals"].RetentionMs; !got.IsKnown || got.IsOwn {
			t.Errorf("the default retention is %+v", got)
		}
		if _, err := ReadSettings(t.Context(), c.Client, "gone"); err != nil {
			t.Errorf("a missing topic fails the request: %v", err)
		}
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		found, err = ReadSettings(ended, c.Client, "short")
		if !errors.Is(err, context.Canceled) || !errors.Is(found["short"].Err, context.Canceled) {
			t.Errorf("a failed request gives %v, and %v for its topic", err, found["short"].Err)
		}
	})
}

func TestAnUnknownPolicyMayCompact(t *testing.T) {
	for _, x := range []struct {
		policy    *string
		may, only bool
	}{
		{nil, true, false}, {new(""), true, false}, {new("delete"), false, false}, {new("compact"), true, true},
		{new("compact,delete"), true, false}, {new("delete, compact"), true, false},
	} {
		s := parseSettings(kmsg.DescribeConfigsResponseResource{
			Configs: []kmsg.DescribeConfigsResponseResourceConfig{{Name: "cleanup.policy", Value: x.policy}}})
		if s.MayCompact() != x.may || s.OnlyCompacts() != x.only {
			t.Errorf("%+v: may compact %v, only compacts %v; want %v, %v", s.Policy, s.MayCompact(), s.OnlyCompacts(), x.may, x.only)
		}
	}
}
