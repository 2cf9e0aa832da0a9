package dualrun

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/instance/correction"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/tools/amend"
	"github.com/kolkstreams/kolk/internal/tools/diff"
	"github.com/kolkstreams/kolk/internal/tools/erase"
	"github.com/kolkstreams/kolk/internal/tools/reconcile"
)

// Corrected counts the rows of a table output in which the versions have differed.
type Corrected struct {
	Name    string `json:"name"`
	Sent    int64  `json:"sent"`
	Deleted int64  `json:"deleted"`
	// Left counts the rows that stay, because the topics do not tell the heir's row.
	Left int64 `json:"left"`
}

// tableSet gives the real table outputs the rows of the heir.
//
// The heir's rows are those of the real topic up to its Role.Starts, and then those of its own
// copy. For example, both versions begin with ann=100. The old one sends ann=130 and bo=5, and the
// new one only cy=7. So the cut-over sends ann=100, cy=7, and a tombstone for bo.
//
// The records are sent before the cut-over is decided, so that a failure lets the giver resume.
// They are committed after it. Only differences are sent, so another attempt sends what is still
// missing. All attempts have one transactional id, so a slow one cannot overwrite later results of
// the heir. Under at-least-once there is no transaction, and the records are sent after the
// decision.
type tableSet struct {
	r       *Run
	life    context.Context // of the command, which outlasts that of a pause
	to      *Version
	options CompareOptions
	// keepsNewKeys is set if the heir has yet to read the records since its Starts.
	keepsNewKeys bool

	erasures     []correction.Entry
	lacksWindows bool // see mayLackWindows
	all          []*table
	txn          *amend.Transaction // nil without tables
	isSent       bool
}

// findTables sets Tables.
func (p *Cutover) findTables(ctx context.Context) error {
	// Up to 0.7.0, a cut-over did not note from where on the giver's copies count.
	if p.to.Role.IsLive || p.to.Role.Starts == nil {
		return nil
	}
	names, err := p.r.outputsOf(ctx, p.to)
	g := p.r.config.Graph
	p.Tables = slices.DeleteFunc(names, func(name string) bool {
		return reconcile.ShapeOf(g, name).HasEvents || slices.Contains(p.to.DeadLetters, name)
	})
	return err
}

// openTables may be called again: a topic of ToEach shows only once the heir has written its copy.
func (p *Cutover) openTables(ctx context.Context) error {
	if err := p.findTables(ctx); err != nil {
		return err
	}
	return p.tables.add(ctx, p.Tables)
}

// endsOfOutputs returns the Role.Starts of a version that has stopped, and is about to give up the
// outputs. acks say which ones it writes.
func (r *Run) endsOfOutputs(ctx context.Context, v *Version, acks []pause.Ack) (pause.Offsets, error) {
	names, err := r.outputsOf(ctx, v)
	if err != nil {
		return nil, err
	}
	var topics []string
	for _, name := range names {
		topics = append(topics, graph.TrialTopic(v.Application, name))
		if slices.ContainsFunc(acks, func(a pause.Ack) bool { return slices.Contains(a.Outputs, name) }) {
			topics = append(topics, name)
		}
	}
	ranges, err := v.existingRanges(ctx, cluster.Written, topics...)
	ends := make(pause.Offsets)
	for _, x := range ranges {
		ends.Raise(x.Topic, x.Partition, x.End)
	}
	return ends, err
}

// existingRanges leaves out the topics that do not exist, or that the credentials do not show.
func (v *Version) existingRanges(ctx context.Context, end cluster.Bound, topics ...string) ([]changelog.Range, error) {
	var found []cluster.Found
	err := v.Retry(ctx, "topics", func() (err error) {
		found, err = v.Find(ctx, nil)
		return err
	})
	if err != nil {
		return nil, err
	}
	return v.Ranges(ctx, end, slices.DeleteFunc(topics, func(topic string) bool {
		return !slices.ContainsFunc(found, func(f cluster.Found) bool { return f.Name == topic })
	})...)
}

// add opens the tables that the set lacks, and reads the journals again.
func (s *tableSet) add(ctx context.Context, names []string) (err error) {
	if len(names) == 0 {
		return nil
	}
	if s.txn == nil {
		if err := s.open(ctx); err != nil {
			return err
		}
	}
	catalog := text.New(s.life, s.r.config.Graph, s.r.New.Application)
	for _, name := range names {
		if slices.ContainsFunc(s.all, func(x *table) bool { return x.Name == name }) {
			continue
		}
		x := s.newTable(ctx, catalog, name)
		if err := s.findLostDeletes(ctx, x); err != nil {
			return err
		}
		x.logs, err = diff.New("", s.options.Memory/2/int64(len(names)))
		if err != nil {
			return err
		}
		s.all = append(s.all, x)
	}
	s.erasures, err = s.r.erasures(ctx)
	return err
}

// open aborts the transaction of an earlier attempt.
func (s *tableSet) open(ctx context.Context) (err error) {
	o := amend.Options{Client: "cutover", Timeout: min(s.r.MaxPause, longestTransaction) + pause.LeaseTime,
		Memory: s.options.Memory}
	if !s.options.Env.KeepsAborted {
		o.ID = s.r.New.Application + "-cutover"
	}
	s.txn, err = amend.Open(s.life, s.r.New.Client, o)
	if err != nil {
		return err
	}
	s.lacksWindows, err = s.mayLackWindows(ctx)
	return err
}

