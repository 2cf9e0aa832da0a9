package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/repair"
	"github.com/kolkstreams/kolk/internal/notice"
)

// ErrUnreachable means that no broker answered at the start.
var ErrUnreachable = errors.New("kolk: no broker answers")

// Config is what a Cluster needs to know.
type Config struct {
	Application string
	Process     string // the id of this process
	Graph       *graph.Graph
	Brokers     []string
	Rack        string
	Kafka       []kgo.Opt // further options of all clients
	Internal    InternalTopics
	// CommitEvery and TransactionTimeout are those of the workers.
	CommitEvery, TransactionTimeout time.Duration
	Notice                          func(notice.Notice)
	Log                             *slog.Logger
	KafkaLog                        *slog.Logger // for the messages of clients; nil for warnings in Log
	// IsReadOnly makes a Cluster that creates and alters no topic, and has no Fencer.
	IsReadOnly bool
	// IsStarting makes Retry wait out an outage of any length, until EndStart.
	IsStarting bool
	// AllowDroppedFields is that of kolk.Config.
	AllowDroppedFields bool
	// RestoreBytes is changelog.Config.FetchBytes for Changelogs.
	RestoreBytes int
	// RestoreThrottled is called when a quota makes the client of Changelogs pause. It may be nil.
	RestoreThrottled func(broker int32, pause time.Duration)
	// Kept is set by a restore. It replaces the partition counts of existing repartition topics.
	Kept map[string]int32
	// Repairs has what the caller knows of the possible repairs: see Cluster.Situation.
	Repairs repair.Situation
}

// InternalTopics is how changelogs and repartition topics are created.
type InternalTopics struct {
	Replicas int16
	Config   map[string]string
}

// Cluster is the connection of an instance to its brokers.
type Cluster struct {
	Config
	ID         string // of the Kafka cluster
	Client     *kgo.Client
	Admin      *kadm.Client
	Topics     *Topics
	Changelogs *changelog.Reader
	Fencer     *exactlyonce.Fencer
	// TopicFaults says why a start would refuse the topics. Only a read-only Cluster opens with them.
	TopicFaults error
	// Members returns the ids of the processes in the group. It is set before tasks open.
	Members func() []string

	fenced   fencings
	repeats  repeats
	contact  contact
	blocked  atomic.Pointer[blockedInputs]
	resolved atomic.Pointer[graph.Graph]

	epochCheck epochCheck
	isStarting atomic.Bool // see EndStart
}

// connectWithin is how long the first answer of a broker may take.
const connectWithin = time.Minute

// loginAttempts is how often the brokers may refuse the credentials, over some seconds. New
// credentials take a moment to reach all brokers.
const loginAttempts = 10

// New returns a Cluster that has sent no request yet. It knows no topics, and has no Changelogs.
func New(cfg Config) (_ *Cluster, err error) {
	c := &Cluster{Config: cfg, Members: func() []string { return nil }}
	c.isStarting.Store(cfg.IsStarting)
	c.IsStarting = false // a Cluster that is made from a copy of this Config would never get EndStart
	if c.Client, err = kgo.NewClient(c.Options("admin")...); err != nil {
		return nil, fmt.Errorf("kolk: make a Kafka client: %w; check Config.Kafka", err)
	}
	c.Admin = kadm.NewClient(c.Client)
	c.Topics = newTopics(c.Client, c.Application)
	return c, nil
}

// Open connects to the brokers, and finds or creates the topics of the graph.
func Open(ctx context.Context, cfg Config) (_ *Cluster, err error) {
	c, err := New(cfg)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			c.Close()
		}
	}()
	if err := c.connect(ctx); err != nil {
		return nil, err
	}
	err = c.Retry(ctx, "topics", func() (err error) {
		if c.IsReadOnly {
			return c.inspectTopics(ctx)
		}
		c.Topics, err = c.findTopics(ctx)
		return err
	})
	if err != nil {
		return nil, err
	}
	if !c.IsReadOnly {
		err = c.Retry(ctx, "versions of requests", func() error { return c.epochCheck.lookUp(ctx, c.Client) })
		if err != nil {
			return nil, err
		}
		c.Fencer = &exactlyonce.Fencer{Client: c.Client, Prefix: cfg.Application + "-", Timeout: cfg.TransactionTimeout}
	}
	c.Changelogs, err = changelog.NewReader(changelog.Config{Opts: c.restoreOptions(), Stalled: c.stalled,
		FetchBytes: cfg.RestoreBytes})
	if err != nil {
		return nil, err
	}
	return c, nil
}

