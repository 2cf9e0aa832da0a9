//go:build !kolk_nodev

package verbs

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/internal/tools/dev"
	"github.com/kolkstreams/kolk/internal/tools/output"
	"github.com/kolkstreams/kolk/internal/tools/overview"
	"github.com/kolkstreams/kolk/topology"
)

const aboutDev = `Runs the service on an embedded broker, and prints what it writes. The configured brokers, schema
registry and state directory are not used. Records come from FILE or standard input, one on each line:

  {"topic": "orders", "key": "ann", "value": {"cents": 250}, "time": "2026-03-01T18:00:00Z"}

Only "value" is required, and null makes it a tombstone. "topic" is needed if there are several inputs and no
--topic. "time" is the Kafka timestamp, in ISO 8601 with a zone or in ms since 1970. Without it, a line gets the
last time that a line gave, or else the present. A line may also have "headers", an object of strings, and a
"partition". A bad line ends dev with exit code 2, unless you type it in a terminal.

dev ends when all lines are processed. It prints each committed record as topic, key and value, or with
--output json in the form of the input. A summary, dead letters and the first drops of each kind go to standard
error. The summary names the operators that still wait, and --end makes them send their results. Wall-clock
timers and CloseIdle need --serve, and such timers only fire once the input is processed. If a record fails in a
long file or a backlog, the results of earlier lines can be missing too, because they shared its transaction.

The order of lines

Lines are processed in the order of the file. But dev writes all lines first and reads them as a backlog, as
run --until-end would, if the topology sorts an input and a line is older than an earlier one. With --end it always
does, unless the topology is of NewUnordered. Event time then decides the order, so give each line a time: if times
are equal, all rows come before the events. Without --end, the backlog of a pipe has the lines of its first two
seconds. dev reads no backlog from a terminal, or if a source has a From that could skip lines.

Keys and values as JSON

All commands use these forms, whatever the serde:

  String, Bytes, UUID       a string
  numbers                   a number, exact in all 64 bits, or "NaN", "Infinity" or "-Infinity"
  JSON of an input topic    whatever a producer may write
  other JSON, Avro,         the JSON of the Go type; the case of names is ignored, and unknown ones are
  JSON Schema               refused
  Protobuf                  Protobuf's JSON mapping
  Debezium                  {"op": "c", "after": {...}}; with debezium.JSON also the connector's event
  window keys               {"key": "ann", "start": "2026-03-01T18:00:00Z", "end": "2026-03-01T19:00:00Z"}
  your own serdes           the JSON of the Go type, with its unexported fields and, as in Avro, those that are
                            tagged json:"-"
  any bytes                 {"$base64": "/w=="}, which bypasses the serde

avro.Generic takes bytes as strings in base64, and timestamps as numbers in the schema's unit. If a record has a
decimal, a fixed or a time of day, give all of it as $base64.

What differs from production

Your functions and Service.Setup run, with all their side effects. There is one worker, under exactly-once, and
state is in a temporary directory. Of the settings, only the application's name, Memory, MaxAhead, CloseIdle,
TransactionTimeout, the error policies, Logger and Hooks apply. MaxIdle does not, and no certificate is opened.
The broker and the web UI listen on loopback, without credentials. A schema registry in memory takes the schemas
of your types; use --schema for a serde that has none. Topics of ToEach are created at their first record, and
are printed as bytes if ToEach is used with several Topics.

go build -tags kolk_nodev leaves this command and its broker out of the binary.`

func devCommand(e *Env) *cobra.Command {
	d := &devRun{e: e}
	cmd := &cobra.Command{
		Use: "dev [FILE]", Short: "Try the service on an embedded broker, with records from JSON Lines", Long: aboutDev,
		Annotations: needsTopology, Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if d.Input = e.In; len(args) == 1 && args[0] != "-" {
				f, err := os.Open(args[0])
				if err != nil {
					return exit(Usage, "%w; give a file of JSON Lines", err)
				}
				defer f.Close()
				d.Input = f
			}
			return d.run(cmd.Context())
		},
	}
	f := cmd.Flags()
	f.StringVar(&d.Topic, "topic", "", "the `topic` of lines that name none")
	f.BoolVar(&d.End, "end", false, "after the last line, close all windows and fire the timers of event time")
	f.BoolVar(&d.Serve, "serve", false, "keep running after the end of the input, until Ctrl-C")
	f.Int32Var(&d.Partitions, "partitions", 1, "give each topic `n` partitions")
	f.StringVar(&d.listen, "listen", "127.0.0.1:0", "serve the web UI at this loopback `address`; port 0 is any free one")
	f.StringToStringVar(&d.schemas, "schema", nil, "put a schema into the embedded registry, as `subject=file`")
	return cmd
}

// devRun has the flags of dev, and prints its results.
type devRun struct {
	dev.Config
	e       *Env
	listen  string
	schemas map[string]string

	csv              *output.Table
	written, letters int
	drops            map[string]int // by node and reason
}

const (
	devPartitions = 64       // each task opens a database
	devDrops      = 10       // how many of one kind are printed
	devBuffer     = 64 << 10 // bytes of results in one write
)

