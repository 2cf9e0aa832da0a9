package savepoint

import (
	"cmp"
	"context"
	"errors"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
)

// From replaces the saved offsets of inputs.
type From struct {
	Topic   string      // empty for all inputs that the savepoint has no offsets for
	Start   graph.Start // unless one of the following is set
	IsSaved bool        // the saved offsets hold, although it is another topic
	// IsOffset says that only one partition is meant.
	IsOffset  bool
	Partition int32
	Offset    int64
}

var recordName = regexp.MustCompile(`^(.+)/([0-9]{1,9})@([0-9]{1,18})$`)

// ParseFrom reads the flag --from.
func ParseFrom(s string) (f From, err error) {
	if m := recordName.FindStringSubmatch(strings.TrimSpace(s)); m != nil {
		partition, _ := strconv.Atoi(m[2])
		offset, _ := strconv.ParseInt(m[3], 10, 64)
		return From{Topic: m[1], IsOffset: true, Partition: int32(partition), Offset: offset}, nil
	}
	if topic, rest, ok := strings.Cut(s, "="); ok {
		f.Topic, s = strings.TrimSpace(topic), rest
	}
	switch s = strings.TrimSpace(s); strings.ToLower(s) {
	case "earliest":
	case "latest":
		f.Start.Latest = true
	case "saved":
		f.IsSaved = true
	default:
		if strings.Trim(s, "-0123456789") == "" && strings.LastIndex(s, "-") <= 0 {
			return f, errors.New("a number alone could be an offset or a time")
		}
		at, err := text.ParseTime(s)
		f.Start.At = max(0, at.UnixMilli())
		return f, err
	}
	return f, nil
}

// Position says where an input goes on.
type Position struct {
	Topic      string  `json:"topic"`
	Was        int32   `json:"saved_partitions"` // 0 for a new input
	Partitions int32   `json:"partitions"`
	Offsets    []int64 `json:"offsets,omitempty"` // by partition; nil for topics that the restore writes
	Unread     int64   `json:"unread"`            // offsets from there to the ends

	Saved *Topic       `json:"-"` // may be nil
	Sub   *graph.Sub   `json:"-"`
	Input *graph.Input `json:"-"`
	// IsRerouted is set if keys may get other partitions than before. Migrate must check each row.
	IsRerouted bool `json:"-"`
	// IsCopy is set if an internal topic has the records of a user's topic, as they were written.
	IsCopy bool `json:"-"`

	inherits  bool // see Plan.inherits
	lacksRows bool // of its sub-topology; so a saved partition without an offset needs no clocks
	// unopened has upgrade.Handover.At for the saved partitions without an offset.
	unopened map[int32]meta.Committed
}

// Committed returns the saved offset whose clocks a partition gets. A new partition has its keys,
// and so its clocks, from one old partition.
func (x *Position) Committed(partition int32) meta.Committed {
	c := x.saved(partition)
	if x.isSplit() {
		c.Meta = rewindBookmarks(c.Meta)
	}
	return c
}

func (x *Position) saved(partition int32) meta.Committed {
	if c, ok := x.unopened[x.origin(partition)]; ok {
		return c
	}
	c := x.Saved.Committed(x.origin(partition))
	c.Meta = c.Meta.ForInput(x.Sub, x.Input)
	return c
}

