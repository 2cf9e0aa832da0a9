package topology_test

import (
	"errors"
	"fmt"
	"iter"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// boom panics for the value "bad".
func boom(v string) string {
	if v == "bad" {
		panic("boom")
	}
	return v
}

// If any function of the user panics, the record has failed at that node, and the policy of the
// application applies.
func TestPanics(t *testing.T) {
	type stream = topology.Stream[string, string]
	for name, declare := range map[string]func(b *topology.Builder, s stream) stream{
		"filter": func(_ *topology.Builder, s stream) stream {
			return s.Filter(func(_, v string) bool { return boom(v) == v }, topology.Named("n"))
		},
		"filter values": func(_ *topology.Builder, s stream) stream {
			return s.FilterValues(func(v string) bool { return boom(v) == v }, topology.Named("n"))
		},
		"filter record": func(_ *topology.Builder, s stream) stream {
			return s.FilterRecord(func(r processor.Record[string, string]) bool { return boom(r.Value) != "" }, topology.Named("n"))
		},
		"map": func(_ *topology.Builder, s stream) stream {
			return s.Map(func(k, v string) (string, string) { return k, boom(v) }, topology.Named("n"))
		},
		"map values": func(_ *topology.Builder, s stream) stream { return s.MapValues(boom, topology.Named("n")) },
		"map record": func(_ *topology.Builder, s stream) stream {
			return s.MapRecord(func(r processor.Record[string, string]) processor.Record[string, string] {
				return r.WithValue(boom(r.Value))
			}, topology.Named("n"))
		},
		"try": func(_ *topology.Builder, s stream) stream {
			return s.TryMapValues(func(v string) (string, error) { return boom(v), nil }, topology.Named("n"))
		},
		"flat map": func(_ *topology.Builder, s stream) stream {
			return s.FlatMap(func(k, v string) iter.Seq2[string, string] {
				return func(yield func(string, string) bool) { yield(k, boom(v)) }
			}, topology.Named("n"))
		},
		"flat map values": func(_ *topology.Builder, s stream) stream {
			return s.FlatMapValues(func(v string) iter.Seq[string] { return func(yield func(string) bool) { yield(boom(v)) } }, topology.Named("n"))
		},
		"select key": func(_ *topology.Builder, s stream) stream {
			return s.SelectKey(func(k, v string) string { boom(v); return k }, topology.Named("n"))
		},
		"peek": func(_ *topology.Builder, s stream) stream {
			return s.Peek(func(_, v string) { boom(v) }, topology.Named("n"))
		},
		"table": func(_ *topology.Builder, s stream) stream {
			return s.ToTable("t", few).MapValues(boom, topology.Named("n")).Stream()
		},
		"group": func(_ *topology.Builder, s stream) stream {
			return s.GroupByKey().Reduce("r", few, func(_, v string) string { return boom(v) }, topology.Named("n")).Stream()
		},
		"join": func(b *topology.Builder, s stream) stream {
			return s.LeftJoinTable(b.Table("t", more, few), func(v string, _ *string) string { return boom(v) }, topology.Named("n"))
		},
		"join through a mapping": func(b *topology.Builder, _ stream) stream {
			t := b.Table("t", words, few).MapValues(func(v string) string { return v }, topology.Named("other")).MapValues(boom, topology.Named("n"))
			return b.Stream(words).JoinTable(t, concat)
		},
	} {
		t.Run(name, func(t *testing.T) {
			build := func(b *topology.Builder) { declare(b, b.Stream(words)).To(joined) }
			w := run(t, build, func(w *world) { w.env.MaxIdle = -1 })
			w.send("words", "k=good@1")
			err := w.try("words", "k=bad@2")
			failed, ok := errors.AsType[*current.RecordError](err)
			if !ok || failed.Node != "n" || failed.Offset != 1 || !strings.Contains(err.Error(), "boom") {
				t.Errorf("got %v", err)
			}

			w = run(t, build, func(w *world) { w.env.MaxIdle, w.env.OnProcess = -1, graph.Policy{Kind: graph.Skip} })
			w.send("words", "k=good@1", "k=bad@2", "k=good@3")
			if got := w.took("joined"); !strings.HasSuffix(got, "@3") || strings.Contains(got, "bad") {
				t.Errorf("sent %s", got)
			}
			for _, d := range w.drops {
				if d != "n skipped" && d != "n no_row" {
					t.Errorf("dropped %q", d)
				}
			}
			if len(w.drops) == 0 {
				t.Error("nothing was counted")
			}
		})
	}
}

// With Skip, only the branch of the failing node ends. No other node counts an error.
func TestOneBranchFails(t *testing.T) {
	w := run(t, func(b *topology.Builder) {
		s := b.Stream(words).MapValues(func(v string) string { return v }, topology.Named("before"))
		s.MapValues(boom, topology.Named("fails")).To(more)
		s.To(joined)
	}, func(w *world) { w.env.OnProcess = graph.Policy{Kind: graph.Skip} })
	w.send("words", "k=bad@1", "k=good@2")
	w.wants("more", "k=good@2")
	w.wants("joined", "k=bad@1 k=good@2")
	w.dropped("fails skipped")
}

func TestDecodeErrors(t *testing.T) {
	w := run(t, func(b *topology.Builder) { b.Stream(lengths).To(counts) })
	failed, ok := errors.AsType[*current.RecordError](w.try("lengths", "k=short@1"))
	if !ok || failed.Stage != "decode" || failed.Node != "lengths-source" {
		t.Errorf("got %v", failed)
	}

	w = run(t, func(b *topology.Builder) { b.Stream(lengths, topology.OnError(topology.Skip)).To(counts) })
	w.send("lengths", "k=short@1", "k=eightbyt@2")
	w.wants("counts", "k=eightbyt@2")
	w.dropped("lengths-source skipped")

	w = run(t, func(b *topology.Builder) {
		b.Table("t", lengths, few, topology.OnError(topology.DeadLetter("dead"))).To(counts)
	})
	w.send("lengths", "k=short@1")
	if len(w.sent["dead"]) != 1 {
		t.Fatalf("sent %v", w.sent)
	}
	dead := w.sent["dead"][0]
	var headers []string
	for _, h := range dead.headers {
		headers = append(headers, fmt.Sprintf("%s=%s", h.Key, h.Value))
	}
	if text := strings.Join(headers, " "); dead.String() != "k=short@1" ||
		!strings.Contains(text, "kolk.node=lengths-source") || !strings.Contains(text, "errors.topic=lengths") {
		t.Errorf("dead letter %s, headers %s", dead, text)
	}

	wild := serde.Func(func(dst []byte, v string) ([]byte, error) { return append(dst, v...), nil }, func(src []byte) (string, error) { return boom(string(src)), nil })
	w = run(t, func(b *topology.Builder) {
		b.Stream(topology.NewTopic("wild", wild, wild), topology.OnError(topology.Skip)).To(more)
	})
	w.send("wild", "bad=v@1", "k=bad@2", "k=v@3")
	w.wants("more", "k=v@3")
}

// OnDrop applies to the given reasons, or by default to those that mean a loss.
func TestOnDrop(t *testing.T) {
	w := run(t, func(b *topology.Builder) {
		b.Stream(words).GroupByKey().Count("c", few, topology.OnDrop(topology.DeadLetter("lost")), topology.Named("count"))
	})
	w.send("words", "∅=v@1")
	w.wants("lost", "∅=v@1")
	w.dropped("count null_key")

	w = run(t, func(b *topology.Builder) {
		b.Stream(words).JoinTable(b.Table("t", more, few), concat, topology.OnDrop(topology.Stop, processor.NoRow))
	}, func(w *world) { w.env.MaxIdle = -1 })
	w.send("words", "∅=v@1")
	if err := w.try("words", "k=v@2"); err == nil || !strings.Contains(err.Error(), "no_row") {
		t.Errorf("got %v", err)
	}
}

// A record waits for a partner, and the function fails for the partner that arrives. Then the
// record goes on waiting, even if the function succeeded for another partner before.
func TestFailedPairLeavesPartnerWaiting(t *testing.T) {
	pair := func(l, r *string) string {
		if l != nil && r != nil && *r == "bad" && *l != "B" {
			panic("boom")
		}
		return orNull(l) + "+" + orNull(r)
	}
	w := run(t, func(b *topology.Builder) {
		b.Stream(words).OuterJoin("j", b.Stream(more), near{10, 10, 0}.spec(), pair).To(joined)
	}, func(w *world) { w.env.MaxIdle, w.env.OnProcess = -1, graph.Policy{Kind: graph.Skip} })
	if got := w.say("words k=B@0", "words k=A@0", "more k=bad@1", "words other=C@1000"); got != "|||k=B+-@0 k=A+-@0" {
		t.Error(got)
	}
	if got := w.say("words k=A@2000", "more k=a@2001", "words other=D@3000"); got != "other=C+-@1000|k=A+a@2001|" {
		t.Error(got)
	}
}

// Sessions that would be merged stay as they were if the function fails, or if its result cannot be
// stored.
func TestFailedMergeLeavesSessions(t *testing.T) {
	value := serde.Func(func(dst []byte, v *string) ([]byte, error) {
		if *v == "a.b.unwritable" {
			return nil, errors.New("no")
		}
		return append(dst, *v...), nil
	}, func(src []byte) (*string, error) { v := string(src); return &v, nil })
	span := serde.Func(func(dst []byte, k window.Key[string]) ([]byte, error) {
		return fmt.Appendf(dst, "%s%d-%d", k.Key, k.Start().UnixMilli(), k.End().UnixMilli()), nil
	}, func([]byte) (k window.Key[string], err error) { return k, errors.New("it is never read") })
	for _, bad := range []string{"bad", "unwritable"} {
		w := run(t, func(b *topology.Builder) {
			b.Stream(words).GroupByKey().Sessions(window.Sessions(millis(5)).Grace(millis(100))).Aggregate("s", value, func(_, v string, sum *string) *string {
				if boom(v); sum != nil && *sum != "" {
					v = *sum + "." + v
				}
				return &v
			}, func(_ string, a, b *string) *string {
				if a == nil || *a == "" {
					return b
				}
				v := *a + "." + *b
				return &v
			}).To(topology.NewTopic("out", span, value))
		}, func(w *world) { w.env.OnProcess = graph.Policy{Kind: graph.Skip} })
		w.send("words", "k=a@10", "k=b@20", "k="+bad+"@15", "k=c@15")
		w.wants("out", "k10-10=a@10 k20-20=b@20 k10-10=∅@10 k20-20=∅@20 k10-20=a.b.c@20")
	}
}

// A record changes all of its windows or none. If the function fails for the second window, the
// first one stays as it was.
func TestFailedWindowLeavesOthers(t *testing.T) {
	for _, c := range []struct {
		name  string
		spec  window.Spec
		fails func(sum string) bool
		want  string
	}{
		{"hopping", window.Hopping(millis(10), millis(5)), func(sum string) bool { return sum == "" }, "k15=a@21 k20=a@21 k20=ac@26 k25=c@26"},
		{"sliding", window.Sliding(millis(10)), func(sum string) bool { return sum != "" }, "k11=a@21 k22=c@26 k16=ac@26"},
	} {
		t.Run(c.name, func(t *testing.T) {
			start := serde.Func(func(dst []byte, k window.Key[string]) ([]byte, error) {
				return fmt.Appendf(dst, "%s%d", k.Key, k.Start().UnixMilli()), nil
			}, func([]byte) (k window.Key[string], err error) { return k, errors.New("it is never read") })
			w := run(t, func(b *topology.Builder) {
				b.Stream(words).GroupByKey().Windowed(c.spec).Aggregate("sums", serde.String(), func(_, v, sum string) string {
					if v == "bad" && c.fails(sum) {
						panic(v)
					}
					return sum + v
				}).To(topology.NewTopic("out", start, serde.String()))
			}, func(w *world) { w.env.OnProcess = graph.Policy{Kind: graph.Skip} })
			w.send("words", "k=a@21", "k=bad@26", "k=c@26")
			w.wants("out", c.want)
			w.dropped("sums skipped")
		})
	}
}
