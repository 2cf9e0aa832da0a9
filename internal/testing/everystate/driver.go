package everystate

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// Driver feeds the application and reads what it has written, on a real or an in-process broker.
type Driver struct {
	App string
	// Group is App, unless the state was restored under a name that begins with App.
	Group string
	// Scope says which inputs are sent, and which results are awaited.
	Scope Scope
	// Ignores leaves records out of Output; it may be nil.
	Ignores func(*kgo.Record) bool

	t      testing.TB
	ctx    context.Context
	opts   []kgo.Opt
	client *kgo.Client
	admin  *kadm.Client
}

// NewDriver connects to a broker. All waiting fails the test when ctx ends.
func NewDriver(ctx context.Context, t testing.TB, app string, opts ...kgo.Opt) *Driver {
	d := &Driver{App: app, Group: app, t: t, ctx: ctx, opts: append(opts, kgo.MetadataMinAge(50*time.Millisecond))}
	d.client = d.connect(kgo.UnknownTopicRetries(-1)) // a broker learns of new topics late
	d.admin = kadm.NewClient(d.client)
	t.Cleanup(d.client.Close)
	return d
}

func (d *Driver) connect(opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(slices.Concat(d.opts, opts)...)
	d.ok(err)
	return client
}

func (d *Driver) ok(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatalf("%v (the context: %v)", err, context.Cause(d.ctx))
	}
}

// Until waits for a condition.
func (d *Driver) Until(what string, holds func() bool) {
	d.t.Helper()
	for !holds() {
		select {
		case <-time.After(200 * time.Millisecond):
		case <-d.ctx.Done():
			d.t.Fatalf("wait until %s: %v", what, context.Cause(d.ctx))
		}
	}
}

// CreateTopics creates the inputs and the outputs.
func (d *Driver) CreateTopics() {
	streams, tables := "out", ""
	if d.Scope.HasBase() {
		streams, tables = "out events", "prices rates owners shops names"
	}
	if d.Scope.HasExtension() {
		streams += " bids claims orders feed-1 feed-2 out-ranking out-sliced out-sessions out-timers out-release"
		tables += " sellers lots customers"
	}
	partitions := Partitions
	switch d.Scope {
	case TablesOnly:
		streams, tables = "out sales", "stock"
	case PaymentsOnly:
		streams, tables, partitions = "out out-paid dead payments alarms invoices receipts", "accounts", 1
	case TradesOnly:
		streams, tables = "out trades fees old-fees", "quotes out-volumes"
	case VisitsOnly:
		streams, partitions = "out web phone", 1
	case FormatsOnly:
		streams = "out events"
	}
	for policy, names := range map[string][]string{"delete": strings.Fields(streams), "compact": strings.Fields(tables)} {
		for i := range names {
			names[i] = d.App + "." + names[i]
		}
		got, err := d.admin.CreateTopics(d.ctx, int32(partitions), -1,
			map[string]*string{"cleanup.policy": &policy, "retention.ms": new("-1")}, names...)
		d.ok(err)
		d.ok(got.Error())
		for _, name := range names { // a busy broker learns of them later than an instance waits
			d.awaitPartitions(name, partitions)
		}
	}
}

// FillGlobal writes the global table, and the table that is loaded first. Call it before the first
// start.
func (d *Driver) FillGlobal() {
	if d.Scope == TradesOnly {
		d.Send(-1)
	}
	if !d.Scope.HasBase() {
		return
	}
	for _, key := range keysAt(Half) {
		r := &kgo.Record{Topic: d.App + ".names", Key: []byte(key), Value: []byte("n" + key), Timestamp: epoch}
		d.ok(d.client.ProduceSync(d.ctx, r).FirstErr())
	}
}

// Send produces the records of a step.
func (d *Driver) Send(step int) {
	var records []*kgo.Record
	if d.Scope.HasBase() {
		records = input(d.App, step)
	}
	if d.Scope.HasExtension() {
		records = append(records, extensionInput(d.App, step)...)
	}
	if d.Scope == FormatsOnly {
		records = Events(d.App, step)
	}
	if d.Scope == TablesOnly {
		records = tablesInput(d.App, step)
	}
	if d.Scope == TradesOnly {
		records = tradesInput(d.App, step)
	}
	d.ok(d.client.ProduceSync(d.ctx, records...).FirstErr())
}

