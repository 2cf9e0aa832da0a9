package upgrade

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state"
)

// Offsets and state belong together. kolk marks every offset that it commits in the metadata of the
// offset. If the mark is missing, or if there is no offset although there is state, somebody has
// changed the offsets alone. Results would be doubled or lost. The check covers the whole
// application, because the state may be in another sub-topology than the input.
//
// An application without state is not refused, and begins as at its first start. A local checkpoint
// cannot replace a lost offset, because another instance may have processed more. If an input feeds
// very many stores, a move by a tool that keeps the metadata can go unnoticed.
//
// Stream time is lost with the offsets, and restarts at the newest record of each store. Windows
// that only a watermark had kept open then count as closed, and send no final result.

// suspect is an input whose offsets are not as kolk left them.
type suspect struct {
	sub        *graph.Sub
	in         *graph.Input
	topic      string
	partitions []int32
	why        string
	store      string // has state from the input
	isAbsent   bool   // there are no offsets, which is right for a new input
	wasRemoved bool   // an earlier deploy has removed it
	onlyTask   bool   // only the stores of the same tasks prove that something is missing
}

// offsetCheck looks for offsets that were changed without the state.
type offsetCheck struct {
	graph  *graph.Graph
	app    string
	counts map[string]int32
	past   history
	// read has the inputs that each sub-topology has read before, by NameHash. A sub-topology is
	// missing if that is not known.
	read map[*graph.Sub]map[uint32]bool
}

type partitionKey struct {
	topic     string
	partition int32
}

func newOffsetCheck(g *graph.Graph, app string, counts map[string]int32, past Past) *offsetCheck {
	o := &offsetCheck{g, app, counts, history{past, app}, make(map[*graph.Sub]map[uint32]bool)}
	for _, s := range g.Subs {
		for partition := range s.Tasks(app, counts) {
			for _, c := range o.past.Task(s, partition) {
				if !c.Known || c.Meta.Foreign {
					continue
				}
				if o.read[s] == nil {
					o.read[s] = make(map[uint32]bool)
				}
				for _, h := range c.Meta.Inputs {
					o.read[s][h] = true
				}
			}
		}
	}
	return o
}

// Moved is the part of Compare that holds for any build. Its fault names the inputs whose offsets
// were changed although there is state from them, and is nil if there are none.
func Moved(ctx context.Context, g *graph.Graph, app string, counts map[string]int32, past Past) (fault, err error) {
	var out Result
	err = newOffsetCheck(g, app, counts, past).judge(ctx, &out, false)
	if len(out.Faults) == 0 {
		return nil, err
	}
	return out.Faults[0], err
}

// judge refuses moved offsets, or accepts them if allow is true.
func (o *offsetCheck) judge(ctx context.Context, out *Result, allow bool) error {
	all, err := o.moved(ctx)
	switch {
	case len(all) == 0:
		return err
	case allow:
		return o.accept(ctx, out, all)
	}
	out.Faults = append(out.Faults, o.refusal(all))
	return nil
}

// accept notes the gaps. The repartition topics downstream of them are right only from now on.
func (o *offsetCheck) accept(ctx context.Context, out *Result, all []suspect) error {
	out.accepted = make(map[partitionKey]meta.Gap)
	for _, s := range all {
		gap := meta.GapMoved
		if s.isAbsent {
			gap = meta.GapAbsent
		}
		for _, p := range s.partitions {
			out.accepted[partitionKey{s.topic, p}] = gap
		}
		reached, err := o.downstream(ctx, s)
		if err != nil {
			return err
		}
		for _, r := range reached[1:] {
			out.Since[r.by] = max(out.Since[r.by], time.Now().UnixMilli())
		}
	}
	return nil
}

// AcceptedGap returns the gap that was allowed in the offset of a partition.
func (r *Result) AcceptedGap(topic string, partition int32) (gap meta.Gap, ok bool) {
	gap, ok = r.accepted[partitionKey{topic, partition}]
	return gap, ok
}

