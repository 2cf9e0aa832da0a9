package dualrun

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/state/extsort"
	"github.com/kolkstreams/kolk/internal/tools/diff"
	"github.com/kolkstreams/kolk/internal/tools/reconcile"
)

// CompareOptions are the options of Compare.
type CompareOptions struct {
	StoreOptions
	// Streams are tables of which every record counts, and not only the last one of each key.
	Streams []string
	// Tables names the outputs to compare by the last value of each key.
	Tables    []string
	Show      int
	Tolerance float64
	Memory    int64
	// SharedOutputs are the topics that other applications write too.
	SharedOutputs []string
	// Env, Progress and Admit are as in reconcile.Options.
	Env      engine.Env
	Progress func(done, total int64)
	Admit    func(records int64) error
}

// Compare compares what both versions have written since the start, up to a cut.
//
// It reads while they run, and in the pause only the tails. Later, compaction could have replaced a
// record before the cut by one after it.
func (r *Run) Compare(ctx context.Context, o CompareOptions) (reports []diff.Report, err error) {
	both := pair{r.Old, r.New}
	if err := r.checkCompare(ctx); err != nil {
		return nil, err
	}
	if err := r.catchUp(ctx, both); err != nil {
		return nil, err
	}
	stores, err := r.openStores(ctx, o)
	defer stores.close()
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "kolk-dualrun-")
	if err != nil {
		return nil, fmt.Errorf("create a directory for sorting: %w; set TMPDIR to one that can be written", err)
	}
	defer os.RemoveAll(dir)
	outputs, err := r.openOutputs(ctx, dir, o)
	for _, x := range outputs {
		defer x.close()
	}
	if err == nil {
		err = r.skipEarlierRun(ctx, outputs)
	}
	if err != nil || len(outputs)+len(stores.all) == 0 {
		return nil, err
	}
	read := func(ctx context.Context, end cluster.Bound) error {
		for _, x := range outputs {
			if err := x.read(ctx, r.New.Client, end); err != nil {
				return err
			}
		}
		return nil
	}
	for range 3 {
		if err := errors.Join(read(ctx, cluster.Stable), stores.read(ctx, cluster.Stable)); err != nil {
			return nil, err
		}
	}
	var open gaps
	var acks []pause.Ack
	at := reconcile.Cut{Rival: r.Old.Application}
	if err := r.atCut(ctx, both, false, func(ctx context.Context, c *cut) (err error) {
		open, acks = c.gaps, c.leases[0].Acks
		if at.Own, err = r.New.Offsets(ctx, false); err == nil {
			at.Theirs, err = r.Old.Offsets(ctx, false)
		}
		return errors.Join(err, read(ctx, cluster.Written), stores.readAt(ctx, c), c.check(ctx))
	}); err != nil {
		return nil, err
	}
	var names, compacted []string
	for _, x := range outputs {
		if names = append(names, x.names[0]); x.last != nil {
			compacted = append(compacted, x.names[0])
		}
	}
	leeway, leewayOfLast := r.leeway(ctx, o, at, names, false), r.leeway(ctx, o, at, compacted, true)
	for _, x := range outputs {
		first := r.oldestGap(open, x.names[0])
		if err = x.compare(ctx, o, first, leeway); err == nil {
			err = x.compareLast(ctx, o, first, leewayOfLast)
		}
		if err != nil {
			return nil, err
		}
		reports = append(reports, x.report)
	}
	ofStores, err := stores.compare(ctx)
	doubtEmpty(reports, "neither version has written a result since the start; wait for input")
	doubtEmpty(ofStores, "no store has a row in either version; wait for input")
	return slices.Concat(reports, r.onlyOld(ctx, acks, names), ofStores), err
}

// doubtEmpty keeps a comparison of nothing from counting as equal.
func doubtEmpty(reports []diff.Report, why string) {
	hasRows := slices.ContainsFunc(reports, func(r diff.Report) bool { return r.Equal > 0 })
	if !hasRows && diff.Overall(reports) == diff.Equal {
		for i := range reports {
			reports[i].Doubt("%s", why)
		}
	}
}

// leeway returns a function that recomputes some outputs at its first call, or their last values.
func (r *Run) leeway(ctx context.Context, o CompareOptions, at reconcile.Cut, names []string,
	isLast bool) func() (*reconcile.Leeway, error) {
	if isLast {
		o.Tables = names
	}
	return sync.OnceValues(func() (*reconcile.Leeway, error) {
		return reconcile.FindLeeway(ctx, r.New.Client, at, reconcile.Options{Env: o.Env, Memory: o.Memory,
			Tables: o.Tables, Tolerance: o.Tolerance, Progress: o.Progress, Admit: o.Admit,
			Copied: r.New.Role.Copied, IsSecondLook: isLast}, names)
	})
}

