package savepoint

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"slices"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/tools/solo"
)

// RestoreOptions are the options of Prepare. All may be empty.
type RestoreOptions struct {
	// From says where inputs go on, in place of their saved offsets. Later entries win.
	From []From
	// Renamed maps saved inputs to the topics that replace them.
	Renamed map[string]string
	// Migrate may change the Fills of a plan. It must move the rows if partition counts differ.
	Migrate func(context.Context, *Plan) error
	// Journal keeps erased keys erased. Commands get one from replace.Prepare.
	Journal Journal
	// Assumed, unless it is 0, replaces the partition counts of the inputs. Execute then refuses.
	Assumed int32
	// IsHeir is set if the application of the savepoint will hand its outputs over.
	IsHeir bool
	// Variant tells apart restores that differ only in Migrate.
	Variant string
	// Before is called before the first write, when no other restore can come in between.
	Before   func(context.Context) error
	Progress func(done, total int64) // of Execute, in records
	// Finish is called before the last write, while no instance can start. It may be nil.
	Finish func(context.Context) error
	// Old, if set, lets the restore replace the offsets and the state that the application has.
	Old Old
}

// Old is the state that a restore replaces.
type Old interface {
	// Topics returns the topics that Delete deletes.
	Topics() []string
	// Members returns the members that the group has. Only the plan of a dry run may have any.
	Members() []string
	// Delete deletes the state and the offsets, but leaves a lock on some inputs. So no instance
	// starts before the restore has committed its own lock.
	Delete(ctx context.Context, m *solo.Member, inputs []string) error
}

// Plan is a restore that has passed all checks.
type Plan struct {
	Application string      `json:"application"`
	Positions   []*Position `json:"positions"`
	Fills       []*Fill     `json:"fills"`
	Notes       []string    `json:"notes"`
	IsDone      bool        `json:"done"`     // the same restore has finished, and nothing was committed since
	IsRepeated  bool        `json:"repeated"` // the changelogs of an interrupted restore are deleted first
	// Deleted are the topics of RestoreOptions.Old. The plan is made as if they were gone.
	Deleted []string `json:"delete,omitempty"`
	// MustStop are the members of the group, which have to stop before the restore is executed.
	MustStop []string `json:"must_stop,omitempty"`
	// IsRepair is set if the restore finishes `backfill --all`, and so does not count as a restore.
	IsRepair bool `json:"repair,omitzero"`

	// Resent has the IDs of the letters whose replays the restore repeats itself.
	Resent    []string      `json:"-"`
	Savepoint *Savepoint    `json:"-"`
	Client    *admin.Client `json:"-"`
	// Refilled is that of meta.Restore. RestoreOptions.Migrate sets it.
	Refilled []string `json:"-"`

	o      RestoreOptions
	ranges map[string][]changelog.Range // of the topics that exist
	kept   map[string]int32             // see cluster.Config.Kept
	stamp  int64
	starts *upgrade.Starts // of the saved topics that the inputs continue
	inputs []*Position     // Positions, also if IsDone
}

// Fill is what a restore writes to one topic.
type Fill struct {
	Topic      string   `json:"topic"`
	Was        int32    `json:"saved_partitions"`
	Partitions int32    `json:"partitions"`
	Records    int64    `json:"records"`
	Changes    []string `json:"changes"` // what a migration does

	Saved *Topic      `json:"-"` // nil if no rows come from the savepoint
	Sub   *graph.Sub  `json:"-"` // nil for a global table
	Decl  *state.Decl `json:"-"` // nil for a repartition topic
	Input *Position   `json:"-"` // nil unless tasks read the topic
	Rows  Rows        `json:"-"`
	// Reader must fit the saved rows. It is Decl, unless values are converted.
	Reader *state.Decl `json:"-"`

	isUsers bool
	newest  map[int32]int64 // the largest time, by partition
}

// Note adds a sentence to the plan.
func (p *Plan) Note(format string, args ...any) {
	p.Notes = append(p.Notes, fmt.Sprintf(format, args...))
}

// Prepare plans the restore of a savepoint as the application of c. It writes nothing, and reads
// every row as Execute will.
func Prepare(ctx context.Context, c *admin.Client, s *Savepoint, o RestoreOptions) (*Plan, error) {
	p := &Plan{Application: c.Application, Savepoint: s, Client: c, o: o, Fills: []*Fill{}, Notes: []string{}}
	if o.Old != nil {
		p.Deleted, p.MustStop, p.IsRepair = o.Old.Topics(), o.Old.Members(), s.IsRepairOf(c)
	}
	for _, step := range []func(context.Context) error{s.Verify, p.leaveDualRun, p.findTopics, p.findUnopened,
		p.checkTarget, p.findTables, p.findOffsets, p.checkSchemas, p.migrate, p.checkRepair, p.addReplays, p.repeatJournal,
		p.noteRepeatedFinals, p.compare, p.count} {
		if err := step(ctx); err != nil {
			return nil, fmt.Errorf("restore %s: %w", p.Application, err)
		}
		if p.IsDone {
			p.Positions, p.Fills, p.Deleted = []*Position{}, []*Fill{}, nil
			break
		}
	}
	return p, nil
}

