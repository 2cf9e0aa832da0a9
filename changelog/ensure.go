package changelog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// TopicError describes a problem with an internal topic: the topic cannot be created or read, or it
// would lose state.
type TopicError struct {
	Topic   string
	Problem string
	// Remedy says how to solve the problem. If one command repairs the topic, Remedy contains it.
	Remedy string
}

// Error returns the topic, the problem and the remedy.
func (e *TopicError) Error() string {
	return "kolk: topic " + e.Topic + ": " + e.Problem + "; " + e.Remedy
}

// Topics maps the names of internal topics to what Ensure has found.
type Topics map[string]Topic

// Topic describes an existing internal topic.
type Topic struct {
	// ID is the topic's id. It changes when the topic is deleted and created again. It is zero if
	// the brokers are older than Kafka 2.8.
	ID [16]byte
	// Partitions is the number of partitions.
	Partitions int32
	// TombstoneRetention is how long a compacted topic keeps a tombstone. A checkpoint that is
	// older cannot be continued, because the tombstone of a deleted row may be gone. It is zero if
	// the broker does not report it.
	TombstoneRetention time.Duration
	// Retention is the age at which the broker deletes records (retention.ms). It is zero if the
	// broker does not delete records by age, or does not report the age.
	Retention time.Duration
	// CompactionLag is the age below which a record is not compacted. It is zero if there is no
	// such limit.
	CompactionLag time.Duration
	// Notes are differences from the wanted configuration that lose no state. They are for the log.
	Notes []string
}

const (
	ensureWithin   = time.Minute
	ensureFirstGap = 20 * time.Millisecond
	ensureLastGap  = time.Second
)

// Ensure creates the missing topics, waits until the cluster knows them, and checks the
// configuration of all topics. It also checks the topics that it has created, because a broker's
// policy may have changed their configuration. If a topic's limits are too low, Ensure raises them:
// how many records are kept and for how long, and which timestamps are allowed. Settings that the
// broker forbids are left out if that loses no state. Several instances may call Ensure at the same
// time.
//
// A new compacted topic gets a segment.bytes of 100 MiB, unless its Spec has one, the broker's is
// smaller or unknown, its max.message.bytes is larger, or the broker refuses.
//
// The error joins one [*TopicError] for each problem, in the order of the topics' names. Ensure
// returns another error if the cluster cannot be reached, if ctx ends, or if the topics are not
// ready within a minute.
func Ensure(ctx context.Context, adm *kadm.Client, specs []Spec) (Topics, error) {
	return (&ensurer{adm: adm}).run(ctx, specs)
}

// Check is like Ensure, but changes nothing and waits for no leader. The result lacks the topics
// that Ensure would create, and has a note for each limit that Ensure would raise.
func Check(ctx context.Context, adm *kadm.Client, specs []Spec) (Topics, error) {
	return (&ensurer{adm: adm, isReadOnly: true}).run(ctx, specs)
}

func (e *ensurer) run(ctx context.Context, specs []Spec) (Topics, error) {
	ctx, cancel := context.WithTimeout(ctx, ensureWithin)
	defer cancel()
	e.wanted, e.broker = map[string]wanted{}, "BROKER:9092"
	if err := e.plan(specs); err != nil {
		return nil, err
	}
	for gap := ensureFirstGap; ; gap = min(2*gap, ensureLastGap) {
		topics, waiting, err := e.round(ctx)
		if err == nil && waiting == "" {
			return topics, nil
		}
		if err != nil {
			return nil, err
		}
		select {
		case <-ctx.Done():
			return nil, fmt.Errorf("waiting for internal topics, of which %s: %w", waiting, context.Cause(ctx))
		case <-time.After(gap):
		}
	}
}

type wanted struct {
	Spec
	config  map[string]string
	initial map[string]string // config without what the broker has refused at the creation
	raised  map[string]change // by setting
}

type ensurer struct {
	adm    *kadm.Client
	names  []string // sorted
	wanted map[string]wanted
	broker string // address of a broker, for the commands in remedies

	isReadOnly bool
}