// mayLackWindows reports whether the heir has begun without state, while the giver's goes back to
// `savepoint restore`. The outputs may then be the only copy of windows that the inputs never had.
func (s *tableSet) mayLackWindows(ctx context.Context) (bool, error) {
	old := s.r.Old
	if s.to == old || old.Role.Of != "" || !s.to.Role.Copied.IsZero() || s.to.Role.Heir != "" {
		return false, nil
	}
	offsets, err := old.Pauses.Committed(ctx, false)
	return slices.ContainsFunc(offsets, func(o cluster.Offset) bool { return o.Meta.RestoredAt() > 0 }), err
}

// longestTransaction is below the brokers' default limit of 15 minutes.
const longestTransaction = 14 * time.Minute

func (s *tableSet) close() {
	if s.txn != nil {
		s.txn.Close(context.WithoutCancel(s.life))
	}
	for _, x := range s.all {
		x.logs.Close()
	}
	s.txn, s.all = nil, nil
}

// readAhead leaves little to read in the pause. Each pass reads what came during the one before.
func (s *tableSet) readAhead(ctx context.Context) error {
	for range 3 {
		if err := s.read(ctx, cluster.Stable); err != nil {
			return err
		}
	}
	return nil
}

func (s *tableSet) read(ctx context.Context, end cluster.Bound) error {
	if len(s.all) == 0 {
		return nil
	}
	var topics []string
	for _, x := range s.all {
		topics = append(topics, x.Name, x.own)
	}
	ranges, err := s.to.existingRanges(ctx, end, topics...)
	if err != nil {
		return err
	}
	for _, x := range s.all {
		// The real topic comes first, because the heir's own rows replace those of the start.
		for _, topic := range []string{x.Name, x.own} {
			some := slices.DeleteFunc(slices.Clone(ranges), func(r changelog.Range) bool { return r.Topic != topic })
			if err := x.read(ctx, s.r.New.Cluster, some); err != nil {
				return err
			}
		}
	}
	return nil
}

// stage sends the differences, if a transaction keeps them from the consumers.
func (s *tableSet) stage(ctx context.Context) error {
	if s.options.Env.KeepsAborted {
		return s.read(ctx, cluster.Written)
	}
	return s.send(ctx)
}

// send reads the rest of the topics, and sends the differences. Both versions must have stopped.
func (s *tableSet) send(ctx context.Context) error {
	if s.txn == nil || s.isSent {
		return nil
	}
	if err := s.read(ctx, cluster.Written); err != nil {
		return err
	}
	// If another attempt has let the heir resume, the real topics have newer rows than its copies.
	role, err := s.to.Pauses.Role(ctx)
	if err != nil {
		return err
	} else if role.Generation != s.to.Role.Generation {
		return errors.New("another dualrun command has changed " + s.to.Application +
			" meanwhile; let it end, and run this one again")
	}
	for _, x := range s.all {
		err := x.logs.Compare(ctx, new(diff.Report), diff.Options{Judge: func(_, want, got []byte) (diff.Verdict, error) {
			return diff.Ignored, s.correct(ctx, x, decodeRow(want), decodeRow(got))
		}})
		if err != nil {
			return err
		}
	}
	s.isSent = true
	return s.txn.Flush(ctx)
}

// correct sends what turns the last record of a key in the real topic into the heir's row.
func (s *tableSet) correct(ctx context.Context, x *table, want, got tableRow) (err error) {
	isKnown := want.isOwn || want.Key != nil && x.inherits || want.Key == nil && x.knowsAllKeys
	switch {
	case x.isSame(want, got), x.partitions[x.Name] == 0:
		return nil
	case want.Value == nil && !want.isOwn && s.keepsNewKeys:
		return nil
	case !isKnown, x.isPartial, got.Value == nil && s.mayBeErased(want):
		x.Left++
		return nil
	case want.Value == nil:
		x.Deleted++
		tombstone := engine.Record{Key: got.Key, Time: max(want.Time, got.Time), Headers: want.Headers}
		return s.txn.Send(ctx, x.Name, got.partition, tombstone)
	}
	if n := x.partitions[x.Name]; n != x.partitions[x.own] { // the real topic has grown, or there is no copy
		want.partition, err = x.topic.Partition(want.Key, want.Value, n)
		if err != nil {
			return err
		}
	}
	x.Sent++
	want.Time = max(want.Time, got.Time) // else a consumer that goes by timestamps would ignore it
	return s.txn.Send(ctx, x.Name, want.partition, want.Record)
}

// mayBeErased reports whether a row that the real topic lacks may be of an erased key. The heir
// sends no tombstone for a key that it has in no store. A row of the start may have the key in any
// form, so each erasure since then counts.
func (s *tableSet) mayBeErased(r tableRow) bool {
	return slices.ContainsFunc(s.erasures, func(e correction.Entry) bool {
		return erase.IsOf(e, r.Key) || !r.isOwn && s.r.isAfterCopy(e)
	})
}

// commit makes the corrections visible. Call it once the cut-over is decided.
func (s *tableSet) commit(ctx context.Context) (all []*Corrected, _ error) {
	if s.txn == nil {
		return nil, nil
	}
	if err := s.send(ctx); err != nil {
		return nil, err
	}
	if err := s.txn.Commit(ctx); err != nil {
		return nil, err
	}
	for _, x := range s.all {
		all = append(all, &x.Corrected)
	}
	return all, nil
}
