package correction

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"net/url"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/instance"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/element"
)

// All entries of a key must fit into one transaction.
const mostEntries, mostBytes = 100_000, 64 << 20

// correction is a request in an instance.
type correction struct {
	*Server
	Request
	in         *instance.Instance
	store      *text.Store
	sub        *graph.Sub
	slot       int
	partition  int32
	key, value []byte // encoded
	found      []state.Found
	plan       Plan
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
	if x.store, err = text.New(ctx, c.Graph, c.Application).Store(x.Store); err != nil {
		return invalid{err}
	}
	d := x.store.Decl
	for _, sub := range c.Graph.Subs {
		if slot := slices.Index(sub.Stores, d); slot >= 0 {
			x.sub, x.slot = sub, slot
		}
	}
	switch {
	case x.sub == nil || d.Source != "":
		return fmt.Errorf("store %q is restored from topic %s, which would undo the correction; "+
			"produce the row, or a tombstone, to that topic", d.Name, x.store.Changelog)
	case d.Layout.IsInternal || d.Derived || d.Read == nil:
		return fmt.Errorf("only its operator can write store %q; its entries expire, or follow the table upstream", d.Name)
	case d.IsIndexed:
		return fmt.Errorf("only its operator can write store %q, because an index has the order of its slots", d.Name)
	case d.Elements != nil && x.Op == Set:
		return fmt.Errorf("only its processor can set the elements of store %q; `state erase` deletes all of a key", d.Name)
	case !x.Window.IsZero() && !x.store.IsWindowed():
		return invalid{fmt.Errorf("store %q has no windows; leave --window out", d.Name)}
	case x.Window.IsZero() && x.store.IsWindowed() && x.Op == Set:
		return invalid{fmt.Errorf("store %q has windows; give the start of one with --window", d.Name)}
	}
	if x.key, err = encode(x.store.Key, x.Key); err == nil && x.Op == Set {
		x.value, err = encode(x.store.Value, x.Value)
	}
	if engine.IsOutage(err) {
		return err
	} else if err != nil {
		return invalid{err}
	}
	// A changelog record that the brokers refuse would end the instance.
	limit := int(c.Topics.BatchLimit(x.store.Changelog)) - 512
	if len(x.key) > state.MaxKey || len(x.key)+len(x.value) > limit {
		return invalid{fmt.Errorf("the entry is too large: a key may have %d bytes, and %s takes %d for key and value",
			state.MaxKey, x.store.Changelog, limit)}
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

func (s *search) Ask(_ context.Context, partition int32, _ *state.Question, _ visitor) error {
	s.partitions = append(s.partitions, partition)
	return nil
}

// locate finds the partition. Unless the topology says it, it is the one that has the key.
func (x *correction) locate(ctx context.Context) error {
	view := x.View(x.store.Decl)
	s := &search{View: view}
	key := string(x.Key)
	if j, err := x.store.Key.JSON(x.key); err == nil && !bytes.Equal(j, text.Raw(x.key)) {
		key = text.Plain(j)
	} else if k, err := x.store.Key.Decode(x.key); err == nil {
		key = fmt.Sprint(k)
	}
	if entries, _, err := x.store.Decl.Read(s).(state.Texts).Text(ctx, url.Values{"key": {key}}); err == nil {
		for range entries {
		}
	}
	n := view.Tasks()
	if n == 0 {
		return state.ErrRestoring
	}
	if len(s.partitions) == 0 {
		for p := range n {
			s.partitions = append(s.partitions, p)
		}
	}
	possible := s.partitions
	if p := x.Partition; p != nil {
		if *p < 0 || *p >= n {
			return invalid{fmt.Errorf("store %q has the partitions 0 to %d; give one of them", x.Store, n-1)}
		}
		possible = []int32{*p}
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
	case len(with) == 1 || x.Op == Erase || x.store.IsWindowed():
		return nil
	case x.Partition != nil:
		return fmt.Errorf("the key belongs in partition %d; leave --partition out", s.partitions[0])
	}
	return errors.New("the key is new, and the topology does not say where it belongs; " +
		"give the partition of its input records with --partition")
}

// look returns the entries that the request is about.
func (x *correction) look(ask func(*state.Question, visitor) error) (found []state.Found, err error) {
	q := state.Question{Op: state.OpGet, Key: x.key, Lo: math.MaxInt64}
	if x.store.IsWindowed() || x.store.Decl.Layout.Form == state.ByVersion && x.Op == Erase {
		q = state.Question{Op: state.OpFetch, Key: x.key, Hi: math.MaxInt64}
	}
	hasElements := x.store.Element != nil
	if prefix := element.Prefix(nil, x.key); hasElements {
		q = state.Question{Op: state.OpRange, From: prefix, To: element.After(prefix)}
	}
	if !x.Window.IsZero() {
		q.Lo, q.Hi = x.Window.UnixMilli(), x.Window.UnixMilli()
	}
	size := 0
	fits := func() bool { return len(found) <= mostEntries && size <= mostBytes }
	err = ask(&q, func(f state.Found) bool {
		if x.Window.IsZero() || f.Lo == q.Lo {
			name := x.key
			if hasElements {
				name = bytes.Clone(f.Key)
			}
			f.Key, f.Value = name, append([]byte{}, f.Value...)
			found, size = append(found, f), size+len(f.Key)+len(f.Value)
		}
		return fits()
	})
	if !fits() {
		return nil, fmt.Errorf("the key has more than %d entries or %d MiB, too much for one transaction; "+
			"let them expire, or erase single windows with --window", mostEntries, mostBytes>>20)
	}
	return found, err
}

// targets returns the entries to write. now is the time of a new one.
func (x *correction) targets(now int64) ([]state.Found, error) {
	switch {
	case x.Op == Erase || len(x.found) == 1:
		return x.found, nil
	case x.store.IsWindowed(): // a new window could move the store's clock, or never be closed
		return nil, fmt.Errorf("the key has %d windows with this start, and only a record can open one; "+
			"`state get` lists its windows", len(x.found))
	}
	return []state.Found{{Key: x.key, At: now}}, nil
}

func (x *correction) digest() string {
	h := sha256.New()
	for _, f := range x.found {
		fmt.Fprintln(h, f.At, f.Lo, f.Hi, len(f.Value))
		if h.Write(f.Value); x.store.Element != nil {
			h.Write(f.Key)
		}
	}
	return fmt.Sprintf("%.8x", h.Sum(nil))
}