// HasAcceptedGaps reports whether AcceptedGap has a gap for any partition.
func (r *Result) HasAcceptedGaps() bool { return len(r.accepted) > 0 }

// suspects returns the inputs whose offsets another tool has set or deleted. A task commits an
// offset for each input before it takes its first record. So an input without an offset was never
// opened, or its offset was deleted.
func (o *offsetCheck) suspects() (out []suspect) {
	// Kafka Streams commits no offset for a partition without records.
	fromJava := slices.ContainsFunc(o.graph.Inputs(), func(in *graph.Input) bool {
		return o.hasOffset(in, func(c *meta.Committed) bool { return c.Meta.Foreign })
	})
	for _, s := range o.graph.Subs {
		for _, in := range s.Inputs {
			topic := in.Full(o.app)
			var foreign, none []int32
			for partition := range o.counts[topic] {
				switch c := o.past.At(topic, partition); {
				case c.Next < 0:
					none = append(none, partition)
				case c.Moved():
					foreign = append(foreign, partition)
				}
			}
			if len(foreign) > 0 {
				out = append(out, suspect{sub: s, in: in, topic: topic, partitions: foreign,
					why: "the committed offsets were set by another tool"})
			}
			if n := len(none); n > 0 && !fromJava && !o.mayLackOffsets(s, in) {
				out = append(out, suspect{sub: s, in: in, topic: topic, partitions: none,
					why: "there are no committed offsets", isAbsent: true, onlyTask: n < int(o.counts[topic])})
			}
		}
	}
	return out
}

func (o *offsetCheck) hasOffset(in *graph.Input, is func(*meta.Committed) bool) bool {
	topic := in.Full(o.app)
	for partition := range o.counts[topic] {
		if is(new(o.past.At(topic, partition))) {
			return true
		}
	}
	return false
}

// mayLackOffsets reports whether it is no sign of harm if an input of s has no committed offsets. A
// match may be new. So may an anchor, as long as the offsets of its matches are there.
func (o *offsetCheck) mayLackOffsets(s *graph.Sub, in *graph.Input) bool {
	return in.IsMatch() || slices.ContainsFunc(s.Inputs, func(match *graph.Input) bool {
		return match.Match.Anchor == in && o.hasOffset(match, func(c *meta.Committed) bool { return c.Known })
	})
}

// moved returns the suspects from which there is state.
func (o *offsetCheck) moved(ctx context.Context) (out []suspect, err error) {
	for _, s := range o.suspects() {
		switch {
		case s.isAbsent && s.in.Repartition:
			s.partitions, err = o.lostRepartitionOffsets(ctx, s)
		case s.isAbsent:
			s, err = o.withoutNewPartitions(ctx, s)
		}
		if err == nil && len(s.partitions) > 0 {
			s.store, err = o.downstreamState(ctx, s)
		}
		if err != nil {
			return nil, err
		}
		if s.store != "" {
			out = append(out, s)
		}
	}
	return out, nil
}

// downstreamState returns the name of a store that has state from a suspect; empty if there is
// none.
func (o *offsetCheck) downstreamState(ctx context.Context, s suspect) (string, error) {
	all, err := o.downstream(ctx, s)
	if err != nil {
		return "", err
	}
	for _, reached := range all {
		sub := reached.sub
		isOtherTask := s.onlyTask && sub != s.sub
		isNewPath := s.isAbsent && o.read[sub] != nil && !o.read[sub][meta.NameHash(reached.by)]
		if isOtherTask || isNewPath {
			continue
		}
		for _, d := range sub.Stores {
			found, err := o.hasState(ctx, s, sub, d)
			if err != nil {
				return "", err
			}
			if found {
				return d.Name, nil
			}
		}
	}
	return "", nil
}