// oldestGap returns the gap before an output that begins first. Its time is engine.Never if there
// is none. Where the new graph does not tell, a gap concerns all outputs.
func (r *Run) oldestGap(open gaps, topic string) gap {
	flow := wholeFlow(r.config.Graph)
	writes := func(n *graph.Node) bool { return flow.Output[n] != nil && flow.Output[n].Name == topic }
	first := gap{oldest: engine.Never}
	for _, g := range open.all {
		from := flow.Writers[g.store]
		if i := slices.IndexFunc(flow.Nodes, func(n *graph.Node) bool { return "/"+n.Name == g.store }); i >= 0 {
			from = flow.Nodes[i : i+1]
		}
		behind := flow.Downstream(nil, from...)
		isBeside := len(behind) > 0 && slices.ContainsFunc(flow.Nodes, writes) && !slices.ContainsFunc(behind, writes)
		if !isBeside && g.oldest < first.oldest {
			first = g
		}
	}
	return first
}

func (r *Run) checkCompare(ctx context.Context) error {
	if err := r.checkStarted(); err != nil {
		return err
	}
	if !r.Old.Role.IsLive || r.New.Role.Heir != "" {
		return refuse("after a cut-over, the real outputs have results of both versions; start another dual run")
	}
	if p, err := r.New.pause(ctx, holder); err == nil && p != nil {
		return refuse("a cut-over is under way or was interrupted; run it again, or take it back with --back")
	}
	return errors.Join(r.checkOrigin(ctx), r.Old.checkRuns(ctx), r.New.checkRuns(ctx))
}

// output is the comparison of a real topic, side 0, with its copy.
type output struct {
	names      [2]string
	topic      *text.Topic
	shape      reconcile.Shape
	dir        string
	memory     int64
	hasStart   bool          // it is known where the real topic was at the start
	hasPast    bool          // it had records then
	next       pause.Offsets // to read
	isThinned  bool          // compaction may have removed records that count
	hasUpdates bool          // its events are the updates of a table
	hasRepeats bool          // the real topic may have results from before a reset
	lost       string        // why differences prove nothing
	mu         sync.Mutex    // for put
	logs       *diff.Logs
	streams    [2]extsort.Sorter // records that all count, before equal ones are numbered
	count      uint64
	report     diff.Report
	last       *output // takes the events of a compacted topic as a table; else nil
}

func (r *Run) openOutputs(ctx context.Context, dir string, o CompareOptions) (all []*output, err error) {
	names, err := r.outputs(ctx)
	if err != nil {
		return nil, err
	}
	for _, name := range o.Streams {
		if !slices.Contains(names, name) {
			return nil, refuse("--stream names %q; the outputs are %q", name, names)
		}
	}
	for _, name := range o.Tables {
		if !slices.Contains(names, name) {
			return nil, refuse("--table names %q; the outputs are %q", name, names)
		} else if slices.Contains(o.Streams, name) {
			return nil, refuse("--table names %q, and --stream too; give one of them", name)
		}
	}
	catalog := text.New(ctx, r.config.Graph, r.New.Application)
	for i, name := range names {
		x := &output{names: [2]string{name, graph.TrialTopic(r.New.Application, name)}, next: make(pause.Offsets),
			shape: reconcile.ShapeOf(r.config.Graph, name), dir: dir, memory: o.Memory / 2 / int64(len(names)),
			hasStart: r.New.Role.Starts[name] != nil, report: diff.Report{Name: name, Want: "old", Got: "new"}}
		var isKnown bool
		if x.topic, isKnown = catalog.Topic(name); !isKnown && !slices.Contains(r.New.DeadLetters, name) {
			x.topic = chosenTopic(r.config.Graph, catalog, x.topic)
		}
		compaction, own := r.compaction(ctx, name), x.shape
		isCompacted := compaction != ""
		switch {
		case slices.Contains(r.New.DeadLetters, name):
			x.shape = reconcile.Shape{HasEvents: true}
		case slices.Contains(o.Streams, name):
			x.shape.HasEvents, x.shape.HasSlots, x.hasUpdates = true, false, !own.HasEvents
		case slices.Contains(o.Tables, name):
			x.shape = x.shape.AsTable()
		}
		if why := own.WhyLast(compaction); why != "" && x.shape.HasEvents && !slices.Contains(r.New.DeadLetters, name) {
			x.memory /= 2
			x.last = &output{names: x.names, topic: x.topic, shape: own.AsTable(), dir: dir, memory: x.memory,
				hasStart: x.hasStart, report: x.report}
			x.last.report.Notes = []string{reconcile.LastValues(why)}
		}
		x.isThinned, x.report.Notes = isCompacted && x.shape.HasEvents, x.shape.Limits()
		if x.isThinned {
			x.report.Notes = append(x.report.Notes, compaction+"; what the brokers have removed is not compared")
		}
		for side, name := range x.names {
			for partition, at := range r.New.Role.Starts[name] {
				x.next.Raise(name, partition, at)
				x.hasPast = x.hasPast || side == 0 && at > 0
			}
		}
		if err = x.open(fmt.Sprint(i)); err != nil {
			break
		}
		all = append(all, x)
	}
	return all, err
}

func (x *output) open(name string) (err error) {
	for side := range x.streams {
		x.streams[side] = extsort.Sorter{Dir: filepath.Join(x.dir, fmt.Sprint(name, "-", side)), Memory: x.memory / 8}
	}
	if x.logs, err = diff.New(x.dir, x.memory); err == nil && x.last != nil {
		if err = x.last.open(name + "-last"); err != nil {
			x.logs.Close()
		}
	}
	return err
}

