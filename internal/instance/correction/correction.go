package correction

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"net/url"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/instance"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/element"
	"github.com/kolkstreams/kolk/internal/state/spelling"
)

// correction is a request in an instance.
type correction struct {
	*Server
	Request
	from        string // address of the client
	in          *instance.Instance
	sub         *graph.Sub
	targets     []*target     // in the order in which they are changed
	main        *target       // the one whose entries people are shown
	beside      []*state.Decl // the stores of the operator that stay as they are
	isProcessor bool
	partition   int32
	value       []byte // encoded
	plan        Plan
	lookups     []Lookup
	outputs     []string // see findOutputs
	// upstreamTime is the least event time of the source partitions: see readUpstreamTime.
	upstreamTime int64
}

type visitor = func(state.Found) bool

// parse checks the request, and encodes key and value.
func (x *correction) parse(ctx context.Context) (err error) {
	c := x.in.Cluster()
	switch x.plan = (Plan{Op: x.Op, Store: x.Store}); {
	case x.Application != "" && x.Application != c.Application:
		return invalid{fmt.Errorf("the instance belongs to application %q, not %q", c.Application, x.Application)}
	case x.Op != Set && x.Op != Erase || x.ID == "" || len(x.ID) > 64:
		return invalid{errors.New("a request needs an ID of up to 64 bytes, and the Op set or erase")}
	case len(x.Reason) > 1000:
		return invalid{errors.New("--reason has more than 1000 bytes; shorten it")}
	}
	catalog := text.New(ctx, c.Graph, c.Application)
	named, err := catalog.Store(x.Store)
	if err != nil {
		return invalid{err}
	}
	d := named.Decl
	for _, sub := range c.Graph.Subs {
		if slices.Contains(sub.Stores, d) {
			x.sub = sub
		}
	}
	if x.sub == nil || d.Source != "" {
		return unfit{fmt.Errorf("store %q is restored from topic %s, which would undo the correction; "+
			"produce the row, or a tombstone, to that topic", d.Name, named.Changelog)}
	}
	switch err := x.choose(ctx, catalog); {
	case err != nil:
		return err
	case !x.Window.IsZero() && !x.main.IsWindowed():
		return invalid{fmt.Errorf("store %q has no windows; leave --window out", d.Name)}
	case x.Window.IsZero() && x.main.IsWindowed() && x.Op == Set:
		return invalid{fmt.Errorf("store %q has windows; give the start of one with --window", d.Name)}
	}
	for i := 0; i < len(x.targets) && err == nil; i++ {
		x.targets[i].key, err = encode(x.targets[i].keys, x.Key)
	}
	if err == nil && x.Op == Set {
		x.value, err = encode(x.main.Value, x.Value)
	}
	if current.IsOutage(err) {
		return err
	} else if err != nil {
		return invalid{err}
	}
	// A changelog record that the brokers refuse would end the instance.
	limit := int(c.Topics.BatchLimit(x.main.Changelog)) - 512
	if len(x.main.key) > state.MaxKey || len(x.main.key)+len(x.value) > limit {
		return invalid{fmt.Errorf("the entry is too large: a key may have %d bytes, and %s takes %d for key and value",
			state.MaxKey, x.main.Changelog, limit)}
	}
	if x.Op == Erase && !x.isNote() {
		return x.findOutputs(catalog)
	}
	return nil
}

// encode returns the bytes that the store would write for an argument, also for a raw one.
func encode(c *text.Codec, arg []byte) ([]byte, error) {
	b, err := c.ParseText(string(arg))
	if err != nil {
		return nil, err
	}
	v, err := c.Decode(b)
	if err != nil {
		return nil, err
	}
	if b, err = c.Encode(v); b == nil && err == nil {
		return nil, errors.New("a store has no null keys or values; `state erase` deletes a key")
	}
	return b, err
}

// search is a view without entries. It notes in which partitions a query would look for a key.
type search struct {
	state.View
	partitions []int32
}

func (s *search) Owner(int32) (state.Owner, error) { return state.Owner{IsHere: true}, nil }

// Producers is always sure, so that a new key gets the partition that Send would choose.
func (s *search) Producers(ctx context.Context, topic string, _ bool) (uint8, bool) {
	hash, _ := s.View.Producers(ctx, topic, true)
	return hash, true
}

func (s *search) Ask(_ context.Context, partition int32, _ *state.Question, _ visitor) error {
	s.partitions = append(s.partitions, partition)
	return nil
}

