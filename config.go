package kolk

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance/container"
	"github.com/kolkstreams/kolk/internal/instance/serve"
	"github.com/kolkstreams/kolk/topology"
)

// Config configures an App. The zero value of a field means its default. New returns an error that
// lists all wrong fields at once.
type Config struct {
	// Application is the name of the application. It is required. It is the consumer group, and the
	// prefix of internal topics and transactional ids. Under another name the application starts
	// without its state.
	Application string

	// Brokers lists the addresses of some brokers, as host:port. It is required.
	//
	// An entry may have several, with commas or spaces between them. An address may have a scheme. One
	// such as SASL_SSL:// needs the options for TLS and SASL in Kafka, which package settings can set.
	Brokers []string

	// StateDir is the folder of the local stores. It is required if any store is on disk. Each
	// instance needs a folder of its own. Losing the folder costs a restore, never data.
	StateDir string

	// Guarantee is ExactlyOnce, the default, or AtLeastOnce.
	Guarantee Guarantee

	// CommitEvery is the time between two commits. Zero means 100 ms under ExactlyOnce, and 30 s
	// under AtLeastOnce.
	//
	// Only with zero does the interval adapt to a backlog: under ExactlyOnce it grows to 1 s at most
	// while the lag lasts, and sources that only wait for each other commit early. Any other value
	// stays fixed, also 100 ms. See docs/production.md.
	//
	// Under AtLeastOnce, tasks commit at least once a second if several write a repartition topic,
	// or if an operator behind one waits for a watermark. Watermarks come from these commits.
	CommitEvery time.Duration

	// CheckpointEvery is the time between two checkpoints. A checkpoint writes committed changes
	// from memory to the local stores. Zero means 10 s.
	//
	// A checkpoint comes earlier when memory runs short, when a task moves, and when Run ends. After
	// a crash, changes since the last checkpoint are read from the changelog.
	CheckpointEvery time.Duration

	// Workers is the number of goroutines that run tasks. Each has its own Kafka client. Zero means
	// GOMAXPROCS, or fewer in a small container.
	//
	// See docs/containers.md.
	Workers int

	// Memory limits, in bytes, what all stores together add to the process: caches, memtables,
	// uncommitted changes, and the garbage collector's overhead for them at GOGC=100. Zero means
	// half of GOMEMLIMIT, or without it up to a quarter of the container's limit and 512 MiB at most.
	//
	// Bloom filters and the indexes of files can use another 3/8 of Memory.
	Memory int64

	// Standbys is the number of other instances that keep the stores of each task up to date. If the
	// owner dies or stops, one of them takes over without a restore. Zero means none.
	//
	// Each standby needs the disk space of its task, and reads its changelogs. If instances differ,
	// the largest number counts. See docs/scaling.md.
	Standbys int

	// InstanceID makes the instance a static member of the group (group.instance.id in Kafka). Tasks
	// then stay where they are if the instance restarts within SessionTimeout. Empty means a dynamic
	// member.
	//
	// Each instance needs an id of its own, and must keep it. Of two processes with the same id, one
	// stops with ErrDuplicateInstance.
	InstanceID string

	// SessionTimeout is how long the group waits for an instance that is silent. Then it gives the
	// tasks of the instance to others. Zero means 15 s, or 45 s with an InstanceID.
	// A restart or a standby can end the wait for a killed process sooner: see docs/scaling.md.
	SessionTimeout time.Duration

	// TransactionTimeout is how long a transaction may stay open before the broker aborts it. It
	// must be longer than CommitEvery. Zero means 10 s.
	//
	// If an instance dies, readers of its output may have to wait for this time. If a record takes
	// longer to process, also when it is tried again, Run ends with an error.
	TransactionTimeout time.Duration

	// CloseTimeout is how long Run may take to end. In this time it commits, writes the stores and
	// leaves the group. The next start does what was not finished. Zero means 30 s.
	//
	// For up to two thirds of this time the instance drains: its tasks run until other instances have
	// warmed up for them. A lone instance waits only for Send and reads with a token.
	CloseTimeout time.Duration

	// InternalTopics says how changelogs and repartition topics are created.
	InternalTopics InternalTopics

	// MaxIdle is how long a task waits for an input without records while another input has some.
	// Waiting lets the task take the records of all inputs in the order of their event times.
	//
	// Set MaxIdle if results must not depend on how fast each input is written and read. Make it
	// longer than one input may lag behind another. While an input gets no records, those of the
	// other inputs are processed later by this time.
	//
	// Zero waits only for records that are on the broker. Where the records of a task's inputs
	// meet, the leader of an empty one must confirm its end, so the task stands still while there
	// is no leader. -1 never waits, and may lose results. Records of open transactions are not
	// waited for.
	//
	// MaxIdle is also how long a partition at its end holds watermarks back, and the least time
	// before a clock without records is nudged: see docs/event-time.md.
	//
	// With topology.Builder.Ordered, a record may wait this long at each repartition topic for
	// partitions that are behind or empty. There, -1 counts as zero.
	//
	// MaxIdle is like max.task.idle.ms of Kafka Streams. There, time in which no input had records
	// counts too.
	MaxIdle time.Duration

	// MaxAhead drops records whose event time is later than the wall clock by more than MaxAhead.
	// So a producer with a wrong clock cannot make the state of all others expire. Zero, the
	// default, accepts every event time. Results then depend on the records alone.
	//
	// Dropped records are counted under the reason "ahead", and do not move stream time. Use
	// topology.OnDrop at the source to send them elsewhere.
	MaxAhead time.Duration

	// CloseIdle lets the wall clock move stream time when no record has come for this long. The last
	// windows of a quiet partition then close. Zero, the default, lets only records move stream time.
	//
	// Set CloseIdle if the last results must not wait for the next record. Make it longer than each
	// of these:
	//
	//   - the time that records need to get here
	//   - the transactions of the producers
	//   - the time for which a client may be cut off from its brokers
	//
	// A record that comes later than that, with an earlier event time, is late. It is dropped and
	// counted, although it would have been in time without CloseIdle.
	//
	// An operator is idle once the partitions that reach it, or an operator that waits for it, have
	// been read to their ends, except for records of open transactions. From then on, its stream
	// time advances like the wall clock. It moves when something is due: final windows and
	// sessions, rows of Suppress and Throttle, a ThenNot, unmatched records of joins, entries with
	// a TTL, and timers of stream time. An operator waits as long as another one before it holds
	// something back, also across repartition topics.
	//
	// The new stream time is committed. So closed windows stay closed after a restart or a move. Time
	// in which the task does not run does not count. An application that was down for a day first
	// reads the records of that day.
	//
	// Idle time counts from the last record that may have been in time. Records that the source drops
	// do not restart it. Nor do those that are further behind their partition than the topology's
	// longest grace, retention or TTL, plus its waits. Idle time is committed every 10 seconds while a
	// result waits. After a restart, it continues from there once the partitions have been idle for
	// CloseIdle again.
	//
	// Results then depend on when records come: if the same input is read again, other windows may
	// have closed.
	CloseIdle time.Duration

	// OnDecodeError, OnProcessError and OnProduceError are the policies for sources, operators and
	// sinks without topology.OnError. Zero means topology.Stop.
	OnDecodeError, OnProcessError, OnProduceError topology.Policy

	// SkipRecords names poison records, as "topic/partition@offset". A RecordError prints the name.
	// These records are dropped before they are decoded, logged, and counted as "skipped". No other
	// record is affected. With package cli, the flag --skip fills the field.
	//
	// Remove a name when its record has passed. The printed name ends in a hash of the topic's id, so
	// it skips nothing in a topic that is created again. With topology.SourceIsChangelog, keep it
	// until the key has a newer record, because restores read the record again.
	SkipRecords []string

	// SharedOutputs names the outputs that other kolk applications are meant to write too. For any
	// other output, both applications get a notice, which is critical if they also share an input.
	//
	// It is enough if one of the two names the topic. Dead letter topics are always shared. See
	// docs/changing.md.
	SharedOutputs []string

	// MinFreeDisk is how many bytes must stay free on the disk of StateDir. With less, Run ends with
	// ErrStateDir before a store breaks. Zero means 256 MiB.
	MinFreeDisk int64

	// Rack says where this instance runs. The instance then fetches from replicas in the same rack.
	// Standbys go to other racks than their task where possible.
	Rack string

	// AllowMovedOffsets accepts wrong state: it lets the App start although state and committed
	// offsets do not fit each other. Set it for one start only. The error that it overrides says what
	// that costs:
	//
	//   - Offsets were moved forward, or a version without the store has read on: the state lacks the
	//     records in between. So it does if records are left in a former repartition topic.
	//   - Offsets were moved back, deleted or lost, or have expired: records count twice.
	//   - A changelog was deleted: its store starts empty. The local store is set aside.
	//
	// Health then has a notice, and StoreHealth.Since says from when on each store is right. To step
	// over a poison record, use SkipRecords. See docs/recovery.md.
	AllowMovedOffsets bool

	// AllowDroppedFields lets the App start although stored JSON values have fields that its types
	// lack, as after the rollback of a build that added them. A row loses these fields when it is next
	// written, and Health names them. Keep it set for as long as this build runs. Renamed fields,
	// changed types and changed keys are still refused. See docs/changing.md.
	AllowDroppedFields bool

	// Logger receives a line for each change of the App's state, each problem, and each query from
	// outside. The states of tasks, and queries between instances, have the level debug.
	// Only errors about a key, and HTTP.LogKeys, bring keys into the log. Nil means slog.Default.
	Logger *slog.Logger
	// KafkaLogger receives the messages of the Kafka clients, at its own level. Nil means Logger, and
	// only for warnings and errors.
	KafkaLogger *slog.Logger

	// HTTP says how others may ask this instance: other instances, people and monitoring. By
	// default, nothing listens.
	HTTP HTTP

	// Hooks are functions that the App calls, for tracing and tests. Hooks may be nil.
	Hooks *Hooks

	// Kafka has further options for the Kafka clients, such as TLS, SASL, a dialer, or fetch sizes.
	// New refuses the options that kolk sets itself, such as the group and the isolation level.
	Kafka []kgo.Opt
}

