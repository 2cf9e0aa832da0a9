package recompute

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance/correction"
)

// Reread is a partition of a user's topic that an application with empty state is about to read.
type Reread struct {
	changelog.Range // what the partition has
	// Start is where the application will begin, and Needed is the first offset that the state should
	// have counted.
	Start, Needed int64
	// Reached is how far the state that is replaced has read.
	Reached int64
}

// Survey finds the evidence for a Rebuild from the topics alone.
type Survey struct {
	c        *admin.Client
	flow     *graph.Flow
	lasting  []*graph.Node // see lasts
	erasures []correction.Entry

	found     Rebuild
	isPartial bool
}

// NewSurvey takes the journal of the application whose state is replaced.
func NewSurvey(c *admin.Client, journal []correction.Entry) *Survey {
	edges := graph.Parents | graph.Repartitions | graph.Rereads | graph.SharedStores
	s := &Survey{c: c, flow: graph.NewFlow(edges, c.Resolved().Subs...)}
	s.lasting = slices.DeleteFunc(slices.Clone(s.flow.Nodes), func(n *graph.Node) bool { return !s.lasts(n) })
	isOther := func(e correction.Entry) bool { return e.Op != correction.Erase }
	s.erasures = slices.DeleteFunc(slices.Clone(journal), isOther)
	return s
}

// lasts reports whether a record can count in the state of a node for ever. Windows end, and
// buffers only delay. Each update renews a TTL, so a total with one may be of any age too.
func (s *Survey) lasts(n *graph.Node) bool {
	for _, d := range s.flow.Sub[n].Stores {
		if !slices.Contains(s.flow.Writers[d.Name], n) || d.Layout.Form.Tail() > 0 {
			continue
		}
		onlyDelays := n.Holds == graph.UntilEventTime || n.Holds == graph.UntilAnswer
		if n.IsProcessor || !onlyDelays && (d.TTL == 0 || n.TakesEvents()) {
			return true
		}
	}
	return false
}

// Rebuild returns what Add has found.
func (s *Survey) Rebuild(instead string) Rebuild {
	b := s.found
	b.Instead = instead
	return b
}

// IsWhole reports whether no result lacks records, not even one of a window.
func (s *Survey) IsWhole() bool { return !s.isPartial }

// Add looks at all partitions of an input. Without a topology, mayLast says whether the application
// has a store that never expires.
func (s *Survey) Add(ctx context.Context, partitions []Reread, mayLast bool) error {
	if len(partitions) == 0 {
		return nil
	}
	topic := partitions[0].Topic
	reached := s.flow.Downstream(nil, s.sources(topic)...)
	if err := s.findRevived(ctx, partitions, reached); err != nil {
		return err
	}
	lasting := slices.DeleteFunc(slices.Clone(s.lasting), func(n *graph.Node) bool { return !slices.Contains(reached, n) })
	isNeeded := len(lasting) > 0 || !s.c.HasTopology() && mayLast
	if isNeeded {
		var ranges []changelog.Range
		for _, p := range partitions {
			ranges = append(ranges, p.read())
		}
		s.found.Inputs = append(s.found.Inputs, ranges)
	}
	cause, err := s.findLack(ctx, partitions, s.needsEarlier(topic, s.flow.Nodes))
	if cause == nil {
		return err
	}
	s.isPartial = true
	if isNeeded && (cause.Kind != Compaction || s.needsEarlier(topic, lasting)) {
		s.found.Lacks = append(s.found.Lacks, cause)
	}
	return nil
}

func (p Reread) read() changelog.Range {
	p.From = max(p.From, p.Start)
	return p.Range
}

func (s *Survey) sources(topic string) []*graph.Node {
	return slices.DeleteFunc(slices.Clone(s.flow.Nodes), func(n *graph.Node) bool {
		in := s.flow.Input[n]
		return in == nil || in.IsInternal() || in.Name != topic
	})
}

func (s *Survey) needsEarlier(topic string, ends []*graph.Node) bool {
	f := lineage{Flow: s.flow, nodes: s.flow.Upstream(nil, ends...)}
	writers := slices.DeleteFunc(slices.Clone(ends), func(n *graph.Node) bool { return n.WrittenStore == "" })
	return slices.ContainsFunc(s.sources(topic), func(n *graph.Node) bool { return f.needsEarlier(n, writers) })
}

