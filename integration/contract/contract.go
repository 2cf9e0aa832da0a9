// Package contract describes what the benchmark expects from a contender. It also has code that
// contenders written in Go share.
//
// A contender is a process that is started with these flags:
//
//	--brokers HOST:PORT,...  --scenario NAME  --guarantee at_least_once|exactly_once  --threads N  --app-id ID
//	--state-dir DIR  --in TOPIC[,TOPIC]  --out TOPIC  --partitions N
//
// A contender must follow these rules:
//
//   - The app-id is its consumer group. The names of its internal topics begin with ID-, and
//     those of changelogs end with -changelog.
//   - It starts at the earliest offset, and reads only committed records. It does not compress
//     its output, which is the default of Kafka. It logs nothing.
//   - It commits every 100 ms under exactly-once, every 30 s under at-least-once, and when it
//     ends. Under exactly-once, kolk keeps its default, so its interval grows in a backlog.
//   - It prints lines of JSON and nothing else. After a restore it prints
//     {"event":"restored","records":n,"bytes":n,"ms":n}, with 0 for unknown numbers. When all
//     partitions are assigned and restored, it prints {"event":"running"}.
//   - On SIGTERM it commits, closes, and exits with status 0 or 143. Any other end is an error,
//     and the driver shows its standard error.
//
// Input and output topics exist, and have N partitions. The contender creates its internal topics.
//
// Keys are texts of 12 bytes, in the partitions that the default partitioner of Kafka chooses.
// Values have 100 bytes, and the first 8 bytes are the number of the record. Event time advances by
// 1 ms with each record, and is out of order by up to 5 s. Counts have 8 bytes, big endian. The
// scenarios are:
//
//	count         count per key                              key -> count, one record per input record
//	count-cached  the same with the contender's usual cache  key -> count, the last per commit or eviction
//	hop           count behind a repartition topic           key + "+" -> count, one record per input record
//	hop-window    hop, in windows of 1 minute, grace 10 s    key + "+" -> count, one record per input record
//	hops          count, and again behind each of three      key + "+++" -> count; Kafka Streams only
//	              repartition topics
//	window        tumbling windows of 1 minute, grace 10 s;  key + window start (8 bytes, ms) -> count, every update
//	              one record in 1,000 comes 2 minutes late
//	join          inner join with a table of all keys, the   key -> the numbers of both records
//	              second topic, earlier in event time
//	left-join     left join with a table, the second topic   key -> 1 without a row, or else 2, as a count
//	ssjoin        inner join of two streams within 10 s,     key -> left number, right number
//	              grace 30 s
//	dedup         the first record of each key within an     the record
//	              hour, in one partition
//	avro          sum per key, over values in Avro; the      key -> sum as 8 bytes, one record per input record
//	              state is kept in Avro, too
//
// In the scenario avro, values have the schema AvroOrder, with a header for a schema registry and
// the id 1. There is no registry: the contender has the schema.
//
// In the following scenarios, records are out of order by up to 1 s, and have their event time in the
// second 8 bytes of the value too.
//
//	timed-sum      sum of the numbers per key, in windows  as window
//	timed-process  count in a processor; kolk only         as count
//	timed-join     join, with a table that changes         as join
//
// The scenario timed-left-join is left-join with the Kafka timestamp as a declared event time.
//
// Package history has other orders. The key is a customer. The value has the amount (8 bytes, big
// endian) and the region (text). The contender sends the number of orders and their sum for each
// region and window, once, when the window has closed:
//
//	revenue       windows of 5 minutes, grace 1 minute       region + window start (8 bytes, ms) -> number, sum
//	revenue-live  windows of 1 second, no grace              the same
//
// Its orders of articles have 100 bytes, which begin with their number (8) and the article (12).
// They pass the repartition topic "by-article".
//
//	article-price  inner join with a table, the second topic  article -> number, price (8 bytes)
//	article-count  count with a TTL of an hour; kolk only     article -> count, every update
//
// Package takeover starts several instances, with the further flags --session-ms N and --standbys
// N. An instance then heartbeats 24 times in a session, and leaves the group when it ends. Twice a
// second it prints {"event":"current","tasks":n}: its tasks and standbys that have caught up.
//
//	tally         the store "rows" has the last value of a   key -> count, one record per input record
//	              key, with the count in its first 8 bytes
//
// Package scale has longer keys and values, and writes the state into the changelogs beforehand. So
// these must have the names and formats of Kafka Streams. The last flag is then --seeded. It uses
// dedup with the window store "ids", and the following. The ends of a value are the sum of its
// first and its last 8 bytes.
//
//	tally-ends    tally, with the ends of the old row in     key -> ends
//	              place of the count
//	tally-hour    tally-ends in tumbling windows of an hour  key + window start (8 bytes, ms) -> ends
//	ssjoin-hour   ssjoin within an hour, named "join"        key -> left ends, right ends
//	regroup       count per key; then the key's first byte   new key -> sum of its counts, every update
//	              moves to its end, and counts are summed
//
// Package network sets the commit interval of Kafka Streams with --commit-ms N, and its batch size
// with --batch-bytes N. For kolk, see NetworkVariable.
package contract

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"
)

