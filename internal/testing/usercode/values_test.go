//go:build scenarios

package usercode

import (
	"fmt"
	"iter"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/kolkstreams/kolk/internal/codec/deep"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

type (
	doc     = map[string]string
	builder = *topology.Builder
	stream  = topology.Stream[string, doc]
	table   = topology.Table[string, doc]
)

var (
	left, right, out = topology.JSONTopic[doc]("left"), topology.JSONTopic[doc]("right"), topology.JSONTopic[doc]("out")
	few              = store.FiniteKeys(1000)
	hopping          = window.Hopping(3*time.Minute, time.Minute)
)

// driver keeps what topologytest logs.
type driver struct {
	*testing.T
	run     *topologytest.Driver
	notices []string
}

func (d *driver) Logf(format string, args ...any) {
	d.notices = append(d.notices, fmt.Sprintf(format, args...))
}

// drive sends one key's values to left if they are letters, and to right if they are digits. At a
// dot, it commits.
func drive(t *testing.T, input string, declare func(builder), opts ...topologytest.Option) *driver {
	t.Helper()
	b := topology.NewUnordered()
	declare(b)
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	d := &driver{T: t}
	d.run = topologytest.New(d, top, append(opts, topologytest.ManualCommit())...)
	for i, c := range input + "." {
		switch at := d.run.At(time.Duration(i) * time.Millisecond); {
		case c == '.':
			d.run.Commit()
		case c >= 'a':
			d.run.Input(left).SendAt(at, "k", doc{"v": string(c)})
		default:
			d.run.Input(right).SendAt(at, "k", doc{"v": string(c)})
		}
	}
	return d
}

// wantsNotice expects one notice with a text, or none if that is empty.
func (d *driver) wantsNotice(text string) {
	d.Helper()
	if len(d.notices) != min(len(text), 1) || !strings.Contains(strings.Join(d.notices, ""), text) {
		d.Errorf("got the notices %q, want %q", d.notices, text)
	}
}

func mark(v doc) doc { v["v"] += "!"; return v }

// functions change their arguments, or copies of them.
type functions struct{ own func(doc) doc }

func (f functions) mark(v doc) doc { return mark(f.own(v)) }

func (f functions) join(l, r doc) doc {
	l, r = f.own(l), f.own(r)
	l["v"] += r["v"]
	mark(r)
	return l
}

func (f functions) outer(l, r *doc) doc {
	switch {
	case l == nil:
		return f.mark(*r)
	case r == nil:
		return f.mark(*l)
	}
	return f.join(*l, *r)
}

func (f functions) add(_ string, v, sum doc) doc { v = f.own(v); v["v"] += "+" + sum["v"]; return v }

func tables(b builder) (l, r table) { return b.Table("l", left, few), b.Table("r", right, few) }

func TestChangeOfAnArgumentReachesNoOtherCall(t *testing.T) {
	var f functions
	var results []string
	note := func(v doc) doc { results = append(results, v["v"]); return f.mark(v) }
	changes := func(rows table) {
		rows.Changes(func(_ string, c topology.Change[doc]) doc { return note(doc{"v": fmt.Sprint(c.Old, c.New)}) })
	}
	hour, always := window.Within(time.Hour), func(doc) bool { return true }
	for name, c := range map[string]struct {
		input   string
		declare func(builder)
	}{
		"streams": {"12ab3", func(b builder) { b.Stream(left).Join("j", b.Stream(right), hour, f.join).MapValues(note) }},
		"stream with itself": {"abc", func(b builder) {
			s := b.Stream(left)
			s.OuterJoin("j", s, hour, f.outer).MapValues(note)
		}},
		"tables":            {"a12b", func(b builder) { l, r := tables(b); changes(l.Join(r, f.join)) }},
		"outer tables":      {"a12b", func(b builder) { l, r := tables(b); changes(l.OuterJoin(r, f.outer)) }},
		"table with itself": {"ab", func(b builder) { l, _ := tables(b); l.Join(l, f.join).MapValues(note) }},
		"held row":          {"a.b12", func(b builder) { l, r := tables(b); l.OnCommit().Join(r, f.join).MapValues(note) }},
		"throttled row": {"ab12", func(b builder) {
			l, r := tables(b)
			l.Throttle("t", time.Millisecond).Join(r, f.join).MapValues(note)
		}},
		"foreign key": {"a.1.2.b.", func(b builder) {
			l, r := tables(b)
			changes(l.JoinForeign("j", r, func(k string, _ doc) (string, bool) { return k, true }, f.join))
		}},
		"waiting records": {"ab1cd", func(b builder) {
			b.Stream(left).JoinTableWithin("j", b.Table("r", right, few), time.Hour, f.join).MapValues(note)
		}},
		"stored records of a pattern": {"abcd", func(b builder) {
			p := topology.First("a", always).Then("b", always).Then("c", always).Within(time.Hour).Overlap()
			b.Stream(left).Sequence("s", p, func(_ string, m topology.Match[doc]) doc {
				return f.join(m.At("a"), m.At("b"))
			}).MapValues(note)
		}},
		"results of sliding windows": {"abc..d", func(b builder) {
			b.Stream(left).GroupByKey().Windowed(window.Sliding(2*time.Millisecond)).
				Aggregate("w", serde.JSON[doc](), functions{maps.Clone[doc]}.add).MapValues(note)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			resultsWith := func(own func(doc) doc) []string {
				f, results = functions{own}, nil
				drive(t, c.input, c.declare).wantsNotice("")
				return results
			}
			want, got := resultsWith(maps.Clone), resultsWith(func(v doc) doc { return v })
			if len(want) < 2 || !slices.Equal(got, want) {
				t.Errorf("got %q, but pure functions give %q", got, want)
			}
		})
	}
}

func TestChangeOfAValueThatIsUsedAgainIsReported(t *testing.T) {
	var f functions
	windowed := func(b builder, w window.Spec) topology.Windowed[string, doc] {
		return b.Stream(left).GroupByKey().Windowed(w)
	}
	sums := func(b builder, w window.Spec) topology.WindowTable[string, doc] {
		return windowed(b, w).Aggregate("w", serde.JSON[doc](), f.add)
	}
	always := func(doc) bool { return true }
	for name, c := range map[string]struct {
		input   string
		declare func(builder)
	}{
		"hopping":      {"abc", func(b builder) { sums(b, hopping).MapValues(f.mark) }},
		"held windows": {"abc", func(b builder) { sums(b, hopping).OnCommit().MapValues(f.mark) }},
		"sliding":      {"abc..d", func(b builder) { sums(b, window.Sliding(2*time.Millisecond)).MapValues(f.mark) }},
		"reduce":       {"abc", func(b builder) { windowed(b, hopping).Reduce("w", f.join).MapValues(f.mark) }},
		"ranking":      {"ab", func(b builder) { topology.WindowLast(windowed(b, hopping), "w", 1).Slots().MapValues(f.mark) }},
		"pattern": {"abc", func(b builder) {
			p := topology.First("a", always).Then("b", always).Within(time.Hour).Overlap()
			b.Stream(left).MapValues(f.mark).Sequence("s", p, func(_ string, m topology.Match[doc]) doc {
				return f.join(m.At("a"), m.At("b"))
			}).MapValues(f.mark)
		}},
		"held first values": {"a", func(b builder) { windowed(b, hopping).Reduce("w", f.join).OnCommit().MapValues(f.mark) }},
		"computed row":      {"a.b1", func(b builder) { l, r := tables(b); l.MapValues(maps.Clone[doc]).OnCommit().Join(r, f.join) }},
		"two branches": {"a", func(b builder) {
			l, _ := tables(b)
			made := l.MapValues(maps.Clone[doc])
			made.MapValues(func(v doc) doc { return v }).Join(made, f.join)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			f = functions{maps.Clone[doc]}
			drive(t, c.input, c.declare).wantsNotice("")
			f = functions{func(v doc) doc { return v }}
			if got := drive(t, c.input, c.declare).notices; !strings.Contains(strings.Join(got, ""), "changed-value") {
				t.Errorf("got the notices %q", got)
			}
		})
	}
}

func TestProtobufMessageIsCopiedAndEncodingIsNoChange(t *testing.T) {
	original := &structpb.Struct{Fields: map[string]*structpb.Value{"parcel": structpb.NewStringValue("p1")}}
	w, copied := deep.NewWalker(reflect.TypeOf(original)), original
	before := w.Fingerprint(&original)
	if _, err := proto.Marshal(original); err != nil {
		t.Fatal(err)
	}
	w.Copy(&copied)
	if !proto.Equal(copied, original) {
		t.Fatalf("the copy is %v", copied)
	}
	copied.Fields["parcel"].Kind.(*structpb.Value_StringValue).StringValue = "p2"
	if proto.Equal(copied, original) || w.Fingerprint(&original) != before {
		t.Errorf("the original has changed: %v", original)
	}
}

func TestChangeOfASharedValueIsReported(t *testing.T) {
	pure := functions{maps.Clone[doc]}.mark
	twice := func(v doc) iter.Seq[doc] { return slices.Values([]doc{v, v}) }
	for name, c := range map[string]struct {
		want    string
		declare func(stream)
	}{
		"first branch": {"branch at operator mask (", func(s stream) {
			s.MapValues(mark, topology.Named("mask"))
			s.MapValues(pure)
		}},
		"last branch": {"", func(s stream) { s.MapValues(pure); s.MapValues(mark) }},
		"table":       {"branch at", func(s stream) { rows := s.ToTable("t", few); rows.MapValues(mark); rows.MapValues(pure) }},
		"held":        {"branch at", func(s stream) { s.ToTable("t", few).OnCommit().To(out); s.MapValues(mark) }},
		"Peek":        {"argument of", func(s stream) { s.Peek(func(_ string, v doc) { clear(v) }).To(out) }},
		"after Peek":  {"", func(s stream) { s.Peek(func(string, doc) {}).Split().Rest().MapValues(mark) }},
		"Split":       {"argument of", func(s stream) { s.Split().Branch("b", func(_ string, v doc) bool { return mark(v) != nil }) }},
		"sent twice":  {"results of", func(s stream) { s.FlatMapValues(twice).MapValues(mark) }},
		"read twice":  {"", func(s stream) { s.FlatMapValues(twice).MapValues(pure) }},
	} {
		t.Run(name, func(t *testing.T) {
			drive(t, "ab", func(b builder) { c.declare(b.Stream(left).MapValues(maps.Clone[doc])) }).wantsNotice(c.want)
		})
	}
}