// findTopics lists the inputs, and the topics that may get records.
func (p *Plan) findTopics(context.Context) error {
	c, s, app := p.Client, p.Savepoint, p.Application
	var faults []error
	used := slices.Concat(c.Graph.UserTopics())
	for _, name := range slices.Compact(slices.Sorted(slices.Values(used))) {
		if c.Topics.IsMissing(name) {
			faults = append(faults, Refuse("topic %s does not exist; create it first", name))
		}
	}
	if len(faults) > 0 {
		return errors.Join(faults...)
	}
	counts := c.Topics.Counts()
	for name, n := range counts {
		counts[name] = cmp.Or(p.o.Assumed, n)
	}
	counts, misfits := p.partitionCounts(counts)
	for _, m := range misfits {
		faults = append(faults, Refuse("topic %s: %s; %s", m.Topic, m.Problem, m.Remedy))
	}
	saved := &past{Manifest: &s.Manifest}
	stamp := fnv.New64a()
	fmt.Fprint(stamp, s.ID, p.o.From, p.o.Renamed, p.o.Variant)
	for _, sub := range c.Resolved().Subs {
		for _, in := range sub.Inputs {
			x := &Position{Topic: in.Full(app), Partitions: counts[in.Full(app)], Sub: sub, Input: in,
				lacksRows: !slices.ContainsFunc(sub.Stores, func(d *state.Decl) bool { return s.Log(d) != nil })}
			x.Saved, x.Was = p.source(sub, in)
			x.IsCopy = originOf(c.Graph, in) != ""
			x.IsRerouted, x.inherits = in.Repartition && p.isRerouted(sub), p.inherits(sub, in)
			for old, now := range p.o.Renamed {
				if now == x.Topic {
					x.Saved, x.Was = s.Source(sub, &graph.Input{Topic: graph.Topic{Name: old}})
				}
			}
			if !x.inherits {
				saved.continues(in, x.Saved)
			}
			p.Positions = append(p.Positions, x)
			if in.IsInternal() {
				unread := x.Saved
				if x.inherits && s.replacedSortingTopic(c.Graph, sub, in) == nil { // a former input keeps its records
					unread, _ = s.Source(sub, in)
				}
				p.Fills = append(p.Fills, &Fill{Topic: x.Topic, Was: x.Was, Partitions: x.Partitions, Saved: unread, Sub: sub,
					Input: x, Rows: s.Unread(unread, in)})
			}
		}
		for _, d := range sub.Stores {
			p.Fills = append(p.Fills, p.storeFill(sub, d, sub.Tasks(app, counts)))
			fmt.Fprint(stamp, d.Full(), meta.StoreFormat(d))
		}
	}
	for _, g := range c.Graph.Globals {
		t := s.Topic(g.Topic)
		p.Fills = append(p.Fills, &Fill{Topic: g.Topic, Was: t.Count(), Partitions: counts[g.Topic], Saved: t,
			Decl: g.Store, Rows: s.Rows(t), isUsers: true})
	}
	p.stamp, p.inputs, p.starts = int64(stamp.Sum64()>>1|1), p.Positions, saved.starts(c.Resolved())
	return errors.Join(faults...)
}

func (p *Plan) storeFill(sub *graph.Sub, d *state.Decl, tasks int32) *Fill {
	t := p.Savepoint.Log(d)
	f := &Fill{Topic: graph.LogTopic(p.Application, d), Was: t.Count(), Partitions: tasks, Saved: t, Sub: sub, Decl: d,
		Reader: d, Rows: p.Savepoint.Rows(t), isUsers: d.Source != ""}
	for _, x := range p.Positions {
		if x.Topic == d.Source {
			f.Input, f.Partitions = x, x.Partitions
		}
		if t != nil && x.Saved == t {
			f.Was = x.Was
		}
	}
	if d.Cell > 0 {
		f.Rows = p.withoutMarks(f)
	}
	return f
}

// withoutMarks clears the values of a deduplication. Each names the input and offset of a record
// that may pass again, and another record may have this offset now.
func (p *Plan) withoutMarks(f *Fill) Rows {
	none, s := []byte{0}, p.Savepoint
	committed := make([][]meta.Committed, f.Was)
	for partition := range f.Was {
		committed[partition] = p.committed(f.Sub, partition)
	}
	return f.Rows.Through(func(partition int32, r *engine.Record, emit Emit) error {
		if input, n := binary.Uvarint(r.Value); s.AtLeastOnce && n > 0 && input-1 < uint64(len(f.Sub.Inputs)) {
			offset, _ := binary.Uvarint(r.Value[n:])
			// A task without an offset has taken no record, so its rows are from a former input.
			if next := committed[partition][input-1].Next; next >= 0 && int64(offset) >= next {
				return nil // the stop was not clean: the record comes again, and must pass
			}
		}
		if r.Value != nil {
			r.Value = none
		}
		return emit(partition, r)
	})
}