// Close closes the clients.
func (c *Cluster) Close() {
	if c.Changelogs != nil {
		c.Changelogs.Close()
	}
	if c.Client != nil {
		c.Client.Close()
	}
}

// Options returns the options that all clients have in common. The name tells the clients apart.
func (c *Cluster) Options(name string) []kgo.Opt {
	opts := []kgo.Opt{
		kgo.SeedBrokers(c.Brokers...),
		kgo.ClientID(c.Application + "-" + c.Process + "-" + name),
		kgo.MetadataMinAge(250 * time.Millisecond),
		kgo.MetadataMaxAge(time.Minute),
		kgo.RetryBackoffFn(func(failures int) time.Duration {
			return min(20*time.Millisecond<<min(failures, 10), time.Second)
		}),
		kgo.MaxVersions(kversion.V4_4_0()), // the newest that the hand-made requests are tested with
		kgo.WithLogger(c.clientLogger(name)),
		kgo.WithHooks(&c.contact, new(redialPause)),
	}
	if c.Rack != "" {
		opts = append(opts, kgo.Rack(c.Rack))
	}
	if c.ID != "" {
		// A broker has answered, so TLS and SASL are right. A connection that is closed without an
		// answer means that a broker restarts.
		opts = append(opts, kgo.AlwaysRetryEOF())
	}
	return append(opts, c.Kafka...)
}

// connect waits for the first answer of a broker.
func (c *Cluster) connect(ctx context.Context) error {
	const check = "check Config.Brokers, and the options for TLS and SASL in Config.Kafka"
	ctx, cancel := context.WithTimeout(ctx, connectWithin)
	defer cancel()
	var last error
	refusals := 0
	policy := retry.Policy{If: func(error) bool { return refusals < loginAttempts }, Pause: 200 * time.Millisecond}
	err := policy.Do(ctx, func() error {
		err := c.Client.Ping(ctx) // it tries each address once, so the first error comes soon
		if err == nil {
			var found kadm.Metadata
			found, err = c.Admin.BrokerMetadata(ctx)
			c.ID = found.Cluster
		}
		if err == nil || ctx.Err() != nil { // err may say only that ctx has ended
			return err
		}
		if errors.Is(err, kerr.SaslAuthenticationFailed) || errors.Is(err, kerr.UnsupportedSaslMechanism) ||
			certificateRemedy(err) != "" {
			refusals++
		}
		if last == nil {
			c.Log.Warn("no broker answers yet; "+check, "brokers", c.Brokers, "error", err)
		}
		last = err
		return err
	})
	switch remedy := certificateRemedy(err); {
	case remedy != "":
		return fmt.Errorf("%w: the certificate of %v is not accepted: %w; %s", ErrUnreachable, c.Brokers, err, remedy)
	case refusals == loginAttempts:
		return fmt.Errorf("%w: %v refused the login: %w; check the SASL mechanism and credentials in Config.Kafka",
			ErrUnreachable, c.Brokers, err)
	case err != nil:
		return fmt.Errorf("%w: tried %v, last: %w; %s", ErrUnreachable, c.Brokers, cmp.Or(last, err), check)
	}
	c.repeats.begin()
	return nil
}

// Retry calls f again for up to a minute while f fails with a temporary error. Brokers restart, and
// a new cluster needs some time before it has a group coordinator. See also Config.IsStarting.
func (c *Cluster) Retry(ctx context.Context, what string, f func() error) error {
	return c.Retries(what).Do(ctx, f)
}

// Retries returns the policy of Retry.
func (c *Cluster) Retries(what string) retry.Policy {
	policy := retry.Policy{Pause: 100 * time.Millisecond, Within: connectWithin, If: func(err error) bool {
		mayPass := IsTemporary(err)
		if mayPass {
			c.Log.Debug("request failed for now; trying again", "what", what, "error", err)
		}
		return mayPass
	}}
	return c.untilStarted(what, policy)
}

// stalled is called while a restore makes no progress. The transaction of an instance that died may
// be open on the changelog.
func (c *Cluster) stalled(ctx context.Context, topic string, partition int32, position, end int64) {
	if c.IsReadOnly || isFollower(ctx) {
		return
	}
	fenced, err := c.Fencer.Fence(ctx, []exactlyonce.TopicPartition{{Topic: topic, Partition: partition}})
	if len(fenced) > 0 || err != nil {
		c.Log.Info("restore waits for an open transaction", "topic", topic, "partition", partition, "position", position,
			"end", end, "fenced", fenced, "error", err)
	}
}
