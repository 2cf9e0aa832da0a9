//go:build scenarios

package apptest

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/jsonschema"
	"github.com/kolkstreams/kolk/serde/registry/registrytest"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// inJSON keeps a text in the first field of a T. So all builds have the same Go types in their
// topologies, which compile once.
type inJSON[T any] struct{ inner serde.Serde[T] }

func textIn[T any](s serde.Serde[T]) serde.Serde[string] { return inJSON[T]{s} }

func (s inJSON[T]) String() string    { return serde.Name(s.inner) }
func (s inJSON[T]) WrappedSerde() any { return s.inner }

func (s inJSON[T]) Bind(ctx context.Context, at serde.Target) (serde.Serde[string], error) {
	inner, err := serde.Bind(ctx, s.inner, at)
	return inJSON[T]{inner}, err
}

func (s inJSON[T]) Encode(dst []byte, text string) ([]byte, error) {
	var v T
	firstText(reflect.ValueOf(&v)).SetString(text)
	return s.inner.Encode(dst, v)
}

func (s inJSON[T]) Decode(src []byte) (string, error) {
	v, err := s.inner.Decode(src)
	return firstText(reflect.ValueOf(&v)).String(), err
}

func firstText(v reflect.Value) reflect.Value {
	switch v.Kind() {
	case reflect.Pointer:
		if v.IsNil() {
			v.Set(reflect.New(v.Type().Elem()))
		}
		return firstText(v.Elem())
	case reflect.Slice:
		v.Grow(1)
		v.SetLen(1)
		return firstText(v.Index(0))
	case reflect.Struct:
		return firstText(v.Field(0))
	}
	return v
}

type (
	withText struct{ Text string }
	withBody struct{ Body string }
	withNote struct{ Text, Note string }
)

func textToBody(old withText) withBody { return withBody{old.Text} }

var (
	bodyFromText  = serde.Converted(serde.JSON[withBody](), serde.JSON[withText](), textToBody)
	jsonText      = textIn(serde.JSON[withText]())
	jsonBody      = textIn(serde.JSON[withBody]())
	jsonNote      = textIn(serde.JSON[withNote]())
	jsonConverted = textIn(bodyFromText)
)

const shapesTopic = "app-json-shapes-topic"

func concatTexts(a, b string) string { return a + b }

// appending appends the values of each key, in a store with the given serde.
func appending(value serde.Serde[string], opts ...topology.StateOption) *topology.Builder {
	b := topology.NewUnordered()
	b.Stream(words).WithValue(value).GroupByKey().Reduce("all", store.FiniteKeys(100), concatTexts, opts...).To(texts)
	return b
}

func jsonBuild(t *testing.T, b *topology.Builder) *topology.Topology {
	t.Helper()
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	return top
}

func wantTypeRefused(t *testing.T, err error, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !errors.Is(err, kolk.ErrIncompatible) || !strings.Contains(err.Error(), part) {
			t.Fatalf("got %v, want ErrIncompatible with %s", err, part)
		}
	}
}

func (w *World) wantAppended(want string) {
	w.T.Helper()
	last := make(map[string]string)
	for _, r := range w.Read("texts") {
		last[string(r.Key)] = string(r.Value)
	}
	if got := fmt.Sprint(last); got != "map["+want+"]" {
		w.T.Errorf("got %s, want %s", got, want)
	}
}

func (r *Instance) wantTypeNotice(part string) {
	r.w.T.Helper()
	if got := fmt.Sprint(r.App.Health().Notices); !strings.Contains(got, part) {
		r.w.T.Errorf("the notices are %s, want %s", got, part)
	}
}

