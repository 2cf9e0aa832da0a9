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
)

// CompareOptions are the options of Compare.
type CompareOptions struct {
	// Streams are the outputs of which every record counts. Of others the last one of each key does,
	// because the updates of a table depend on timing.
	Streams   []string
	Show      int
	Tolerance float64
	Memory    int64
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
	dir, err := os.MkdirTemp("", "kolk-dualrun-")
	if err != nil {
		return nil, fmt.Errorf("create a directory for sorting: %w; set TMPDIR to one that can be written", err)
	}
	defer os.RemoveAll(dir)
	outputs, err := r.openOutputs(ctx, dir, o)
	for _, x := range outputs {
		defer x.close()
	}
	if err != nil || len(outputs) == 0 {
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
		if err := read(ctx, cluster.Stable); err != nil {
			return nil, err
		}
	}
	var open gaps
	err = r.atCut(ctx, both, func(ctx context.Context, c *cut) error {
		open = c.gaps
		return errors.Join(read(ctx, cluster.Written), c.check(ctx))
	})
	for _, x := range outputs {
		if err != nil {
			return nil, err
		}
		err = x.compare(ctx, o, r.oldestGap(open, x.names[0]))
		reports = append(reports, x.report)
	}
	return reports, err
}

// oldestGap returns the gap before an output that begins first. Its time is engine.Never if there
// is none. Where the new graph does not tell, a gap concerns all outputs.
func (r *Run) oldestGap(open gaps, topic string) gap {
	flow := graph.NewFlow(graph.Parents|graph.Repartitions|graph.Rereads|graph.SharedStores, r.config.Graph.Subs...)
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
	names    [2]string
	topic    *text.Topic
	isStream bool
	hasStart bool          // it is known where the real topic was at the start
	next     pause.Offsets // to read
	lost     string        // why differences prove nothing
	mu       sync.Mutex    // for put
	logs     *diff.Logs
	streams  [2]extsort.Sorter // records that all count, before equal ones are numbered
	count    uint64
	report   diff.Report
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
	catalog := text.New(ctx, r.config.Graph, r.New.Application)
	for i, name := range names {
		x := &output{names: [2]string{name, graph.TrialTopic(r.New.Application, name)}, next: make(pause.Offsets),
			isStream: slices.Contains(o.Streams, name) || slices.Contains(r.New.DeadLetters, name),
			hasStart: r.New.Role.Starts[name] != nil, report: diff.Report{Name: name, Want: "old", Got: "new"}}
		x.topic, _ = catalog.Topic(name)
		memory := o.Memory / 2 / int64(len(names))
		for side, name := range x.names {
			x.streams[side] = extsort.Sorter{Dir: filepath.Join(dir, fmt.Sprint(i, "-", side)), Memory: memory / 8}
			for partition, at := range r.New.Role.Starts[name] {
				x.next.Raise(name, partition, at)
			}
		}
		if x.logs, err = diff.New(dir, memory); err != nil {
			break
		}
		all = append(all, x)
	}
	return all, err
}

func (x *output) close() {
	x.logs.Close()
	x.streams[0].Discard()
	x.streams[1].Discard()
}

func (x *output) log(side int) *diff.Log { return []*diff.Log{&x.logs.Want, &x.logs.Got}[side] }

// readersAtOnce is how many partitions are read at a time, since the application may be waiting.
const readersAtOnce = 8

func (x *output) read(ctx context.Context, c *admin.Client, end cluster.Bound) error {
	ranges, err := c.Ranges(ctx, end, x.names[:]...)
	if err != nil {
		return err
	}
	var readers sync.WaitGroup
	errs, turns := make([]error, len(ranges)), make(chan struct{}, readersAtOnce)
	for i, r := range ranges {
		side, next := slices.Index(x.names[:], r.Topic), x.next[r.Topic][r.Partition]
		if next < r.From && (side == 1 || x.hasStart) {
			x.lost = fmt.Sprintf("retention has deleted records of %s since the start", r.Topic)
		}
		if r.From = max(r.From, next); r.From < r.End {
			x.next.Raise(r.Topic, r.Partition, r.End)
			turns <- struct{}{}
			readers.Go(func() {
				errs[i] = c.Read(ctx, r, func(k changelog.Record) error { return x.put(side, k) })
				<-turns
			})
		}
	}
	readers.Wait()
	return cmp.Or(errs...)
}

// put adds a row whose value is the event time (8), and the JSON of key and value with a zero byte
// in between.
func (x *output) put(side int, k changelog.Record) error {
	key, value := jsonOf(x.topic.Key, k.Key), jsonOf(x.topic.Value, k.Value)
	row := slices.Concat(binary.BigEndian.AppendUint64(nil, uint64(k.Timestamp)), key, []byte{0}, value)
	x.mu.Lock()
	defer x.mu.Unlock()
	if !x.isStream && k.Key != nil {
		return x.log(side).Put(shortened(key), row)
	}
	x.count++
	return x.streams[side].Add(nil, binary.BigEndian.AppendUint64(shortened(row[8:]), x.count), row)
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

func (x *output) compare(ctx context.Context, o CompareOptions, open gap) error {
	if err := errors.Join(x.number(0), x.number(1)); err != nil {
		return err
	}
	split := func(row []byte) (key, value jsontext.Value) {
		if row != nil {
			key, value, _ = bytes.Cut(slices.Clone(row[8:]), []byte{0})
		}
		return key, value
	}
	isInGap := func(row []byte) bool { return row != nil && int64(binary.BigEndian.Uint64(row)) >= open.oldest }
	rowOf := func(_, want, got []byte) (r diff.Row) {
		if r.Key, r.Want = split(want); got != nil {
			r.Key, r.Got = split(got)
		}
		return r
	}
	var earlier int
	err := x.logs.Compare(ctx, &x.report, diff.Options{Show: o.Show, Row: rowOf,
		Judge: func(_, want, got []byte) (diff.Verdict, error) {
			switch r := rowOf(nil, want, got); {
			case got == nil && !x.hasStart:
				earlier++
				return diff.Ignored, nil
			case want != nil && got != nil && (bytes.Equal(want[8:], got[8:]) || diff.EqualJSON(r.Want, r.Got, o.Tolerance)):
				return diff.Equal, nil
			case isInGap(want) || isInGap(got):
				x.report.Doubt("some results are not sent yet: %s", open.why)
				return diff.CannotTell, nil
			case x.lost != "" && (want == nil || got == nil):
				return diff.CannotTell, nil
			}
			return diff.Different, nil
		}})
	if earlier > 0 {
		x.report.Doubt("only the real topic has %d keys, which may be from before the start", earlier)
	}
	if x.lost != "" {
		x.report.Doubt("%s", x.lost)
	}
	return err
}