// locate finds the partition. It is the one that has the key, wherever producers have put it. Only
// for a new key does the topology say it.
func (x *correction) locate(ctx context.Context) error {
	n := x.in.Cluster().Topics.Tasks(x.sub)
	if x.plan.Partitions = n; n == 0 {
		return state.ErrRestoring
	}
	if p := x.Partition; p != nil && (*p < 0 || *p >= n) {
		return invalid{fmt.Errorf("store %q has the partitions 0 to %d; give one of them", x.Store, n-1)}
	} else if p != nil && x.Op == Erase {
		x.partition = *p
		return nil
	}
	view := x.View(x.main.Decl)
	s := &search{View: view}
	key := string(x.Key)
	if j, err := x.main.Key.JSON(x.main.key); err == nil && !bytes.Equal(j, spelling.Raw(x.main.key)) {
		key = text.Plain(j)
	} else if k, err := x.main.Key.Decode(x.main.key); err == nil {
		key = fmt.Sprint(k)
	}
	if entries, _, err := x.main.Decl.Read(s).(state.Texts).Text(ctx, url.Values{"key": {key}}); err == nil {
		for range entries {
		}
	}
	var possible []int32
	for p := range n {
		possible = append(possible, p)
	}
	if len(s.partitions) == 0 {
		s.partitions = possible
	}
	if x.Partition != nil {
		possible = []int32{*x.Partition}
	}
	if x.partition = possible[0]; len(possible) == 1 && slices.Contains(s.partitions, x.partition) {
		return nil
	}
	var with []int32
	for _, p := range possible {
		found, err := x.look(func(q *state.Question, visit visitor) error { return view.Ask(ctx, p, q, visit) })
		if err != nil {
			return fmt.Errorf("look for the key in partition %d: %w", p, err)
		}
		if len(found) > 0 {
			with, x.partition = append(with, p), p
		}
	}
	switch {
	case len(with) > 1:
		return fmt.Errorf("the partitions %v have this key; correct each of them with --partition", with)
	case len(with) == 1 || x.Op == Erase || x.main.IsWindowed():
		return nil
	case x.Partition != nil:
		return fmt.Errorf("the key belongs in partition %d; leave --partition out", s.partitions[0])
	case len(s.partitions) == 1:
		x.partition = s.partitions[0]
		x.plan.Warnings = append(x.plan.Warnings, "no partition has the key, so it goes where the input's partitioner "+
			"puts it; that is wrong if its producers have one of their own that is not declared")
		return nil
	}
	return errors.New("the key is new, and the topology does not say where it belongs; " +
		"give the partition of its input records with --partition")
}

// look returns the entries that queries show of the key.
func (x *correction) look(ask func(*state.Question, visitor) error) (found []state.Found, err error) {
	q := state.Question{Op: state.OpGet, Key: x.main.key, Lo: math.MaxInt64}
	if x.main.IsWindowed() || x.main.Decl.Layout.Form == state.ByVersion && x.Op == Erase {
		q = state.Question{Op: state.OpFetch, Key: x.main.key, Hi: math.MaxInt64}
	}
	hasElements := x.main.Element != nil
	if prefix := element.Prefix(nil, x.main.key); hasElements {
		q = state.Question{Op: state.OpRange, From: prefix, To: element.After(prefix)}
	}
	if !x.Window.IsZero() {
		q.Lo, q.Hi = x.Window.UnixMilli(), x.Window.UnixMilli()
	}
	var n size
	err = ask(&q, func(f state.Found) bool {
		if x.Window.IsZero() || f.Lo == q.Lo {
			name := x.main.key
			if hasElements {
				name = bytes.Clone(f.Key)
			}
			f.Key, f.Value = name, append([]byte{}, f.Value...)
			found = append(found, f)
			return n.add(f)
		}
		return true
	})
	return found, cmp.Or(err, n.check(x.main))
}

// entry returns the entry to set. now is the time of a new one.
func (x *correction) entry(now int64) ([]state.Found, error) {
	switch found := x.main.found; {
	case len(found) == 1:
		return found, nil
	case x.main.IsWindowed(): // a new window could move the store's clock, or never be closed
		return nil, fmt.Errorf("the key has %d windows with this start, and only a record can open one; "+
			"`state get` lists its windows", len(found))
	}
	return []state.Found{{Key: x.main.key, At: now}}, nil
}

func (x *correction) digest() string {
	h := sha256.New()
	for _, t := range x.targets {
		for _, f := range t.found {
			fmt.Fprintln(h, f.At, f.Lo, f.Hi, len(f.Value))
			if h.Write(f.Value); !bytes.Equal(f.Key, t.key) {
				h.Write(f.Key)
			}
		}
	}
	return fmt.Sprintf("%.8x", h.Sum(nil))
}
