package cluster

import (
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
)

// OutputRetention returns the age in ms at which brokers may delete a record that kolk writes to a
// topic. It is 0 if there is no such age, or if it is unknown. It is also 0 for changelogs, whose
// retention kolk raises as needed.
func (t *Topics) OutputRetention(topic string) int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, isChangelog := t.logs[topic]; isChangelog {
		return 0
	}
	return t.retention[topic]
}

// retentionByRecordTime returns retention.ms if it counts from the producer's timestamp, or else 0.
func retentionByRecordTime(configs []kadm.Config) (ms int64) {
	for _, kv := range configs {
		switch value := kv.MaybeValue(); {
		case kv.Key == "message.timestamp.type" && value == "LogAppendTime",
			kv.Key == "cleanup.policy" && !strings.Contains(value, "delete"):
			return 0
		case kv.Key == "retention.ms":
			ms, _ = strconv.ParseInt(value, 10, 64)
		}
	}
	return max(ms, 0)
}