// everyJSONStore has each kind of store. It reads the topics "left" and "right".
func everyJSONStore(key, value serde.Serde[string]) *topology.Builder {
	b, keys := topology.NewUnordered(), store.FiniteKeys(100)
	b.Default(key)
	rightTopic := topology.NewTopic("right", key, value)
	left := b.Stream(topology.NewTopic("left", key, value))
	byKey := func(_ window.Key[string], v string) string { return v }
	all := func(string) bool { return true }
	table := left.GroupByKey().Reduce("table", keys, concatTexts)
	table.Throttle("throttle", time.Minute).To(texts)
	table.JoinForeign("foreign", left.ToTable("other", keys), func(k, _ string) (string, bool) { return k, true },
		concatTexts).To(texts)
	left.GroupByKey().Windowed(window.Tumbling(time.Hour).Grace(0)).Reduce("window", concatTexts).
		Throttle("window-throttle", time.Minute).Stream().ByKey(byKey).To(texts)
	left.GroupByKey().Sessions(window.Sessions(time.Hour).Grace(0)).Reduce("session", concatTexts).
		Throttle("session-throttle", time.Minute).Stream().ByKey(byKey).To(texts)
	left.InOrder("order", time.Minute).To(texts)
	left.Deduplicate("seen", time.Hour, func(k, _ string) string { return k }).To(texts)
	left.Sequence("sequence", topology.First("a", all).Then("b", all).Within(time.Hour),
		func(_ string, m topology.Match[string]) string { return m.At("a") + m.At("b") }).To(texts)
	left.JoinAsOf(b.VersionedTable("versioned", rightTopic, keys, 24*time.Hour), concatTexts).To(texts)
	left.LeftJoin("join", b.Stream(rightTopic), window.Within(time.Hour).Grace(0), func(l string, r *string) string {
		if r == nil {
			return l
		}
		return l + *r
	}).To(texts)
	return b
}

func TestEveryKindOfStoreKeepsItsJSONState(t *testing.T) {
	t.Parallel()
	run := func(value serde.Serde[string], between func(*topologytest.Driver)) string {
		d := topologytest.New(t, jsonBuild(t, everyJSONStore(jsonText, jsonText)))
		d.Input(topology.NewTopic("right", jsonText, jsonText)).SendAt(d.At(0), "k", "r")
		in := d.Input(topology.NewTopic("left", jsonText, jsonText))
		in.SendAt(d.At(time.Second), "k", "a")
		in.SendAt(d.At(time.Second), "alone", "b")
		between(d)
		if err := d.Upgrade(jsonBuild(t, everyJSONStore(jsonText, value))); err != nil {
			t.Fatal(err)
		}
		in = d.Input(topology.NewTopic("left", jsonText, value))
		in.SendAt(d.At(2*time.Second), "k", "c")
		d.Restart()
		d.Input(topology.NewTopic("right", jsonText, value)).SendAt(d.At(3*time.Second), "k", "s")
		in.SendAt(d.At(5*time.Hour), "k", "d")
		return fmt.Sprint(d.Output(texts).Take())
	}
	want := run(jsonText, func(*topologytest.Driver) {})
	got := run(jsonConverted, func(d *topologytest.Driver) {
		values := d.Upgrade(jsonBuild(t, everyJSONStore(jsonText, jsonBody)))
		keys := d.Upgrade(jsonBuild(t, everyJSONStore(jsonNote, jsonText)))
		for _, topic := range jsonBuild(t, everyJSONStore(jsonText, jsonText)).Topics("app").Internal {
			name, isStore := strings.CutSuffix(strings.TrimPrefix(topic, "app-"), "-changelog")
			if isStore {
				wantTypeRefused(t, keys, fmt.Sprintf("store %q", name), "JSON type of the keys", `field "Note" is new`)
			}
			if isStore && name != "seen" && name != "foreign-subscription-store" {
				wantTypeRefused(t, values, fmt.Sprintf("store %q", name), "JSON type of the values", `field "Text" is gone`)
			}
		}
	})
	if got != want || !strings.Contains(got, "acd") {
		t.Errorf("with a conversion: %s\nwithout a change: %s", got, want)
	}
}

func TestJSONInsideOtherSerdesIsCheckedAndConverted(t *testing.T) {
	t.Parallel()
	reg, fake := registrytest.New()
	defer fake.Close()
	for _, c := range []struct{ first, renamed, converted serde.Serde[string] }{
		{textIn(serde.List(serde.Optional(serde.JSON[withText]()))), textIn(serde.List(serde.Optional(serde.JSON[withBody]()))),
			textIn(serde.List(serde.Optional(bodyFromText)))},
		{textIn(jsonschema.For[withText](reg)), textIn(jsonschema.For[withBody](reg)),
			textIn(serde.Converted(jsonschema.For[withBody](reg), serde.JSON[withText](), textToBody))},
	} {
		first, converted := jsonBuild(t, appending(c.first)), jsonBuild(t, appending(c.converted))
		d := topologytest.New(t, first)
		d.Input(words).Send("k", "a")
		wantTypeRefused(t, d.Upgrade(jsonBuild(t, appending(c.renamed))), `field "Text" is gone`)
		// A build that writes nothing leaves nothing behind.
		if err := errors.Join(d.Upgrade(converted), d.Upgrade(first), d.Upgrade(converted)); err != nil {
			t.Fatal(err)
		}
		d.Input(words).Send("k", "b")
		wantTypeRefused(t, d.Upgrade(first), "serde.Converted that this build lacks")
		d.Input(words).Send("k", "c")
		if got := d.Output(texts).Map()["k"]; got != "abc" || first.Fingerprint() != converted.Fingerprint() {
			t.Errorf("got %q, want abc and the same fingerprint", got)
		}
	}
}