// findLack returns why an input does not give all needed records; nil if it does.
func (s *Survey) findLack(ctx context.Context, partitions []Reread, needsEach bool) (*Cause, error) {
	topic := partitions[0].Topic
	lack := func(k Kind, format string) *Cause {
		return &Cause{Kind: k, Topic: topic, Why: fmt.Sprintf(format, topic)}
	}
	isCut := slices.ContainsFunc(partitions, func(p Reread) bool { return p.From > p.Needed })
	skips := slices.ContainsFunc(partitions, func(p Reread) bool { return p.Start > max(p.From, p.Needed) })
	if skips {
		return lack(UnknownStart, "the start position of %s would skip records that the application has read"), nil
	}
	if slices.ContainsFunc(partitions, func(p Reread) bool { return p.End < p.Reached }) {
		return lack(Retention, "%s has fewer records than the application has read"), nil
	}
	if !isCut && !needsEach {
		return nil, nil
	}
	all, _ := cluster.ReadSettings(ctx, s.c.Client, topic) // unknown settings may remove anything
	settings := all[topic]
	if isCut && !settings.OnlyCompacts() {
		return lack(Retention, "retention has removed records of %s"), nil
	}
	if !needsEach || !settings.MayCompact() {
		return nil, nil
	}
	for _, p := range partitions {
		isThinned, err := s.hasGap(ctx, p, time.Now().UnixMilli()-settings.CompactionLagMs.Or(0))
		if err != nil {
			return nil, err
		} else if isThinned {
			return lack(Compaction, "compaction may have removed records of %s"), nil
		}
	}
	return nil, nil
}

// hasGap reports whether compaction has removed a needed record.
func (s *Survey) hasGap(ctx context.Context, p Reread, sparedFrom int64) (bool, error) {
	needed := p.Range
	needed.From = p.Needed
	if needed.From >= needed.End {
		return false, nil
	} else if needed.From < p.From {
		return true, nil
	}
	hasGap, err := s.c.HasGap(ctx, needed, sparedFrom)
	return hasGap, UnlessDeleted(err)
}

// findRevived adds the erasures before which an input has records. reached is downstream of it.
func (s *Survey) findRevived(ctx context.Context, partitions []Reread, reached []*graph.Node) error {
	open := slices.DeleteFunc(slices.Clone(s.erasures), func(e correction.Entry) bool { return !s.mayGet(e, reached) })
	for _, p := range partitions {
		r := p.read()
		if len(open) == 0 || r.From >= r.End {
			continue
		}
		var first *changelog.Record
		err := s.c.Read(ctx, r, func(x changelog.Record) error {
			first = &x
			return cluster.ErrStop
		})
		if err != nil {
			return fmt.Errorf("look for records from before an erasure: %w", UnlessDeleted(err))
		}
		for _, e := range open {
			isKnown := slices.ContainsFunc(s.found.Revived, func(other correction.Entry) bool { return other.ID == e.ID })
			if first != nil && !isKnown && mayPrecede(r, *first, e) {
				s.found.Revived = append(s.found.Revived, e)
			}
		}
	}
	return nil
}

// mayGet reports whether one of some nodes may get an erased key. If the build lacks its store, any
// other store may.
func (s *Survey) mayGet(e correction.Entry, nodes []*graph.Node) bool {
	writers := s.flow.Writers[e.Store]
	return !s.c.HasTopology() || slices.ContainsFunc(nodes, func(n *graph.Node) bool {
		return slices.Contains(writers, n) || len(writers) == 0 && (n.WrittenStore != "" || len(n.Stores) > 0)
	})
}

// mayPrecede reports whether the first record of a range may be from before an erasure. The journal
// has only the offsets of the task that had the key. For other inputs the timestamp must tell, but
// producers may date it ahead, so it clears no partition that still has all its records.
func mayPrecede(r changelog.Range, first changelog.Record, e correction.Entry) bool {
	if next, isOfTask := e.Offsets[r.Topic]; isOfTask {
		return r.Partition == e.Partition && first.Offset < next
	}
	return r.From == 0 || first.Timestamp <= e.Time.UnixMilli()
}