// hasState reports whether a store of sub has rows that may be from a suspect.
func (o *offsetCheck) hasState(ctx context.Context, s suspect, sub *graph.Sub, d *state.Decl) (bool, error) {
	if d.Source != "" {
		return false, nil
	}
	var only []int32
	if s.onlyTask {
		only = s.partitions
	}
	found, err := o.past.HasRecords(ctx, graph.LogTopic(o.app, d), only)
	if err != nil || !found || !s.isAbsent {
		return found, err
	}
	// The input may be new between a former input and the store, and no task has opened it yet.
	group, err := o.past.Group(ctx)
	hasFormerInput := slices.ContainsFunc(group, func(c Offset) bool {
		return c.Meta.Part(meta.NameHash(d.Full())) != nil && !reads(o.app, sub, c.Topic)
	})
	return !hasFormerInput, err
}

func reads(app string, s *graph.Sub, topic string) bool {
	return slices.ContainsFunc(s.Inputs, func(in *graph.Input) bool { return in.Full(app) == topic })
}

// reachedSub is a sub-topology with the first topic that leads to it.
type reachedSub struct {
	sub *graph.Sub
	by  string
}

// downstream returns the sub-topology of a suspect and all others that records from it have reached
// through repartition topics. A topic that never had a record leads nowhere: at the first start a
// sub-topology may have state long before another one that feeds it has read a record.
func (o *offsetCheck) downstream(ctx context.Context, s suspect) (out []reachedSub, err error) {
	by := map[*graph.Sub]string{s.sub: s.topic}
	readers := func(from *graph.Sub) (next []*graph.Sub) {
		for _, output := range from.Outputs {
			for _, to := range o.graph.Subs {
				if err != nil || by[to] != "" || !output.Repartition || !slices.ContainsFunc(to.Inputs, output.Feeds) {
					continue
				}
				var isUsed bool
				isUsed, err = o.past.Used(ctx, output)
				if isUsed {
					by[to], next = output.Full(o.app), append(next, to)
				}
			}
		}
		return next
	}
	for _, sub := range graph.Walk(readers, s.sub) {
		out = append(out, reachedSub{sub, by[sub]})
	}
	return out, err
}

// refusal returns one refusal for all suspects. If any offsets are absent, the step for moved
// offsets must not appear: AllowMovedOffsets alone would count those inputs twice.
func (o *offsetCheck) refusal(all []suspect) error {
	var inputs, causes, stores []string
	add := func(list *[]string, text string) {
		if !slices.Contains(*list, text) {
			*list = append(*list, text)
		}
	}
	for _, s := range all {
		input := "input " + s.topic
		if len(s.partitions) < int(o.counts[s.topic]) {
			input += fmt.Sprintf(", partitions %v", s.partitions)
		}
		add(&inputs, input)
		add(&causes, s.why)
		add(&stores, fmt.Sprintf("store %q", s.store))
	}
	subject := strings.Join(inputs, ", ")
	cause := strings.Join(causes, " or ") + ", but there is state in " + strings.Join(stores, ", ")
	if !slices.ContainsFunc(all, func(s suspect) bool { return !s.wasRemoved }) {
		return &Refusal{Err: ErrMovedOffsets, Subject: subject,
			Cause: cause + ", so records would count twice",
			Step:  "at the cost of the records that were unread then, give the stream a start position at that time",
			Page:  "docs/changing.md#adding-and-removing-inputs"}
	}
	if slices.ContainsFunc(all, func(s suspect) bool { return s.isAbsent }) {
		return &Refusal{Err: ErrMovedOffsets, Subject: subject,
			Cause: cause + " (offsets expire after offsets.retention.minutes), so records would count twice",
			Step:  "at the cost of the lag at the last stop, set the offsets as the runbook shows",
			Page:  "docs/recovery.md#expired-offsets"}
	}
	return &Refusal{Err: ErrMovedOffsets, Subject: subject, Cause: cause,
		Step: "at the cost of losing skipped records and counting rewound ones twice, " +
			"start once with Config.AllowMovedOffsets, unless this cluster is a mirror",
		Page: "docs/recovery.md#allowmovedoffsets"}
}
