//go:build scenarios

package cluster

import (
	"fmt"
	"math"
	"strings"
	"testing"
)

func TestTimeLimitsOfOtherBrokers(t *testing.T) {
	const before, after, both = "message.timestamp.before.max.ms", "message.timestamp.after.max.ms",
		"message.timestamp.difference.max.ms"
	const now = 1_700_000_000_000
	c := open(t)
	create := func(topic string, config map[string]*string) {
		if _, err := c.Admin.CreateTopic(t.Context(), 1, 1, config, topic); err != nil || c.Topics.Partitions(topic) != 1 {
			t.Fatal(topic, err)
		}
	}
	create("capped", map[string]*string{before: new("9223372036854"), after: new("9223372036854")})
	if from, to := c.Topics.AcceptedTimes(now); from != 0 || to != math.MaxInt64 {
		t.Errorf("292 years are a limit: from %d to %d", from, to)
	}
	create("old", map[string]*string{both: new("1000"), after: new("5000")})
	for ahead, want := range map[int64]string{-1001: both, -1000: "<nil>", 5000: "<nil>", 5001: after} {
		if err := c.Topics.Refusal("old", now+ahead, now); !strings.HasSuffix(fmt.Sprint(err), want) {
			t.Errorf("%d ms ahead: got %v, want %s", ahead, err, want)
		}
	}
}