// Process sends the steps from first to before end, and waits for each.
func (d *Driver) Process(first, end int) {
	d.t.Helper()
	for step := first; step < end; step++ {
		d.Send(step)
		d.Settle()
	}
}

// topics returns the topics of the application.
func (d *Driver) topics() kadm.TopicDetails {
	all, err := d.admin.ListTopics(d.ctx)
	d.ok(err)
	maps.DeleteFunc(all, func(name string, _ kadm.TopicDetail) bool { return !strings.HasPrefix(name, d.App) })
	return all
}

// consumed matches the topics for which the group commits offsets.
var consumed = regexp.MustCompile(`^\.(events|prices|rates|owners|shops)$|-repartition$|-subscription-.*-topic$|` +
	`^\.(bids|claims|orders|feed-.|sellers|lots|customers|stock|sales|payments|accounts|alarms|invoices|receipts)$|` +
	`^\.(trades|quotes|fees|old-fees|web|phone)$`)

// Settle waits until the application has committed the ends of its inputs and repartition topics,
// and has no steps or calls left.
func (d *Driver) Settle() {
	d.t.Helper()
	d.settle(func(o kadm.OffsetResponses) bool { return Left(o) == Stopped })
}

// AwaitCalls waits until the ends of the inputs are committed with calls under way.
func (d *Driver) AwaitCalls() {
	d.t.Helper()
	d.settle(func(o kadm.OffsetResponses) bool { return Left(o) == CallsUnderWay })
}

// Committed returns the offsets of the group.
func (d *Driver) Committed() kadm.OffsetResponses {
	committed, err := d.admin.FetchOffsets(d.ctx, d.Group)
	d.ok(err)
	return committed
}

// Left returns BetweenSteps, CallsUnderWay or Stopped, by the metadata of offsets.
func Left(offsets kadm.OffsetResponses) (kind MomentKind) {
	offsets.Each(func(o kadm.OffsetResponse) {
		if m := MetaOf(o); m.IsUnfinished() {
			kind = BetweenSteps
		} else if m.HasCalls() {
			kind = max(kind, CallsUnderWay)
		}
	})
	return kind
}

// MetaOf returns the metadata of an offset; it is empty if there is none.
func MetaOf(o kadm.OffsetResponse) meta.Meta {
	m, _ := meta.DecodeMeta(exactlyonce.SplitMetadata(o.Metadata))
	return m
}

func (d *Driver) settle(also func(kadm.OffsetResponses) bool) {
	d.t.Helper()
	inputs := slices.DeleteFunc(d.topics().Names(), func(name string) bool {
		return !consumed.MatchString(name[len(d.App):]) || name[len(d.App)] != '.' && !strings.HasPrefix(name, d.Group+"-")
	})
	d.Until("all input is committed", func() bool {
		// In this order, no record can be on its way between two tasks.
		committed, fetchErr := d.admin.FetchOffsets(d.ctx, d.Group)
		ends, err := d.admin.ListEndOffsets(d.ctx, inputs...)
		settled := fetchErr == nil && err == nil && also(committed)
		ends.Each(func(end kadm.ListedOffset) {
			settled = settled && end.Err == nil && max(0, committed[end.Topic][end.Partition].At) >= end.Offset
		})
		return settled
	})
}

// read returns the committed records of topics, up to their high watermarks.
func (d *Driver) read(topics ...string) (out []*kgo.Record, ends kadm.ListedOffsets) {
	starts, err := d.admin.ListStartOffsets(d.ctx, topics...)
	d.ok(err)
	ends, err = d.admin.ListEndOffsets(d.ctx, topics...)
	d.ok(err)
	left := 0
	ends.Each(func(end kadm.ListedOffset) {
		d.ok(end.Err)
		if end.Offset > starts[end.Topic][end.Partition].Offset {
			left++
		}
	})
	client := d.connect(kgo.ConsumeTopics(topics...), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.KeepControlRecords(), kgo.FetchMaxWait(100*time.Millisecond))
	defer client.Close()
	for left > 0 {
		fetches := client.PollFetches(d.ctx)
		d.ok(fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) {
			if !r.Attrs.IsControl() {
				out = append(out, r)
			}
			if end := ends[r.Topic][r.Partition]; r.Offset+1 >= end.Offset && starts[r.Topic][r.Partition].Offset < end.Offset {
				starts[r.Topic][r.Partition] = end
				left--
			}
		})
	}
	return out, ends
}