func (d *devRun) run(ctx context.Context) (err error) {
	e := d.e
	name, port, err := net.SplitHostPort(d.listen)
	if name == "" || name == "localhost" {
		name = "127.0.0.1"
	}
	if err != nil || !net.ParseIP(name).IsLoopback() {
		return exit(Usage, "--listen is %q, but dev serves only this machine; give one such as 127.0.0.1:8080", d.listen)
	}
	if d.Partitions < 1 || d.Partitions > devPartitions {
		return exit(Usage, "--partitions is %d; give 1 to %d", d.Partitions, devPartitions)
	}
	if d.App, err = e.offlineSettings(); err != nil {
		return err
	}
	d.App.Application, d.App.HTTP.Listen = cmp.Or(d.App.Application, "dev"), net.JoinHostPort(name, port)
	reg, undo, err := dev.Isolate(d.schemas)
	if err != nil {
		return exitError{err, Usage}
	}
	defer undo()
	if d.Topology, err = e.Build(reg); err != nil {
		return err
	}
	if e.Signals {
		signal.Ignore(syscall.SIGPIPE) // or "dev | head" would leave its state directory behind
	}
	d.csv, d.drops = e.Out.Table("topic", "key", "value", "time"), make(map[string]int)
	d.NewApp, d.Started, d.Results, d.BadLine, d.Ended = d.newApp, d.started, d.results, d.badLine, d.ended
	d.IsTyped, d.OlderLine = output.IsTerminal(d.Input), d.olderLine
	d.Notice = func(n notice.Notice) { e.Out.Note("Notice: %s: %s; %s.", n.Subject, n.Problem, n.Remedy) }
	return dev.Run(ctx, d.Config)
}

// newApp makes the commands that the page suggests name the embedded broker.
func (d *devRun) newApp(ctx context.Context, top *topology.Topology, c kolk.Config) (*kolk.App, error) {
	d.e.properties, d.e.settings = nil, map[string]string{"brokers": c.Brokers[0], "application": c.Application}
	return d.e.instance(ctx, top, c)
}

func (d *devRun) started(broker, url string, inputs []string) {
	d.e.Out.Note("Page: %s/kolk/  Broker: %s  Inputs: %s", url, broker, strings.Join(inputs, ", "))
	if d.IsTyped {
		d.e.Out.Note(`Type lines such as {"topic": %q, "key": ..., "value": ...}. Ctrl-D ends the input.`, inputs[0])
	}
}

func (d *devRun) badLine(err error) error {
	if !d.IsTyped {
		return exitError{err, Usage}
	}
	d.e.Out.Note("%v", err)
	return nil
}

func (d *devRun) olderLine(number int) {
	remedy := "Sort the lines by time, or give a file with --end."
	if d.End {
		remedy = "Sort the lines by time."
	}
	d.e.Out.Note("Line %d is older than an earlier line. Lines are processed as they come, "+
		"so the results may differ from those of a backlog. %s", number, remedy)
}

func (d *devRun) results(records []dev.Record, drops []dev.Drop) error {
	out := &d.e.Out
	var unwritten strings.Builder // a write for each record would cost more than computing it
	buffered := output.Printer{Format: out.Format, Stdout: &unwritten}
	for _, r := range records {
		d.written++
		if r.Failure != "" || unwritten.Len() >= devBuffer {
			out.Raw(unwritten.String())
			unwritten.Reset()
		}
		if r.Failure != "" {
			d.letters++
			out.Note("%s", r.Failure)
		}
		switch out.Format {
		case output.JSON:
			_ = buffered.JSONLine(r) // Err has the error
		case output.CSV:
			d.csv.Row(r.Topic, r.Key, r.Value, r.Time)
		default:
			buffered.Say("%s  %s  %s", r.Topic, r.Key, r.Value)
		}
	}
	out.Raw(unwritten.String())
	d.csv.End()
	for _, drop := range drops {
		if isSuperseded(drop.Drop) {
			continue
		}
		kind := fmt.Sprintf("node %s as %s", drop.Label, drop.Reason)
		if d.drops[kind]++; d.drops[kind] <= devDrops {
			out.Note("%sdropped by %s", drop.Prefix, kind)
		}
	}
	return cmp.Or(buffered.Err(), out.Err())
}

func (d *devRun) ended(s dev.Summary) {
	out := &d.e.Out
	out.Note("End of input. Records in: %d, out: %d, dead letters: %d.", s.Records, d.written-d.letters, d.letters)
	for _, kind := range slices.Sorted(maps.Keys(d.drops)) {
		out.Note("Dropped by %s: %d.", kind, d.drops[kind])
	}
	aliases := graph.GraphOf(d.Topology).Aliases()
	pending := overview.PendingOf(s.Pending)
	for _, p := range pending {
		out.Note("Node %s %s", aliases.Label(p.Node), p.WaitsFor())
	}
	if !d.End && slices.ContainsFunc(pending, overview.Pending.EndsWithInput) {
		out.Note("With --end, event time would advance until the last windows and timeouts are sent.")
	}
	if d.Serve {
		out.Note("The service runs until Ctrl-C.")
	} else {
		out.Note("With --serve, the service and its web UI would keep running.")
	}
}