// plan checks the specs without asking a broker.
func (e *ensurer) plan(specs []Spec) error {
	var faults []error
	for _, s := range slices.SortedFunc(slices.Values(specs), func(a, b Spec) int { return cmp.Compare(a.Name, b.Name) }) {
		if err := ValidName(s.Name); err != nil {
			faults = append(faults, &TopicError{s.Name, err.Error(),
				"choose other or shorter names for the application and for " + s.owner()})
			continue
		}
		config, err := s.Config()
		if err != nil {
			faults = append(faults, &TopicError{s.Name, err.Error(), "remove it from the configuration of " + s.owner() +
				" or of the internal topics"})
			continue
		}
		if s.Partitions < 1 {
			faults = append(faults, &TopicError{s.Name, fmt.Sprintf("%d partitions are asked for", s.Partitions),
				"check that the source topics of " + s.owner() + " exist"})
			continue
		}
		if other, ok := e.wanted[s.Name]; ok {
			if other.Kind != s.Kind || other.Partitions != s.Partitions || !maps.Equal(other.config, config) {
				faults = append(faults, &TopicError{s.Name, fmt.Sprintf("%s and %s both need it, differently", other.owner(),
					s.owner()), "give one of them another name"})
			}
			continue
		}
		e.names = append(e.names, s.Name)
		e.wanted[s.Name] = wanted{s, config, maps.Clone(config), map[string]change{}}
	}
	return errors.Join(faults...)
}

// round creates the topics that are missing, or checks all topics if none is missing. If the topics
// are not ready yet, waiting says which one is not, and why.
func (e *ensurer) round(ctx context.Context) (topics Topics, waiting string, err error) {
	if len(e.names) == 0 {
		return Topics{}, "", nil
	}
	// The client may return metadata from its cache, which may be seconds old. A request for
	// authorized operations bypasses the cache.
	meta, err := e.adm.Metadata(kadm.WithAuthorizedOps(ctx), e.names...)
	if errors.Is(err, kerr.TopicAuthorizationFailed) { // the client does not say for which topic
		return nil, "", fmt.Errorf("listing internal topics: %w; allow this client DESCRIBE, READ and WRITE on each of %s",
			err, strings.Join(e.names, ", "))
	}
	if err != nil {
		return nil, "", fmt.Errorf("listing internal topics: %w", err)
	}
	if len(meta.Brokers) > 0 {
		e.broker = net.JoinHostPort(meta.Brokers[0].Host, strconv.Itoa(int(meta.Brokers[0].Port)))
	}
	var missing []string
	var faults []error
	for _, name := range e.names {
		detail, ok := meta.Topics[name]
		switch {
		case !ok || errors.Is(detail.Err, kerr.UnknownTopicOrPartition):
			missing = append(missing, name)
		case detail.Err != nil && !kerr.IsRetriable(detail.Err):
			faults = append(faults, &TopicError{name, "cannot be read: " + detail.Err.Error(),
				"allow this client DESCRIBE, READ and WRITE on the topic"})
		case detail.Err != nil:
			waiting = name + " is not ready: " + detail.Err.Error()
		default:
			for _, p := range detail.Partitions {
				if p.Err != nil || p.Leader < 0 {
					waiting = fmt.Sprintf("%s/%d has no leader yet", name, p.Partition)
				}
			}
		}
	}
	if err := errors.Join(faults...); err != nil {
		return nil, "", err
	}
	if e.isReadOnly {
		e.names = slices.DeleteFunc(e.names, func(name string) bool { return slices.Contains(missing, name) })
		return e.check(ctx, meta.Topics)
	}
	if len(missing) > 0 {
		return nil, missing[0] + " is not visible yet", e.create(ctx, missing)
	}
	if waiting != "" {
		return nil, waiting, nil
	}
	return e.check(ctx, meta.Topics)
}