func TestTagKeepsTheStateOfARenamedField(t *testing.T) {
	t.Parallel()
	type tagged struct {
		Body string `json:"Text"`
	}
	d := topologytest.New(t, jsonBuild(t, appending(jsonText)))
	d.Input(words).Send("k", "a")
	wantTypeRefused(t, d.Upgrade(jsonBuild(t, appending(jsonBody))), "#json-types")
	if err := d.Upgrade(jsonBuild(t, appending(textIn(serde.JSON[tagged]())))); err != nil {
		t.Fatal(err)
	}
	d.Input(words).Send("k", "b")
	if got := d.Output(texts).Map()["k"]; got != "ab" {
		t.Errorf("got %q, want ab", got)
	}
}

func TestConversionMustTellItsTypesApart(t *testing.T) {
	t.Parallel()
	old := serde.JSON[withText]()
	_, err := appending(textIn(serde.Converted(old, old, func(v withText) withText { return v }))).Build()
	if strings.Count(fmt.Sprint(err), "V2 bool") != 1 {
		t.Fatalf("got %v", err)
	}
	type marked struct {
		Text string
		V2   bool
	}
	d := topologytest.New(t, jsonBuild(t, appending(jsonText)))
	d.Input(words).Send("k", "a")
	err = d.Upgrade(jsonBuild(t, appending(textIn(serde.Converted(serde.JSON[marked](), old,
		func(v withText) marked { return marked{Text: v.Text + "!"} })))))
	d.Input(words).Send("k", "b")
	d.Input(words).Send("k", "c")
	if got := d.Output(texts).Map()["k"]; got != "a!bc" || err != nil {
		t.Errorf("got %q, %v; want one conversion", got, err)
	}
}

func TestBufferWithAnotherJSONTypeStartsEmptyUnderAnotherName(t *testing.T) {
	t.Parallel()
	ordered := func(name string, value serde.Serde[string]) *topology.Topology {
		b := topology.NewUnordered()
		b.Stream(words).WithValue(value).InOrder(name, time.Minute).To(texts)
		return jsonBuild(t, b)
	}
	d := topologytest.New(t, ordered("old", jsonText))
	d.Input(words).SendAt(d.At(0), "lost", "a")
	wantTypeRefused(t, d.Upgrade(ordered("old", jsonBody)), "#json-types")
	err := d.Upgrade(ordered("new", jsonBody), topologytest.AllowMovedOffsets())
	d.Input(words).SendAt(d.At(time.Second), "k", "b")
	d.Input(words).SendAt(d.At(time.Hour), "waits", "c")
	if got := fmt.Sprint(d.Output(texts).Map()); got != "map[k:b]" || err != nil {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestRenamedJSONMemberIsRefusedUntilItIsConverted(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 2, "texts": 1}, func(w *World) {
		c := w.Config("app")
		w.version(appending(jsonText), c, "k=a", "idle=x")
		wantTypeRefused(t, w.Start(appending(jsonBody), w.Config("app")).Failed(), `store "all"`, `field "Text" is gone`)
		w.version(appending(jsonConverted), c) // it writes nothing, so the old build goes on
		w.version(appending(jsonText), c, "k=b")
		w.version(appending(jsonText), c)
		w.version(appending(jsonConverted), c, "k=c")
		wantTypeRefused(t, w.Start(appending(jsonText), c).Failed(), `field "Body" is gone`, "that this build lacks")
		wantTypeRefused(t, w.Start(appending(jsonBody), c).Failed(), `field "Text" is gone`)
		w.version(appending(jsonConverted), w.Config("app"), "k=d", "idle=y")
		w.wantAppended("idle:xy k:abcd")
		w.version(appending(jsonBody, store.Version(1)), c, "k=e")
		w.wantAppended("idle:xy k:e")
	})
}