// Guarantees, as the flag names them.
const (
	AtLeastOnce = "at_least_once"
	ExactlyOnce = "exactly_once"
)

// Suffixes of scenarios. Without one, a contender has its defaults.
const (
	Unordered  = "-unordered"    // kolk is built with NewUnordered; not for the timed scenarios
	InLogOrder = "-in-log-order" // kolk sorts no input; only for the timed scenarios
	Versioned  = "-versioned"    // Kafka Streams joins with a versioned table, and a grace period of 2 s
)

// PeerVariable is the environment variable that lets kolk copy stores, as Sender or Receiver. The
// first event of a receiver is "current", when it has caught up with all tasks.
const PeerVariable, Sender, Receiver = "CONTENDER_PEER", "sender", "receiver"

// Commit intervals of the two guarantees.
const (
	ExactlyOnceCommit = 100 * time.Millisecond
	AtLeastOnceCommit = 30 * time.Second
)

// AvroOrder is the schema of the input, and AvroTotal that of the state, in the scenario avro.
const (
	AvroOrder = `{"type":"record","name":"Order","fields":[{"name":"number","type":"long"},{"name":"cents","type":"int"},{"name":"note","type":"bytes"}]}`
	AvroTotal = `{"type":"record","name":"Total","fields":[{"name":"orders","type":"long"},{"name":"cents","type":"long"}]}`
)

// Flags are the arguments the driver gives to every contender.
type Flags struct {
	Brokers    []string // seed addresses
	Scenario   string
	Guarantee  string // AtLeastOnce or ExactlyOnce
	Threads    int    // workers
	AppID      string // consumer group, and prefix of internal topics
	StateDir   string
	In         []string      // topics: the stream first, then the table or the right side
	Out        string        // topic
	Partitions int           // of every topic
	Session    time.Duration // zero for a single instance
	Standbys   int
	IsSeeded   bool // the driver has written the changelogs, and the group has no offsets
}

// Args returns the flags as a command line.
func (f Flags) Args() []string {
	args := []string{
		"--brokers", strings.Join(f.Brokers, ","),
		"--scenario", f.Scenario,
		"--guarantee", f.Guarantee,
		"--threads", fmt.Sprint(f.Threads),
		"--app-id", f.AppID,
		"--state-dir", f.StateDir,
		"--in", strings.Join(f.In, ","),
		"--out", f.Out,
		"--partitions", fmt.Sprint(f.Partitions),
	}
	if f.Session > 0 {
		args = append(args, "--session-ms", fmt.Sprint(f.Session.Milliseconds()), "--standbys", fmt.Sprint(f.Standbys))
	}
	if f.IsSeeded {
		args = append(args, "--seeded")
	}
	return args
}

