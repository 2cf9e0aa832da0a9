package overview

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/instance/serve"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/rebalance"
)

// Reader reads the status of an application from outside.
type Reader struct {
	Application string
	HTTP        *serve.Client
	Command     func(words ...string) string // returns the command line of a verb
	Within      time.Duration                // for each round of requests
}

// FromKafka reads the group and its offsets, and asks each member.
func (r *Reader) FromKafka(ctx context.Context, c *admin.Client) *Status {
	f := &facts{application: r.Application}
	var beside sync.WaitGroup
	beside.Go(func() {
		ctx, cancel := context.WithTimeout(ctx, r.Within)
		defer cancel()
		f.readPause(ctx, c)
	})
	f.readGroup(ctx, c, r.Within/2, r.Within)
	beside.Wait()
	return r.finish(ctx, f, c)
}

// WithoutKafka returns the status of an application whose brokers cannot be read.
func (r *Reader) WithoutKafka(err error) *Status {
	return (&facts{application: r.Application, kafkaErr: err}).status(r.Command)
}

// FromInstance returns what one instance sees. Without package cli, it sees only itself.
func (r *Reader) FromInstance(ctx context.Context, base string) (*Status, error) {
	ctx, cancel := context.WithTimeout(ctx, r.Within)
	defer cancel()
	s := new(Status)
	if err := r.HTTP.JSON(ctx, base, api+"status", s); isUnreachable(err) {
		return nil, fmt.Errorf("the instance does not answer: %w; check its URL, or leave --instance out to ask Kafka", err)
	} else if err == nil && s.ServedBy != "" {
		return s, nil
	}
	report, err := fetchHealth(ctx, r.HTTP, base)
	if err != nil {
		return nil, err
	}
	m := member{admin.Member{ID: base, Description: rebalance.Description{Host: base}}, report}
	s = (&facts{application: r.Application, members: []member{m}}).status(r.Command)
	s.Attention = append(s.Attention, Attention{Severity: notice.Info, Kind: "instance", Subject: "instance " + base,
		Problem: "it reports only on itself", Remedy: "for all instances, leave --instance out"})
	return s, nil
}

// readGroup waits for the end of a rebalance for as long as patience.
func (f *facts) readGroup(ctx context.Context, c *admin.Client, patience, within time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	var g admin.Group
	g, f.kafkaErr = c.GroupWithin(ctx, patience)
	f.isRebalancing = strings.HasSuffix(g.State, "Rebalance")
	for _, m := range g.Members {
		f.members = append(f.members, member{Member: m})
	}
}

// finish asks the members that have no report yet, and Kafka for the rest. c may be nil.
func (r *Reader) finish(ctx context.Context, f *facts, c *admin.Client) *Status {
	ctx, cancel := context.WithTimeout(ctx, r.Within)
	defer cancel()
	if f.chooseSubs(c); c != nil {
		f.aliases, f.sorting = c.Graph.Aliases(), sortingOf(c.Graph, c.Application)
		f.hasNoGroup = c.Graph.HasOnlyGlobals()
	}
	var all sync.WaitGroup
	for i := range f.members {
		if m := &f.members[i]; m.report.Instance.State == "" {
			all.Go(func() { m.report = r.ask(ctx, m, f.isRebalancing) })
		}
	}
	if c != nil && f.kafkaErr == nil {
		all.Go(func() { f.offsetsErr = f.readOffsets(ctx, c) })
		all.Go(func() { f.failures, f.failuresErr = readFailures(ctx, c) })
	}
	all.Wait()
	return f.status(r.Command)
}

func (r *Reader) ask(ctx context.Context, m *member, isRebalancing bool) instanceReport {
	silent := Instance{State: "unknown", Detail: "none"}
	switch {
	case m.Process == "" && isRebalancing:
		silent.Reason = "the brokers hide its URL during a rebalance"
	case m.Process == "":
		silent.Reason = fmt.Sprintf("client %s is in the group, but is no instance of kolk", m.ClientID)
	case m.Host == "":
		silent.Reason = "it has no URL"
	default:
		report, err := fetchReport(ctx, r.HTTP, m.Host)
		if id := report.Instance.ID; err == nil && id != "" && id != m.Process {
			err = errors.New("another instance answers at " + m.Host)
		}
		if err == nil {
			return report
		}
		if silent.Reason = err.Error(); isUnreachable(err) {
			silent.State, silent.Reason = "unreachable", cmp.Or(errors.Unwrap(err), err).Error()
		}
	}
	return instanceReport{Instance: silent}
}

// subsOf returns the sub-topologies of this build, with the topics that patterns match.
func subsOf(c *admin.Client) (all []rebalance.SubTopology) {
	if c == nil {
		return nil
	}
	for _, s := range c.Resolved().Subs {
		sub := rebalance.SubTopology{ID: s.ID}
		for _, in := range s.Inputs {
			sub.Topics = append(sub.Topics, in.Full(c.Application))
		}
		all = append(all, sub)
	}
	return all
}

// chooseSubs prefers the build that has the tasks: this program may be newer or older.
func (f *facts) chooseSubs(c *admin.Client) {
	own, most := subsOf(c), -1
	f.subs = own
	for _, m := range f.members {
		if len(m.SubTopologies) > 0 && len(m.Tasks) > most {
			f.subs, most = slices.Clone(m.SubTopologies), len(m.Tasks)
		}
	}
	for i, s := range f.subs { // the group knows only the anchor of a pattern
		isAnchor := func(topic string) bool { return strings.HasSuffix(topic, "-anchor") }
		if j := slices.IndexFunc(own, sharesTopic(s)); j >= 0 && slices.ContainsFunc(s.Topics, isAnchor) {
			f.subs[i].Topics = union(slices.Clip(s.Topics), own[j].Topics...)
		}
	}
}

// readOffsets keeps what it gets: one partition without a leader must not hide the others.
func (f *facts) readOffsets(ctx context.Context, c *admin.Client) error {
	committed, err := c.Committed(ctx, false)
	var topics []string
	for _, s := range f.subs {
		topics = union(topics, s.Topics...)
	}
	for i := 0; len(f.subs) == 0 && i < len(committed); i++ {
		topics = union(topics, committed[i].Topic)
	}
	if err != nil || len(topics) == 0 {
		return err
	}
	ends := cluster.List(ctx, c.Client, cluster.Written, topics...)
	starts := cluster.List(ctx, c.Client, cluster.First, topics...)
	from := func(topic string, p int32, next int64) span {
		start, _ := starts.At(topic, p)
		end, err := ends.At(topic, p)
		if next = max(next, start); next < 0 || err != nil {
			return span{isUnknown: true}
		}
		return span{lag: max(0, end-next)}
	}
	f.partitions = make(map[string]map[int32]span)
	for _, topic := range topics {
		f.partitions[topic] = make(map[int32]span)
		for _, p := range ends.Partitions(topic) {
			f.partitions[topic][p] = from(topic, p, -1)
		}
	}
	for _, o := range committed {
		if of := f.partitions[o.Topic]; of != nil {
			left := from(o.Topic, o.Partition, o.Next)
			left.committed, left.meta = &o.Next, o.Meta
			if o.Meta.PartitionTime >= 0 {
				left.at = time.UnixMilli(o.Meta.PartitionTime)
			}
			of[o.Partition] = left
		}
	}
	if len(committed) == 0 { // internal topics come with the first start
		return cmp.Or(ends.ErrUnlessGone(), starts.ErrUnlessGone())
	}
	return cmp.Or(ends.Err(), starts.Err())
}