func TestRemovedJSONMemberIsDeclaredOrAdopted(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "texts": 1}, func(w *World) {
		c := w.Config("app")
		w.version(appending(jsonText), c, "k=a")
		w.version(appending(jsonNote), c, "k=b")
		wantTypeRefused(t, w.Start(appending(jsonText), c).Failed(), `field "Note" is gone`, "AllowDroppedFields")
		w.version(appending(textIn(serde.Removed(serde.JSON[withText](), "Note"))), c, "k=c")

		// Without the topic, the state is like that of a release that records no types.
		_, err := w.Admin.DeleteTopic(w.T.Context(), shapesTopic)
		w.OK(err)
		r := w.Start(appending(jsonText), c).Ready()
		r.wantTypeNotice(`fields that the type drops: ["Note"]`)
		w.OK(r.Stop())
		wantTypeRefused(t, w.Start(appending(jsonBody), c).Failed(), `field "Text" is gone`)

		_, err = w.Admin.DeleteTopic(w.T.Context(), shapesTopic)
		w.OK(err)
		r = w.Start(appending(jsonBody), c).Ready()
		r.wantTypeNotice("deploy serde.Converted")
		w.OK(r.Stop())
		w.version(appending(jsonConverted), c, "k=d")
		w.wantAppended("k:abcd")
	})
}

func TestJSONTypesFromBeforeAResetDoNotCount(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "texts": 1}, func(w *World) {
		w.version(appending(jsonText), w.Config("app"), "k=a")
		_, err := w.Admin.DeleteGroup(w.T.Context(), "app")
		w.OK(err)
		_, err = w.Admin.DeleteTopic(w.T.Context(), "app-all-changelog")
		w.OK(err)
		w.version(appending(jsonBody), w.Config("app"), "k=b")
		w.version(appending(jsonBody), w.Config("app"), "k=c")
		w.wantAppended("k:abc")
	})
}

func TestTableReadsItsSourceAgainWithAnotherJSONType(t *testing.T) {
	t.Parallel()
	const row = `{"Text":"-text","Body":"-body"}`
	joining := func(value serde.Serde[string]) *topology.Builder {
		b := topology.NewUnordered()
		rows := b.Table("rows", topology.NewTopic("rows", serde.String(), value), store.FiniteKeys(10), topology.SourceIsChangelog())
		b.Stream(words).JoinTable(rows, concatTexts).To(texts)
		return b
	}
	Run(t, map[string]int32{"words": 1, "texts": 1}, func(w *World) {
		w.Create("rows", 1, "cleanup.policy", "compact")
		w.Send("rows", "k="+row)
		c := w.Config("app")
		w.version(joining(jsonText), c, "other=a", "k=a")
		w.wantAppended("k:a-text")
		w.version(joining(jsonBody), c, "k=b")
		w.wantAppended("k:b-body")
	})
	d := topologytest.New(t, jsonBuild(t, joining(jsonText)))
	d.Input(topology.NewTopic("rows", serde.String(), serde.String())).Send("k", row)
	for range 20 { // enough commits for a checkpoint
		d.Input(words).Send("k", "a")
	}
	err := d.Upgrade(jsonBuild(t, joining(jsonBody)))
	d.Input(words).Send("k", "b")
	if got := d.Output(texts).Map()["k"]; got != "b-body" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestTaskReturnsToAnInstanceWithTheOldJSONType(t *testing.T) {
	t.Parallel()
	for _, change := range []string{"added member", "conversion", "deleted topic"} {
		Run(t, map[string]int32{"words": 2, "texts": 1}, func(w *World) {
			next := jsonNote
			if change == "conversion" {
				next = jsonConverted
			}
			send := func(v string) {
				w.Send("words", "a="+v, "b="+v, "c="+v, "d="+v)
				w.Settled("app", "words")
			}
			old := w.Start(appending(jsonText), w.Config("app")).Ready()
			send("1")
			canary := w.Start(appending(next), w.Config("app")).Ready()
			if !w.Until(time.Minute, func() bool { return len(canary.App.Health().Tasks) == 1 }) {
				t.Fatal("the new instance gets no task")
			}
			send("2")
			notice := `what a newer build has stored: field "Note" is gone`
			if change == "deleted topic" {
				_, err := w.Admin.DeleteTopic(w.T.Context(), shapesTopic)
				w.OK(err)
				notice = "are not recorded"
			}
			w.OK(canary.Stop())
			if change == "conversion" {
				wantTypeRefused(t, old.Failed(), "that this build lacks")
				w.Start(appending(next), w.Config("app")).Ready()
				send("3")
			} else {
				send("3")
				old.wantTypeNotice(notice)
			}
			w.wantAppended("a:123 b:123 c:123 d:123")
		})
	}
}

func TestApplicationStartsWithoutTheTopicOfJSONTypes(t *testing.T) {
	t.Parallel()
	const topic, read, write = kmsg.ACLResourceTypeTopic, kmsg.ACLOperationRead, kmsg.ACLOperationWrite
	const create, configs = kmsg.ACLOperationCreate, kmsg.ACLOperationDescribeConfigs
	others := slices.Concat(allow(topic, "words", read, write, configs), allow(topic, "texts", read, write, configs),
		allow(topic, "app-all-changelog", create, read, write, configs), allow(kmsg.ACLResourceTypeGroup, "app", read),
		allow(topic, "app-dropped-topic", create, read, write, configs),
		allow(kmsg.ACLResourceTypeTransactionalId, "app-*", write))
	for name, c := range map[string]struct {
		acls       []kfake.ACL
		partitions int32 // if the topic is created beforehand
		isRecorded bool
	}{
		"documented ACLs":    {acls: listedPermissions, isRecorded: true},
		"created as advised": {allow(topic, shapesTopic, create, read, write, configs), 1, true},
		"three partitions":   {acls: listedPermissions, partitions: 3},
		"no ACL":             {},
		"no CREATE":          {acls: allow(topic, "app-*", read, write, configs)},
		"no READ":            {acls: allow(topic, shapesTopic, create, write, configs)},
		"no WRITE":           {acls: allow(topic, shapesTopic, create, read, configs)},
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, map[string]int32{"words": 1, "texts": 1}, func(w *World) {
				if c.partitions > 0 {
					w.Create(shapesTopic, c.partitions, "cleanup.policy", "compact")
				}
				w.version(appending(jsonText, store.InMemory()), w.Config("app"), "k=a", "k=b")
				w.wantAppended("k:ab")
				r := w.Start(appending(jsonBody, store.InMemory()), w.Config("app"))
				if c.isRecorded {
					wantTypeRefused(t, r.Failed(), `field "Text" is gone`)
					return
				}
				r.Ready().wantTypeNotice("are not recorded")
				r.wantTypeNotice(`fields that the type drops: ["Text"]`)
			}, kfake.EnableACLs(), kfake.User("PLAIN", "ANONYMOUS", "none", slices.Concat(others, c.acls)...))
		})
	}
	if got := jsonBuild(t, appending(jsonText)).Topics("app").Internal; !slices.Contains(got, shapesTopic) {
		t.Errorf("the internal topics are %v", got)
	}
}