// Parse reads a command line. The set may hold flags of the contender's own.
func Parse(set *flag.FlagSet, args []string) (Flags, error) {
	var f Flags
	brokers := set.String("brokers", "", "comma separated seed addresses")
	in := set.String("in", "", "comma separated input topics")
	set.StringVar(&f.Scenario, "scenario", "count", "what to run")
	set.StringVar(&f.Guarantee, "guarantee", ExactlyOnce, AtLeastOnce+" or "+ExactlyOnce)
	set.IntVar(&f.Threads, "threads", 1, "workers")
	set.StringVar(&f.AppID, "app-id", "", "application id")
	set.StringVar(&f.StateDir, "state-dir", "", "directory of the local state")
	set.StringVar(&f.Out, "out", "", "output topic")
	set.IntVar(&f.Partitions, "partitions", 0, "partitions of every topic")
	set.IntVar(&f.Standbys, "standbys", 0, "standbys of each task")
	set.BoolVar(&f.IsSeeded, "seeded", false, "accept changelogs without committed offsets")
	session := set.Int("session-ms", 0, "session timeout")
	if err := set.Parse(args); err != nil {
		return f, err
	}
	f.Brokers, f.In = strings.Split(*brokers, ","), strings.Split(*in, ",")
	f.Session = time.Duration(*session) * time.Millisecond
	var faults []error
	for _, name := range []string{"brokers", "app-id", "in", "out"} {
		if set.Lookup(name).Value.String() == "" {
			faults = append(faults, fmt.Errorf("--%s is required", name))
		}
	}
	if f.Guarantee != AtLeastOnce && f.Guarantee != ExactlyOnce {
		faults = append(faults, fmt.Errorf("--guarantee %s: want %s or %s", f.Guarantee, AtLeastOnce, ExactlyOnce))
	}
	if f.Partitions < 1 {
		faults = append(faults, fmt.Errorf("--partitions %d: want at least 1", f.Partitions))
	}
	return f, errors.Join(faults...)
}

// Event is one line on standard output.
type Event struct {
	Event   string `json:"event"` // "restored", "running", "current", "waited" or "called"
	Tasks   int64  `json:"tasks,omitempty"`
	Records int64  `json:"records,omitempty"`
	Bytes   int64  `json:"bytes,omitempty"`
	Ms      int64  `json:"ms,omitempty"`

	Median time.Duration `json:"median,omitempty"`
	P99    time.Duration `json:"p99,omitempty"`
}

// Reporter reports the progress of a contender to the driver.
type Reporter struct{ w io.Writer }

// NewReporter writes events to w.
func NewReporter(w io.Writer) Reporter { return Reporter{w} }

// Running says that all partitions are assigned and their state is complete.
func (r Reporter) Running() error { return r.emit(Event{Event: "running"}) }

// Current says how many tasks and standbys have caught up.
func (r Reporter) Current(tasks int64) error { return r.emit(Event{Event: "current", Tasks: tasks}) }

// Restored says what a restore read. It comes before Running.
func (r Reporter) Restored(records, bytes int64, took time.Duration) error {
	return r.emit(Event{Event: "restored", Records: records, Bytes: bytes, Ms: took.Milliseconds()})
}

func (r Reporter) emit(e Event) error {
	b, err := json.Marshal(e)
	if err == nil {
		_, err = r.w.Write(append(b, '\n'))
	}
	if err != nil {
		return fmt.Errorf("tell the driver %q: %w", e.Event, err)
	}
	return nil
}

// Main is the main function of a contender. It parses the command line; the contender may have
// registered flags of its own in set. It runs the contender until SIGTERM, and ends the process.
// The status is 1 if run fails, and 2 if the command line is wrong.
func Main(set *flag.FlagSet, run func(context.Context, Flags, Reporter) error) {
	f, err := Parse(set, os.Args[1:])
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	if err := run(ctx, f, NewReporter(os.Stdout)); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