// findUnopened finds the clocks of the tasks that had yet to commit after a deploy. Without them,
// closed windows would open again.
func (p *Plan) findUnopened(ctx context.Context) error {
	handover, err := p.starts.Handover(ctx)
	if err != nil {
		return err
	}
	for _, x := range p.Positions {
		x.unopened = make(map[int32]meta.Committed)
		for partition := range x.Was {
			if x.Saved.Committed(partition).Next >= 0 {
				continue
			}
			if x.inherits { // for a sorting topic that was new, the offset of its input has the clocks
				former, _ := p.Savepoint.formerInput(p.Client.Graph, x.Sub, x.Input)
				c := former.Committed(partition)
				c.Meta = c.Meta.ForInput(x.Sub, x.Input)
				x.unopened[partition] = c
				continue
			}
			x.unopened[partition], err = handover.At(ctx, x.Sub, x.Input, partition, x.Saved.Records() == 0)
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// origin returns the saved partition whose offset stands for a new one.
func (x *Position) origin(partition int32) int32 {
	if x.lacksRows && partition < x.Saved.Count() {
		return partition
	}
	return partition % max(x.Was, 1)
}

// Feeders returns the inputs whose records change the store of a Fill.
func (p *Plan) Feeders(f *Fill) []*Position {
	return slices.DeleteFunc(slices.Clone(p.Positions), func(x *Position) bool {
		return x.Sub != f.Sub || !slices.Contains(x.Input.Stores, slices.Index(f.Sub.Stores, f.Decl))
	})
}

// isSame reports whether offsets mean in a topic what they meant in the savepoint.
func (p *Plan) isSame(topic string, saved *Topic) bool {
	return saved != nil && p.Client.ID == p.Savepoint.Cluster && saved.Name == topic &&
		saved.ID == p.Client.Topics.HexID(topic) && !slices.Contains(p.Deleted, topic)
}

// KeepsOffsets is isSame, and also holds for a mirror that --from has declared to keep them.
func (p *Plan) KeepsOffsets(in *Position, partition int32) bool {
	from := p.from(in, partition)
	return from != nil && from.IsSaved || p.isSame(in.Topic, in.Saved)
}

func (p *Plan) findOffsets(ctx context.Context) error {
	var faults []error
	for _, from := range p.o.From {
		if from.Topic != "" && !slices.ContainsFunc(p.Positions, func(x *Position) bool {
			return x.Topic == from.Topic && !x.Input.IsInternal() && from.Partition < x.Partitions
		}) {
			return Refuse("--from names %s/%d, which is no input of the topology; `topics` lists them", from.Topic,
				from.Partition)
		}
	}
	for _, x := range p.Positions {
		if p.o.Assumed == 0 && !slices.ContainsFunc(p.Fills, func(f *Fill) bool { return f.Input == x }) {
			faults = append(faults, p.position(ctx, x), p.checkResults(ctx, x))
		}
	}
	faults = append(faults, p.checkLeftOut(ctx))
	if err := errors.Join(faults...); err != nil {
		return err
	}
	return p.noteOutputs(ctx)
}

func (p *Plan) position(ctx context.Context, x *Position) error {
	var lost int64
	for _, r := range p.ranges[x.Topic] {
		next, err := p.offset(ctx, x, r)
		if err != nil {
			return err
		}
		if next < r.From || next > r.End {
			return Refuse("%s would go on at offset %d, but has the offsets %d to %d now; use a newer savepoint, or, at the "+
				"cost of the records in between, give --from %[1]s@%[5]d", r, next, r.From, r.End, min(max(next, r.From), r.End))
		}
		x.Offsets, x.Unread = append(x.Offsets, next), x.Unread+r.End-next
	}
	for i := range x.Saved.Count() {
		saved := x.Saved.Partitions[i]
		lost += saved.End - max(saved.Next, saved.Start)
	}
	if x.Saved != nil && !p.isSame(x.Topic, x.Saved) {
		p.Note("%s is not the topic of the savepoint, where %d offsets were unread. It must continue with the first "+
			"record that is not in the state.", x.Topic, lost)
	} else if x.Was > 0 {
		p.noteMoves(x)
	}
	return nil
}

// noteMoves says what --from does to an input whose saved offsets are valid.
func (p *Plan) noteMoves(x *Position) {
	var back, ahead int64
	for i, next := range x.Offsets {
		saved := max(0, x.Saved.Committed(int32(i)).Next)
		if p.from(x, int32(i)) != nil {
			back, ahead = back+max(0, saved-next), ahead+max(0, next-saved)
		}
	}
	if back > 0 {
		p.Note("%s goes back by %d offsets. Their records are in the state, and count twice.", x.Topic, back)
	}
	if ahead > 0 {
		p.Note("%s skips %d offsets, whose records are not in the state.", x.Topic, ahead)
	}
	if p.from(x, 0) == nil && slices.ContainsFunc(p.o.From, func(f From) bool { return f.Topic == "" && !f.IsSaved }) {
		p.Note("--from without a topic has no effect on %s, which has saved offsets.", x.Topic)
	}
}

// checkResults refuses an input in which the application has left results since the savepoint.
func (p *Plan) checkResults(ctx context.Context, x *Position) error {
	_, outputs := p.Client.Graph.UserTopics()
	if !slices.Contains(outputs, x.Topic) || !p.isSame(x.Topic, x.Saved) {
		return nil
	}
	for _, r := range p.ranges[x.Topic] {
		if r.Partition < x.Saved.Count() {
			r.From = max(r.From, x.Saved.Partitions[r.Partition].End)
		}
		if p.from(x, r.Partition) != nil || r.From >= r.End {
			continue
		}
		if err := p.Client.Read(ctx, r, func(first changelog.Record) error {
			return Refuse("the topology writes and reads %s, which has records from after the savepoint, such as %s@%d; "+
				"they are sent again, and would count twice; stop %s and give --from %[1]s=latest, at the cost of what was "+
				"unread at the savepoint; or give --from %[1]s=saved if other producers have sent them",
				x.Topic, r, first.Offset, p.Savepoint.Application)
		}); err != nil {
			return err
		}
	}
	return nil
}

// CheckRestored is checkResults for a restore that has finished, and whose application has not run.
// The application of the savepoint may have gone on since Prepare.
func (p *Plan) CheckRestored(ctx context.Context) error {
	_, outputs := p.Client.Graph.UserTopics()
	for _, x := range p.inputs {
		if !slices.Contains(outputs, x.Topic) || !p.isSame(x.Topic, x.Saved) {
			continue
		}
		offsets, err := p.Client.Committed(ctx, false)
		if err != nil {
			return err
		}
		ranges, err := p.Client.Ranges(ctx, cluster.Written, x.Topic)
		for _, r := range ranges {
			if r.From = max(r.From, offsets.At(r.Topic, r.Partition).Next); r.Partition < x.Saved.Count() {
				r.From = max(r.From, x.Saved.Partitions[r.Partition].End)
			}
			if from := p.from(x, r.Partition); err != nil || from != nil && !from.Start.Latest || r.From >= r.End {
				continue
			}
			err = p.Client.Read(ctx, r, func(first changelog.Record) error {
				return Refuse("the topology writes and reads %s, which has got records since the restore was planned, such as "+
					"%s@%d; if %s has sent them, they would count twice; pause or stop it, reset %s, and restore a newer "+
					"savepoint, with --from %[1]s=saved if other producers write the topic",
					x.Topic, r, first.Offset, p.Savepoint.Application, p.Application)
			})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkLeftOut finds saved offsets that the restore would drop. A pattern would read such a topic
// from its beginning as soon as it fits.
func (p *Plan) checkLeftOut(ctx context.Context) error {
	for _, t := range p.Savepoint.Topics {
		if t.Role != Input || !slices.ContainsFunc(t.Partitions, func(x Partition) bool { return x.Next > 0 }) ||
			p.o.Assumed != 0 || slices.ContainsFunc(p.Positions, func(x *Position) bool { return x.Saved == t }) {
			continue
		}
		if anchors := p.Client.Graph.Matching(p.Application, t.Name); len(anchors) > 0 {
			if _, err := p.Client.Ranges(ctx, cluster.Written, t.Name); !cluster.IsGone(err) {
				return cmp.Or(err, Refuse("%s matches a pattern but cannot be read now, so it would lose its offsets, and "+
					"count twice later; give it %d partitions (docs/sources.md has other causes), or take it out of the pattern",
					t.Name, anchors[0].Pattern.Partitions))
			}
		}
		p.Note("The saved offsets of %s are left out, because it is not read now.", t.Name)
	}
	return nil
}

// from returns the option that applies to a partition, or nil.
func (p *Plan) from(x *Position, partition int32) (found *From) {
	for _, f := range slices.Backward(p.o.From) {
		switch {
		case f.Topic == x.Topic && (!f.IsOffset || f.Partition == partition):
			return &f
		case f.Topic == "" && found == nil && !(x.Was > 0 && p.isSame(x.Topic, x.Saved)):
			found = &f
		}
	}
	return found
}

func (p *Plan) offset(ctx context.Context, x *Position, r changelog.Range) (int64, error) {
	origin, err := p.originOf(ctx, x, r.Partition)
	switch from := p.from(x, r.Partition); {
	case err != nil:
		return 0, err
	case from != nil && from.IsOffset:
		return from.Offset, nil
	case from != nil && !from.IsSaved:
		return p.beginning(ctx, r, from.Start)
	case x.Was == 0 && p.Savepoint.ID != "" && origin == upgrade.FirstStart: // this build adds the input
		return p.beginning(ctx, r, x.Input.Start)
	case x.Saved == nil && p.Savepoint.ID != "":
		return r.From, nil
	case x.Saved != nil && (from != nil || p.isSame(x.Topic, x.Saved)):
		if r.Partition >= x.Saved.Count() {
			return 0, nil
		}
		if saved := x.Saved.Partitions[r.Partition]; saved.Next >= 0 {
			return saved.Next, nil
		}
		if start := x.Input.Start; origin == upgrade.Unopened && start != (graph.Start{}) {
			if start.Back > 0 { // as if the task had come to its first commit before the savepoint
				start = graph.Start{At: max(0, p.Savepoint.Created.UnixMilli()-start.Back)}
			}
			next, err := p.beginning(ctx, r, start)
			return min(next, x.Saved.Partitions[r.Partition].End), err // later records are new to it
		}
		return x.Saved.Partitions[r.Partition].Start, nil
	case r.From == r.End:
		return r.End, nil
	}
	return 0, Refuse("input %s has records, but there are no offsets for this very topic; say where the records begin "+
		"that are not in the state: --from %[1]s=earliest, =latest, =TIME, or =saved if a mirror has kept the offsets",
		x.Topic)
}

// originOf says why the savepoint has no offset for a partition, if it has none.
func (p *Plan) originOf(ctx context.Context, x *Position, partition int32) (upgrade.Origin, error) {
	in := x.Input
	wasReadByName := in.IsMatch() && slices.ContainsFunc(x.Saved.offsets(), meta.Committed.HadStartPosition)
	if wasReadByName {
		in = &graph.Input{Topic: in.Topic}
	}
	return p.starts.Origin(ctx, x.Sub, in, partition)
}

func (p *Plan) beginning(ctx context.Context, r changelog.Range, at graph.Start) (int64, error) {
	next, err := p.Client.Beginning(ctx, r.Topic, r.Partition, at)
	return min(next, r.End), err
}

func (p *Plan) noteOutputs(ctx context.Context) error {
	for _, t := range p.Savepoint.Topics {
		if t.Role != Output || !p.isSame(t.Name, t) {
			continue
		}
		ranges, err := p.Client.Ranges(ctx, cluster.Written, t.Name)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(ranges, func(r changelog.Range) bool {
			return r.End > 0 && (r.Partition >= t.Count() || r.End > t.Partitions[r.Partition].End+1) // a late marker
		}) {
			p.Note("%s has results from after the savepoint. They stay, and are sent again.", t.Name)
		}
	}
	return nil
}