// Guarantee says what a failure may do to results.
type Guarantee int

const (
	// ExactlyOnce commits offsets, state and output together, in transactions. Consumers of the
	// output must read committed records.
	ExactlyOnce Guarantee = iota
	// AtLeastOnce works without transactions. Records may count again after a failure.
	AtLeastOnce
)

// InternalTopics says how changelogs and repartition topics are created. Existing topics are
// checked. If a limit of theirs would lose state, kolk raises it: how long records are kept, or
// which event times are accepted. kolk alters nothing else.
type InternalTopics struct {
	// Replicas is the replication factor. Zero means the broker's default.
	Replicas int16
	// Config is the configuration of all internal topics, such as "min.insync.replicas".
	// store.Changelog overrides it for one store. New refuses cleanup.policy and
	// message.timestamp.type, because state would be lost or windows would be wrong.
	Config map[string]string
}

// HTTP says how others may ask an instance. See docs/queries.md.
type HTTP struct {
	// Listen is the address of the built-in server, such as "127.0.0.1:8080". Empty means that there
	// is no server. An address that other machines can reach needs Token or Authorize. App.Handle adds
	// handlers of yours.
	Listen string
	// URL is where other instances reach the built-in server or App.Handler, such as
	// "http://10.0.0.7:8080". Empty means the address of Listen, if it names a host.
	URL string
	// TLS configures the built-in server, and the requests to other instances.
	TLS *tls.Config
	// Token is a secret that all instances share. Every request needs the header "Authorization:
	// Bearer <Token>", except for probes. Instances send it to each other. Empty means no token.
	Token string
	// Authorize returns an error for a request that is refused. Nil lets every request pass.
	Authorize func(*http.Request) error
	// Transport sends the requests to other instances. Set it to add what their Authorize needs.
	Transport http.RoundTripper
	// LogKeys adds the keys to the line that Logger gets for each query.
	LogKeys bool
	// MetricsToken is a bearer token that reads /metrics of the built-in server, and nothing else.
	// Authorize is not called for it. Empty means that /metrics needs the credentials of a query.
	MetricsToken string
	// WriteToken allows requests that change state. They need it in the header "Kolk-Write-Token",
	// beside the credentials of a query, and are logged. Empty means that they are refused.
	WriteToken string
	// ShowRecords says who may read the latest records of the topology's topics, on the page of
	// package cli. Empty or "auto" means callers whom Authorize would also let read every store.
	// "always" means all who have the credentials of a query, and "never" turns the view off.
	ShowRecords string
	// CopyStores lets a task, standby or warm-up with an empty disk copy its files from another
	// instance, and read only the tails of its changelogs. Both instances need CopyStores and Token,
	// and the sender needs an address. After any failure, the changelogs are replayed. False means
	// that they always are. See docs/scaling.md.
	CopyStores bool
}