// create creates topics. Topics with the same settings go into one request.
func (e *ensurer) create(ctx context.Context, missing []string) error {
	shapes := map[string][]string{}
	for _, name := range missing {
		w := e.wanted[name]
		shape := fmt.Sprint(w.Partitions, w.Replicas, w.initial) // fmt prints maps in the order of their keys
		shapes[shape] = append(shapes[shape], name)
	}
	var faults []error
	for _, shape := range slices.Sorted(maps.Keys(shapes)) {
		w := e.wanted[shapes[shape][0]]
		replicas := w.Replicas
		if replicas == 0 {
			replicas = -1
		}
		shapes[shape] = e.createSmall(ctx, w, replicas, shapes[shape])
		if len(shapes[shape]) == 0 {
			continue
		}
		config := map[string]*string{}
		for k, v := range w.initial {
			config[k] = kadm.StringPtr(v)
		}
		created, err := e.adm.CreateTopics(ctx, w.Partitions, replicas, config, shapes[shape]...)
		if err != nil {
			return fmt.Errorf("creating internal topics %v: %w", shapes[shape], err)
		}
		for _, name := range shapes[shape] {
			c := created[name]
			if c.Err == nil || errors.Is(c.Err, kerr.TopicAlreadyExists) || kerr.IsRetriable(c.Err) {
				continue // the next round finds out whether the topic exists
			}
			isForbidden := errors.Is(c.Err, kerr.InvalidConfig) || errors.Is(c.Err, kerr.PolicyViolation)
			if isForbidden && e.wanted[name].leaveOut(c.ErrMessage) {
				continue
			}
			problem := "cannot be created: " + c.Err.Error()
			if c.ErrMessage != "" {
				problem += ": " + c.ErrMessage
			}
			faults = append(faults, &TopicError{name, problem, "allow it, or create the topic with: " +
				e.createCommand(e.wanted[name])})
		}
	}
	return errors.Join(faults...)
}

// check reads the configurations of all topics and verifies them. All topics must exist.
func (e *ensurer) check(ctx context.Context, found kadm.TopicDetails) (Topics, string, error) {
	described, err := e.adm.DescribeTopicConfigs(ctx, e.names...)
	if err != nil {
		return nil, "", fmt.Errorf("reading the configuration of internal topics, "+
			"for which this client needs DESCRIBE_CONFIGS: %w", err)
	}
	topics := Topics{}
	var faults []error
	short := map[string][]string{}
	for _, name := range e.names {
		resource, err := described.On(name, nil)
		if err == nil {
			err = resource.Err
		}
		if errors.Is(err, kerr.UnknownTopicOrPartition) || kerr.IsRetriable(err) {
			return nil, name + " is not known to all brokers yet", nil
		}
		if err != nil {
			faults = append(faults, &TopicError{name, "its configuration cannot be read: " + err.Error(),
				"allow this client DESCRIBE_CONFIGS on the topic"})
			continue
		}
		config := map[string]string{}
		for _, c := range resource.Configs {
			if c.Value != nil {
				config[c.Key] = *c.Value
			}
		}
		keys := e.wanted[name].short(config)
		if len(keys) > 0 && !e.isReadOnly {
			short[name] = keys
			continue
		}
		var raises []string
		for _, key := range keys {
			raises = append(raises, fmt.Sprintf("%s is %s: the next start sets it to %s, for which it needs ALTER_CONFIGS",
				key, config[key], e.wanted[name].value(key)))
			config[key] = e.wanted[name].value(key)
		}
		detail := found[name]
		notes, wrong := e.verify(e.wanted[name], int32(len(detail.Partitions)), config)
		faults = append(faults, wrong...)
		topic := Topic{ID: detail.ID, Partitions: int32(len(detail.Partitions)), Notes: append(notes, raises...)}
		if ms, err := strconv.ParseInt(config[deleteRetention], 10, 64); err == nil {
			topic.TombstoneRetention = millis(ms)
		}
		if _, deletes := policies(config[cleanupPolicy]); deletes {
			topic.Retention = millis(max(number(config[retentionMS]), 0))
		}
		topic.CompactionLag = millis(max(number(config[compactionLag]), 0))
		topics[name] = topic
	}
	if err := errors.Join(faults...); err != nil {
		return nil, "", err
	}
	for name, keys := range short {
		return nil, fmt.Sprintf("%s has another %s", name, keys[0]), e.raise(ctx, short)
	}
	return topics, "", nil
}
