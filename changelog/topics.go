package changelog

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Kind is the purpose of an internal topic. It determines the topic's configuration, and which
// deviations from it would lose state.
type Kind int

const (
	// KeyValue is the changelog of a store that has one value per key. These are key-value stores,
	// the stores of suppressions and subscriptions, and the store that both sides of an outer join
	// share.
	KeyValue Kind = iota
	// Windowed is the changelog of a window or session store.
	Windowed
	// JoinBuffer is the changelog of one side of a stream-stream join. Records with equal keys all
	// count.
	JoinBuffer
	// Versioned is the changelog of a store that keeps older versions of its values.
	Versioned
	// RepartitionTopic is a topic between two sub-topologies. It is not a changelog.
	RepartitionTopic
)

// String returns the kind for messages.
func (k Kind) String() string {
	switch k {
	case KeyValue:
		return "key-value changelog"
	case Windowed:
		return "windowed changelog"
	case JoinBuffer:
		return "join buffer changelog"
	case Versioned:
		return "versioned changelog"
	case RepartitionTopic:
		return "repartition topic"
	}
	return "Kind(" + strconv.Itoa(int(k)) + ")"
}

// deletes reports whether the broker may delete records of this kind of topic by age or size.
func (k Kind) deletes() bool { return k == Windowed || k == JoinBuffer || k == RepartitionTopic }

// Slack is how much longer than the store's retention the broker keeps records. It is needed
// because the broker deletes by wall clock, while stores expire by stream time, which is behind.
const Slack = 24 * time.Hour

// Names of topic configurations.
const (
	cleanupPolicy   = "cleanup.policy"
	timestampType   = "message.timestamp.type"
	retentionMS     = "retention.ms"
	retentionBytes  = "retention.bytes"
	segmentBytes    = "segment.bytes"
	segmentMS       = "segment.ms"
	compactionLag   = "min.compaction.lag.ms"
	deleteRetention = "delete.retention.ms"
	timeAhead       = "message.timestamp.after.max.ms"
	timeBehind      = "message.timestamp.before.max.ms"
	timeDifference  = "message.timestamp.difference.max.ms" // both limits in one, before Kafka 4.0
)

// anyTime is the value of timeAhead and timeBehind that allows all timestamps. By default, a broker
// refuses records that are more than an hour ahead of its clock. But the records of internal topics
// have event times, and state of any event time must fit into the changelog.
const anyTime = "9223372036854775807"

const (
	compact    = "compact"
	deleting   = "delete"
	createTime = "CreateTime"
	unlimited  = "-1"
)

// Spec describes an internal topic as it should be.
type Spec struct {
	// Name is the full name of the topic, with that of the application.
	Name string
	// Kind is the purpose of the topic.
	Kind Kind
	// Partitions is the number of partitions: the number of tasks of the topic's sub-topology. It
	// is at least 1.
	Partitions int32
	// Replicas is the replication factor, used if the topic is created. Zero means the broker's
	// default.
	Replicas int16
	// Retention is how long the store needs its records, in event time. For a Windowed or
	// JoinBuffer store this is its retention, for a Versioned store its history. The topic keeps
	// records longer by Slack. KeyValue and RepartitionTopic ignore Retention.
	Retention time.Duration
	// Common is the configuration of all internal topics of the application. It overrides the
	// defaults of the kind. It may be nil. retention.ms and retention.bytes must be -1 here,
	// because a limit that is right for one topic may lose the state of another.
	Common map[string]string
	// Overrides is the configuration of this topic alone. It overrides Common. It may be nil.
	Overrides map[string]string
	// For is the name of the store or operator that the topic belongs to, for messages.
	For string
}

// Config returns the configuration to create the topic with: the defaults of the kind, overridden
// by Common and then by Overrides. The error joins all settings that are not allowed. These are
// cleanup.policy and message.timestamp.type, because state would be lost or windows would be wrong,
// and a retention below what the store needs.
func (s Spec) Config() (map[string]string, error) {
	config := s.defaults()
	var faults []error
	for _, key := range slices.Sorted(maps.Keys(s.Common)) {
		value := s.Common[key]
		if (key == retentionMS || key == retentionBytes) && value != unlimited {
			faults = append(faults, fmt.Errorf("%s=%s for all internal topics: only -1 is allowed there, "+
				"set it for a single store", key, value))
			continue
		}
		faults = append(faults, s.set(config, key, value))
	}
	for _, key := range slices.Sorted(maps.Keys(s.Overrides)) {
		faults = append(faults, s.set(config, key, s.Overrides[key]))
	}
	if err := errors.Join(faults...); err != nil {
		return nil, err
	}
	return config, nil
}

func (s Spec) defaults() map[string]string {
	config := map[string]string{timestampType: createTime, timeAhead: anyTime, timeBehind: anyTime}
	switch s.Kind {
	case KeyValue:
		config[cleanupPolicy] = compact
	case Windowed:
		config[cleanupPolicy] = compact + "," + deleting
		config[retentionMS] = s.withSlack()
	case JoinBuffer:
		config[cleanupPolicy] = deleting
		config[retentionMS] = s.withSlack()
	case Versioned:
		config[cleanupPolicy] = compact
		config[compactionLag] = s.withSlack()
	case RepartitionTopic:
		config[cleanupPolicy] = deleting
		config[retentionMS] = unlimited
	}
	maps.Copy(config, s.preferred())
	if s.Kind.deletes() {
		config[retentionBytes] = unlimited // else the topic inherits log.retention.bytes
	}
	return config
}

// set adds a setting to config. It returns an error if the setting would lose state.
func (s Spec) set(config map[string]string, key, value string) error {
	switch {
	case key == cleanupPolicy || key == timestampType:
		return fmt.Errorf("%s cannot be set: kolk needs a value of its own", key)
	case key == retentionBytes && s.Kind.deletes() && value != unlimited:
		return fmt.Errorf("%s=%s would delete records that are still needed; only -1 is allowed", key, value)
	case key == retentionMS && s.Kind.deletes() || key == compactionLag && s.Kind == Versioned:
		ms, err := strconv.ParseInt(value, 10, 64)
		if err != nil {
			return fmt.Errorf("%s=%s is not a number of milliseconds", key, value)
		}
		if key == retentionMS && ms == -1 {
			break
		}
		if need := s.Retention.Milliseconds(); ms < need {
			return fmt.Errorf("%s=%s is less than the %d ms that %s needs", key, value, need, s.owner())
		}
	}
	config[key] = value
	return nil
}

// withSlack returns the store's retention plus Slack, in ms.
func (s Spec) withSlack() string {
	return strconv.FormatInt(s.Retention.Milliseconds()+Slack.Milliseconds(), 10)
}

// owner returns the name of what the topic belongs to, for messages.
func (s Spec) owner() string {
	if s.For == "" {
		return "the " + s.Kind.String()
	}
	return strconv.Quote(s.For)
}

// policies reports whether a cleanup.policy, which is a list, compacts and deletes.
func policies(value string) (compacts, deletes bool) {
	for p := range strings.SplitSeq(value, ",") {
		switch strings.TrimSpace(p) {
		case compact:
			compacts = true
		case deleting:
			deletes = true
		}
	}
	return compacts, deletes
}