// checkTarget refuses an application that has instances, or offsets or state that are to stay.
func (p *Plan) checkTarget(ctx context.Context) error {
	const remedy = "restore under a new name with --application; or stop all instances, and use " +
		"`savepoint restore --replace` or run `reset` first"
	if p.o.Assumed != 0 { // nothing will be written
		return p.findRanges(ctx)
	}
	c := p.Client
	offsets, err := c.Committed(ctx, false)
	if err != nil {
		return err
	}
	var missing int32
	for _, x := range p.Positions {
		missing += x.Partitions
	}
	p.IsRepeated = false
	for _, o := range offsets {
		if o.Meta.Lock() == cluster.ReplaceLock && p.o.Old == nil {
			return Refuse("`%s` has not finished; run it again with --replace", cluster.ReplaceLock)
		}
		isLock := o.Meta.Lock() == cluster.RestoreLock && p.o.Old == nil // else it goes with the other offsets
		isUsed := slices.ContainsFunc(p.Positions, func(x *Position) bool { return x.Topic == o.Topic })
		if p.IsRepeated = p.IsRepeated || isLock; isLock && !isUsed {
			return Refuse("the restore of another build, which reads %s, has not finished; %s", o.Topic, remedy)
		}
		if isUsed && o.Meta.SetBy.Restore.Or(0) == p.stamp {
			missing--
		}
	}
	if p.IsDone = missing == 0; p.IsDone {
		return nil
	}
	if hasState, err := c.HasState(ctx, offsets); err != nil {
		return err
	} else if hasState && !p.IsRepeated && p.o.Old == nil {
		return Refuse("the application has committed offsets; %s", remedy)
	}
	group, err := c.Group(ctx)
	hasInstances := slices.ContainsFunc(group.Members, func(m admin.Member) bool { return m.Version > 0 })
	if hasInstances && len(p.MustStop) == 0 {
		return Refuse("instances of the application run; stop them first")
	}
	if err := cmp.Or(err, p.findRanges(ctx)); err != nil {
		return err
	}
	for _, topic := range p.Deleted {
		delete(p.ranges, topic)
	}
	for _, f := range p.Fills {
		if !p.IsRepeated && !f.isUsers && wasUsed(p.ranges[f.Topic]) {
			return Refuse("topic %s is not empty; %s", f.Topic, remedy)
		}
	}
	return nil
}

func wasUsed(all []changelog.Range) bool {
	return slices.ContainsFunc(all, func(r changelog.Range) bool { return r.End > 0 })
}

func (p *Plan) findRanges(ctx context.Context) error {
	var names []string
	for _, f := range p.Fills {
		if f.Input == nil {
			names = append(names, f.Topic)
		}
	}
	for _, x := range p.Positions {
		names = append(names, x.Topic)
	}
	return p.Client.Retry(ctx, "topics", func() error {
		found, err := p.Client.Find(ctx, names)
		if err != nil {
			return err
		}
		var existing []string
		for _, f := range found {
			existing = append(existing, f.Name)
		}
		ranges, err := p.Client.Ranges(ctx, cluster.Written, existing...)
		p.ranges = make(map[string][]changelog.Range)
		for _, r := range ranges {
			p.ranges[r.Topic] = append(p.ranges[r.Topic], r)
		}
		return err
	})
}

func (p *Plan) migrate(ctx context.Context) error {
	if p.o.Migrate != nil {
		return p.o.Migrate(ctx, p)
	}
	for _, f := range p.Fills {
		mayMove := f.Was != f.Partitions || f.Sub != nil && p.isRerouted(f.Sub)
		if f.Saved != nil && (mayMove || f.Saved.Role == Input && !f.isUsers) {
			return Refuse("the rows of %s must move to other partitions or topics; use `savepoint restore`", f.Saved.Name)
		}
	}
	return nil
}

// count reads all rows, so that a migration fails before the first write.
func (p *Plan) count(ctx context.Context) error {
	var faults []error
	for _, f := range p.Fills {
		f.newest, f.Changes = make(map[int32]int64), append([]string{}, f.Changes...)
		checkSize := p.sizeCheck(ctx, f)
		err := f.Rows(ctx, func(partition int32, r *engine.Record) error {
			f.Records++
			f.newest[partition] = max(f.newest[partition], r.Time)
			return checkSize(r)
		})
		if err != nil && !errors.Is(err, ErrRefused) {
			return err
		}
		faults = append(faults, err)
	}
	return errors.Join(faults...)
}