// Output returns the results of all steps, sorted.
func (d *Driver) Output() []string {
	var last []string
	if d.Scope.HasBase() {
		last = append(last, "regrouped all 200-250 ")
	}
	if d.Scope.HasExtension() {
		last = append(last, "regroup all 200-250 ", "called all 200-250 ")
	}
	if d.Scope == TablesOnly {
		last = finalsOfTables("150-200")
	}
	if d.Scope == TradesOnly {
		last = finalsOfTrades("220-270")
	}
	return d.OutputWith(last...)
}

// AwaitHalf waits for the results of the first half that only a watermark makes due.
func (d *Driver) AwaitHalf() {
	if d.Scope.HasExtension() {
		d.OutputWith("regroup all 0-50 ")
	}
	if d.Scope == TablesOnly {
		d.OutputWith(finalsOfTables("0-50")...)
	}
}

func (d *Driver) isOutput(topic string) bool { return strings.HasPrefix(topic, d.App+".out") }

// OutputWith returns the results, as soon as a line begins with each prefix.
func (d *Driver) OutputWith(prefixes ...string) (lines []string) {
	outputs := slices.DeleteFunc(d.topics().Names(), func(name string) bool { return !d.isOutput(name) })
	d.Until(fmt.Sprintf("watermarks have closed the windows %q", prefixes), func() bool {
		lines = nil
		last := make(map[string]string)
		records, _ := d.read(outputs...)
		if d.Ignores != nil {
			records = slices.DeleteFunc(records, d.Ignores)
		}
		for _, r := range records {
			if line := string(r.Key) + " " + string(r.Value); strings.HasPrefix(line, "last-") {
				last[string(r.Key)] = line
			} else {
				lines = append(lines, line)
			}
		}
		lines = slices.AppendSeq(lines, maps.Values(last))
		return !slices.ContainsFunc(prefixes, func(prefix string) bool {
			return !slices.ContainsFunc(lines, func(l string) bool { return strings.HasPrefix(l, prefix) })
		})
	})
	slices.Sort(lines)
	return lines
}

// OutputFiles have the uninterrupted output of each part, by the first release that has it.
var OutputFiles = map[Scope]string{BaseOnly: "output.txt", ExtensionOnly: "extension.txt", TablesOnly: "grouped.txt",
	TradesOnly: "trades.txt"}

// Uninterrupted returns the Output that every run must have, except for its Corrections.
func (d *Driver) Uninterrupted(testdata string) (want []string) {
	for scope, file := range OutputFiles {
		isOneOfBoth := d.Scope == Both && (scope.HasBase() || scope.HasExtension())
		if d.Scope == scope || isOneOfBoth {
			text, err := os.ReadFile(filepath.Join(testdata, file))
			d.ok(err)
			want = append(want, strings.Split(strings.TrimSuffix(string(text), "\n"), "\n")...)
		}
	}
	slices.Sort(want)
	return want
}

// Correction is a result in which builds after Release differ from it, if they process a step.
type Correction struct {
	Release string
	Step    int
	Line    string
	isAdded bool
}

// Corrections returns those of the driver's scope.
func (d *Driver) Corrections(testdata string) (all []Correction) {
	text, err := os.ReadFile(filepath.Join(testdata, "corrected.txt"))
	d.ok(err)
	for line := range strings.Lines(string(text)) {
		if fields := strings.Fields(line); len(fields) > 0 && fields[0] != "#" && d.Scope.HasExtension() {
			step, err := strconv.Atoi(fields[1])
			d.ok(err)
			all = append(all, Correction{fields[0], step, strings.Join(fields[3:], " "), fields[2] == "+"})
		}
	}
	return all
}

// Apply changes sorted results.
func (c Correction) Apply(lines []string) []string {
	i, _ := slices.BinarySearch(lines, c.Line)
	if c.isAdded {
		return slices.Insert(lines, i, c.Line)
	}
	return slices.Delete(lines, i, i+1)
}