// compaction says that the brokers compact a topic, or may do so. It is empty if they do not.
func (r *Run) compaction(ctx context.Context, topic string) string {
	found, _ := cluster.ReadSettings(ctx, r.New.Client.Client, topic)
	if err := found[topic].Err; err != nil {
		return fmt.Sprintf("the topic may be compacted, since its settings cannot be read (%v)", err)
	}
	return reconcile.Compaction(found[topic])
}

// chosenTopic returns the codecs of the only sink whose records choose their topics, or else raw.
func chosenTopic(g *graph.Graph, catalog *text.Catalog, raw *text.Topic) *text.Topic {
	sinks := slices.DeleteFunc(g.Outputs(), func(out *graph.Output) bool { return !out.Dynamic })
	if len(sinks) != 1 {
		return raw
	}
	t, _ := catalog.Topic(sinks[0].Name)
	return t
}

func (x *output) close() {
	x.logs.Close()
	x.streams[0].Discard()
	x.streams[1].Discard()
	if x.last != nil {
		x.last.close()
	}
}

func (x *output) log(side int) *diff.Log { return []*diff.Log{&x.logs.Want, &x.logs.Got}[side] }

// readersAtOnce is how many partitions are read at a time, since the application may be waiting.
const readersAtOnce = 8

// readNew visits the records of some ranges from the offsets in next on, and advances these. visit
// is called concurrently for several partitions.
func readNew(ctx context.Context, c *cluster.Cluster, ranges []changelog.Range, next pause.Offsets,
	visit func(changelog.Range, changelog.Record) error) error {
	var readers sync.WaitGroup
	errs, turns := make([]error, len(ranges)), make(chan struct{}, readersAtOnce)
	for i, r := range ranges {
		r.From = max(r.From, next[r.Topic][r.Partition])
		if r.From >= r.End {
			continue
		}
		next.Raise(r.Topic, r.Partition, r.End)
		turns <- struct{}{}
		readers.Go(func() {
			errs[i] = c.Read(ctx, r, func(k changelog.Record) error { return visit(r, k) })
			<-turns
		})
	}
	readers.Wait()
	return cmp.Or(errs...)
}

func (x *output) read(ctx context.Context, c *admin.Client, end cluster.Bound) error {
	ranges, err := c.Ranges(ctx, end, x.names[:]...)
	if err != nil {
		return err
	}
	for _, r := range ranges {
		if x.next[r.Topic][r.Partition] < r.From && (r.Topic == x.names[1] || x.hasStart) {
			x.lost = fmt.Sprintf("retention has deleted records of %s since the start", r.Topic)
		}
	}
	return readNew(ctx, c.Cluster, ranges, x.next, func(r changelog.Range, k changelog.Record) error {
		return x.put(slices.Index(x.names[:], r.Topic), k)
	})
}

// put adds a row whose value is the event time (8), and the JSON of key and value with a zero byte
// in between.
func (x *output) put(side int, k changelog.Record) error {
	key, value := jsonOf(x.topic.Key, k.Key), jsonOf(x.topic.Value, k.Value)
	row := slices.Concat(binary.BigEndian.AppendUint64(nil, uint64(k.Timestamp)), key, []byte{0}, value)
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.last != nil && k.Key != nil {
		if err := x.last.log(side).Put(shortened(key), row); err != nil {
			return err
		}
	}
	if !x.shape.HasEvents && k.Key != nil {
		return x.log(side).Put(shortened(key), row)
	}
	return x.addEvent(side, row[8:], row)
}

// addEvent adds a row that does not replace others with its id.
func (x *output) addEvent(side int, id, row []byte) error {
	x.count++
	return x.streams[side].Add(nil, binary.BigEndian.AppendUint64(shortened(id), x.count), row)
}

// jsonOf keeps the members of a JSON object that the new version's type does not have.
func jsonOf(c *text.Codec, b []byte) []byte {
	v := jsontext.Value(slices.Clone(b))
	if len(b) > 0 && b[0] == '{' && v.Format(jsontext.ReorderRawObjects(true)) == nil {
		return v
	}
	v, _ = c.JSON(b) // bytes that cannot be decoded are compared as they are
	return v
}

// shortened returns a sort key that is no prefix of another.
func shortened(b []byte) []byte {
	const longest = 200
	if len(b) > longest {
		sum := sha256.Sum256(b)
		return slices.Concat(b[:longest], sum[:])
	}
	return slices.Concat(b, []byte{0})
}

// number gives equal records the keys 1, 2 and so on, so that a repeated one is a difference.
func (x *output) number(side int) error {
	var last []byte
	var n uint64
	return x.streams[side].Each(func(key, value []byte) error {
		if key, n = key[:len(key)-8], n+1; !bytes.Equal(key, last) {
			last, n = append(last[:0], key...), 0
		}
		return x.log(side).Put(binary.BigEndian.AppendUint64(last, n), value)
	})
}