func TestApplicationRunsWhileTheTopicOfJSONTypesIsAway(t *testing.T) {
	t.Parallel()
	for _, key := range []kmsg.Key{kmsg.ListOffsets, kmsg.Fetch, kmsg.Produce} {
		t.Run(key.Name(), func(t *testing.T) {
			Run(t, map[string]int32{"words": 1, "texts": 1}, func(w *World) {
				start := func(value serde.Serde[string]) *Instance {
					return w.Start(appending(value, store.InMemory()), w.Config("app"))
				}
				w.version(appending(jsonText, store.InMemory()), w.Config("app"), "k=a")
				away := w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{key}, Topic: shapesTopic, Err: kerr.NotLeaderForPartition, Count: -1})
				r := start(jsonNote).Ready()
				r.wantTypeNotice("restart when the topic has a leader")
				w.Send("words", "k=b")
				w.Settled("app", "words")
				w.wantAppended("k:ab")
				w.OK(r.Stop())

				time.AfterFunc(15*time.Second, away.Remove) // an election does not end the check
				wantTypeRefused(t, start(jsonBody).Failed(), `field "Text" is gone`)
				start(jsonNote).Ready().wantNoNoticeOf("topic " + shapesTopic)
			})
		})
	}
}

func TestOutageOfAllBrokersDoesNotEndTheCheckOfJSONTypes(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "texts": 1}, func(w *World) {
		away := w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Topic: shapesTopic, Err: kerr.NotLeaderForPartition, Count: -1})
		r := w.Start(appending(jsonText, store.InMemory()), w.Config("app"))
		w.Wait(5 * time.Second)
		back := time.Now().Add(90 * time.Second)
		w.Fake.Control(func(kmsg.Request) (kmsg.Response, error, bool) {
			w.Fake.KeepControl()
			return nil, errors.New("the broker is down"), time.Now().Before(back)
		})
		away.Remove()
		w.Wait(time.Until(back))
		r.Ready().wantNoNoticeOf("topic " + shapesTopic)
	})
}