// fill sets the defaults, and returns how they fit the container.
func (c *Config) fill() container.Fit {
	def := func(d *time.Duration, to time.Duration) {
		if *d == 0 {
			*d = to
		}
	}
	if c.Guarantee == ExactlyOnce {
		def(&c.CommitEvery, 100*time.Millisecond)
	} else {
		def(&c.CommitEvery, 30*time.Second)
	}
	def(&c.CheckpointEvery, 10*time.Second)
	if c.InstanceID != "" {
		def(&c.SessionTimeout, 45*time.Second)
	} else {
		def(&c.SessionTimeout, 15*time.Second)
	}
	def(&c.TransactionTimeout, 10*time.Second)
	def(&c.CloseTimeout, 30*time.Second)
	fit := container.New(c.Memory, c.Workers)
	c.Memory, c.Workers = fit.Stores(), fit.Workers()
	if c.MinFreeDisk == 0 {
		c.MinFreeDisk = 256 << 20
	}
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	c.HTTP.URL = serve.Config(c.HTTP).BracketedURL()
	if c.Hooks == nil {
		c.Hooks = new(Hooks)
	}
	return fit
}

// faults collects what is wrong with a Config.
type faults []error

func (f *faults) add(format string, args ...any) {
	*f = append(*f, fmt.Errorf("kolk: Config."+format, args...))
}

