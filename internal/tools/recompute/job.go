// Package recompute runs the topology of an application again, in this process, over the input that
// the application has read. It only reads Kafka, so it can run beside the application.
//
//  1. Open a Job. It starts from empty state at the first retained records, or from a savepoint.
//  2. Get the application's Position, and the Span of the input up to there.
//  3. In Job.Replay, advance the Run to the Goal of that position. Hooks get the changelog records
//     and the outputs. Run.Tasks has the clocks.
//  4. To catch up with a later position, call Run.Extend.
//
// Job.Reach says which input is gone, and which results the rest still gives.
//
// The package does not judge whether the application had to get the same results: see reconcile.
package recompute

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/cluster/control"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

// Options configure a Job.
type Options struct {
	// Env has the application's policies, SkipRecords, MaxIdle, MaxAhead, CloseIdle and KeepsAborted.
	Env      engine.Env
	Memory   int64
	Start    *savepoint.Savepoint // nil stands for empty state
	End      *savepoint.Savepoint // if it is not nil, later replays of dead letters are left out
	Progress func(done, total int64)
}

// ErrCannotTell is wrapped by the errors that say why the log cannot be recomputed.
var ErrCannotTell = errors.New("cannot tell")

// CannotTell returns an error that wraps ErrCannotTell.
func CannotTell(format string, args ...any) error {
	return fmt.Errorf("%w: %w", ErrCannotTell, fmt.Errorf(format, args...))
}

// UnlessDeleted wraps ErrCannotTell around the error of a read whose records were deleted.
func UnlessDeleted(err error) error {
	if errors.Is(err, changelog.ErrTruncated) || errors.Is(err, changelog.ErrRecreated) {
		return CannotTell("records were deleted while they were read: %w; try again", err)
	}
	return err
}

// Job has what all recomputations of one command share. Its wall clock moves only in Span and
// Run.Extend.
type Job struct {
	Options
	Graph  *graph.Graph
	Inputs map[string]*graph.Input // by topic
	Dir    string                  // for scratch files; Close removes it
	// Reset says where the inputs begin without a savepoint. The caller may set it to LastReset.
	Reset *control.Reset
	// Tables has the outputs of events that the caller takes for tables. It may set them.
	Tables []string

	ctx     context.Context
	c       *admin.Client
	flow    *graph.Flow
	reader  *changelog.Reader // of the inputs
	topics  map[string]cluster.Settings
	redated map[string]bool // by output: see findRedated
	spanned Position        // of the last Span
	replays replays
	wall    atomic.Int64
}

// Open checks that the topics and the savepoint fit the build.
func Open(ctx context.Context, c *admin.Client, o Options) (_ *Job, err error) {
	if c.TopicFaults != nil {
		return nil, CannotTell("the topics do not fit this build: %w", c.TopicFaults)
	}
	g := c.Resolved()
	j := &Job{Options: o, Graph: g, Inputs: make(map[string]*graph.Input), ctx: ctx, c: c,
		flow: graph.NewFlow(graph.Parents|graph.Repartitions, g.Subs...), topics: make(map[string]cluster.Settings),
		redated: make(map[string]bool)}
	j.readClock()
	j.Env.App, j.Env.Context, j.Env.Log = c.Application, text.ReadOnly(ctx), slog.New(slog.DiscardHandler)
	j.Env.Partitions = func(topic string) int32 { return c.Topics.Partitions(topic) }
	j.Env.IsCompacted = c.Topics.NeedsKeys
	j.Env.Wall = j.wall.Load
	j.Env.SkipRecords = skipsOf(c, o.Env.SkipRecords)
	for _, in := range g.Inputs() {
		j.Inputs[in.Full(c.Application)] = in
	}
	if err := j.CheckSavepoint(j.Start); err != nil {
		return nil, err
	}
	if err := j.findRedated(); err != nil {
		return nil, err
	}
	if err := j.readReplays(); err != nil {
		return nil, err
	}
	_, outputs := g.UserTopics()
	j.Describe(append(UserInputs(g), outputs...)...)
	// With room for one fetch, the reader does not fetch ahead what would be thrown away.
	j.reader, err = changelog.NewReader(changelog.Config{Opts: c.Options("replay"), FetchBytes: 1})
	if err != nil {
		return nil, err
	}
	j.Dir, err = os.MkdirTemp("", "kolk-reconcile-")
	if err != nil {
		j.reader.Close()
		return nil, fmt.Errorf("create a directory for the state: %w; set TMPDIR to one that can be written", err)
	}
	return j, nil
}

// readClock must follow each look at the application. With an earlier wall clock than the
// application's, MaxAhead would drop records that it has taken.
func (j *Job) readClock() { j.wall.Store(time.Now().UnixMilli()) }

// Close removes the job's files, and closes its connections.
func (j *Job) Close() {
	os.RemoveAll(j.Dir)
	j.reader.Close()
}

// skipsOf returns the skips that hold for the present topics, as engine.RecordName writes them.
func skipsOf(c *admin.Client, names []string) (valid []string) {
	for _, name := range names {
		var e current.RecordError
		e.Topic, e.Partition, e.Offset, _ = current.ParseRecordName(name)
		e.TopicID = c.Topics.ID(e.Topic)
		if !strings.Contains(name, ":") || name == current.SkipName(&e) {
			valid = append(valid, current.RecordName(e.Topic, e.Partition, e.Offset))
		}
	}
	return valid
}

// Describe asks for the Settings of some topics. Those that are known already stay as they are.
func (j *Job) Describe(topics ...string) {
	found, _ := cluster.ReadSettings(j.ctx, j.c.Client, topics...)
	for topic, s := range found {
		if old, wasAsked := j.topics[topic]; !wasAsked || old.Err != nil {
			j.topics[topic] = s
		}
	}
}

// Settings returns those of a user's topic, or of one that was given to Describe.
func (j *Job) Settings(topic string) cluster.Settings { return j.topics[topic] }

// UserInputs returns the users' topics that tasks and global tables read.
func UserInputs(g *graph.Graph) (topics []string) {
	for _, in := range g.Inputs() {
		if !in.IsInternal() {
			topics = append(topics, in.Name)
		}
	}
	for _, table := range g.Globals {
		topics = append(topics, table.Topic)
	}
	return topics
}