// validate returns an error that joins everything that is wrong, and splits Brokers. Call fill
// before.
func (c *Config) validate(g *graph.Graph) error {
	var f faults
	switch {
	case c.Application == "":
		f.add("Application is empty; name the application: it becomes the consumer group")
	case changelog.ValidName(c.Application) != nil:
		f.add("Application: %w", changelog.ValidName(c.Application))
	}
	if len(c.Brokers) == 0 {
		f.add("Brokers is empty; give at least one host:port")
	}
	c.splitBrokers(&f)
	if name := onDisk(g); c.StateDir == "" && name != "" {
		f.add("StateDir is empty, but store %q is kept on disk; "+
			"give a folder, or declare the store with store.InMemory", name)
	}
	if c.Guarantee != ExactlyOnce && c.Guarantee != AtLeastOnce {
		f.add("Guarantee is %d; use ExactlyOnce or AtLeastOnce", c.Guarantee)
	}
	c.validateTimes(&f)
	c.validateBudgets(&f)
	for _, name := range c.SkipRecords {
		if topic, _, _, ok := engine.ParseRecordName(name); !ok {
			f.add("SkipRecords has %q; give topic/partition@offset, as a RecordError prints it", name)
		} else if !g.Reads(c.Application, topic) {
			f.add("SkipRecords has %q, but no task reads topic %q; give its full name, or remove the entry", name, topic)
		}
	}
	if c.Workers < 0 {
		f.add("Workers is %d; give at least 1, or zero for GOMAXPROCS", c.Workers)
	}
	if c.Standbys < 0 {
		f.add("Standbys is %d; give a count, or zero for none", c.Standbys)
	}
	if c.Memory < 0 {
		f.add("Memory is %d; give bytes, or zero for the default", c.Memory)
	}
	if c.MinFreeDisk < 0 {
		f.add("MinFreeDisk is %d; give bytes, or zero for the default", c.MinFreeDisk)
	}
	if err := serve.Config(c.HTTP).Validate(); err != nil {
		f.add("HTTP.%w", err)
	}
	if n := c.InternalTopics.Replicas; n < 0 {
		f.add("InternalTopics.Replicas is %d; give a count, or zero for the broker's default", n)
	}
	for _, key := range []string{"cleanup.policy", "message.timestamp.type"} {
		if v, ok := c.InternalTopics.Config[key]; ok {
			f.add("InternalTopics.Config sets %s=%s, but kolk needs a value of its own; leave it out", key, v)
		}
	}
	return errors.Join(append(f, cluster.CheckOptions(c.Kafka)...)...)
}

func (c *Config) validateTimes(f *faults) {
	for _, d := range []struct {
		name string
		d    time.Duration
	}{
		{"CommitEvery", c.CommitEvery}, {"CheckpointEvery", c.CheckpointEvery}, {"SessionTimeout", c.SessionTimeout},
		{"TransactionTimeout", c.TransactionTimeout}, {"CloseTimeout", c.CloseTimeout},
	} {
		if d.d < time.Millisecond {
			f.add("%s is %v; give at least 1ms, or zero for the default", d.name, d.d)
		}
	}
	if c.Guarantee == ExactlyOnce && c.TransactionTimeout <= c.CommitEvery {
		f.add("TransactionTimeout is %v, not longer than CommitEvery, %v: every transaction would time out; "+
			"raise it or commit more often", c.TransactionTimeout, c.CommitEvery)
	}
	if c.MaxIdle < 0 && c.MaxIdle != -1 {
		f.add("MaxIdle is %v; give a duration, zero, or -1 to never wait", c.MaxIdle)
	}
	if c.MaxAhead < 0 {
		f.add("MaxAhead is %v; give a duration, or zero to accept every event time", c.MaxAhead)
	}
	if c.CloseIdle != 0 && c.CloseIdle < time.Millisecond {
		f.add("CloseIdle is %v; give at least 1ms, or zero to let only records move stream time", c.CloseIdle)
	}
}

// onDisk returns the name of a store that needs StateDir; empty if there is none.
func onDisk(g *graph.Graph) string {
	for _, d := range g.Stores() {
		if !d.InMemory {
			return d.Name
		}
	}
	for _, t := range g.Globals {
		if !t.Store.InMemory {
			return t.Store.Name
		}
	}
	return ""
}

func (c *Config) validateBudgets(f *faults) {
	check := func(name string, p topology.Policy) {
		if problem, remedy := graph.PolicyOf(p).BudgetFault(); problem != "" {
			f.add("%s: %s; %s", name, problem, remedy)
		}
	}
	check("OnDecodeError", c.OnDecodeError)
	check("OnProcessError", c.OnProcessError)
	check("OnProduceError", c.OnProduceError)
}
