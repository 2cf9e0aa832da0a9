//go:build scenarios

package apptest

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/testing/logtest"
	"github.com/kolkstreams/kolk/internal/testing/tier"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/avro"
	"github.com/kolkstreams/kolk/serde/jsonschema"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/serde/registry/registrytest"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

// Topics have the keys "10" to "49", each with itself as the value.
const firstKey, keyCount = 10, 40

type keyedTopic = topology.Topic[string, string]

// keyWriter is another program that writes a topic.
type keyWriter struct {
	form   string // of a key
	hash   graph.KeyHash
	as     topology.Partitioner
	schema sr.Schema // its id is in the form
}

var (
	keyBound  = store.FiniteKeys(100)
	keyTopics = map[string]int32{"left": 3, "right": 3, "texts": 1}

	plainKeys  = keyWriter{form: "%d"}
	jsonKeys   = keyWriter{form: `"%d"`}
	spacedKeys = keyWriter{form: ` "%d"`}
	kcatKeys   = keyWriter{form: "%d", hash: graph.Librdkafka}
	avroKeys   = keyWriter{form: "\x00\x00\x00\x00\x01\x04%d", schema: sr.Schema{Schema: `{"type":"string","connect.name":"a"}`}}
)

func (k keyWriter) send(w *World, topic string, n int, value func(key int) []byte) {
	found, err := w.Admin.ListTopics(w.T.Context(), topic)
	w.OK(err)
	partitions := int32(len(found[topic].Partitions))
	w.SendN(n, func(i int) *kgo.Record {
		key := fmt.Appendf(nil, k.form, firstKey+i)
		return &kgo.Record{Topic: topic, Key: key, Value: value(firstKey + i), Partition: k.hash.Partition(key, partitions)}
	})
	w.Wait(time.Second)
}

func keyAsValue(key int) []byte { return fmt.Append(nil, key) }
func keyDeleted(int) []byte     { return nil }

func (k keyWriter) topic(name string, reg *registry.Registry) keyedTopic {
	key := serde.String()
	switch {
	case k.schema.Type == sr.TypeJSON:
		key = jsonschema.For[string](reg)
	case k.schema.Schema != "":
		key = avro.For[string](reg)
	case strings.Contains(k.form, `"`):
		key = serde.JSON[string]()
	}
	return topology.NewTopic(name, key, serde.String()).PartitionedAs(k.as)
}

// joinByKey returns a join that writes "texts", and the store of its right table.
func joinByKey(kind string, left, right keyedTopic) (b *topology.Builder, rows store.KeyValueHandle[string, string]) {
	b = topology.NewUnordered()
	both, value := func(l, r string) string { return l + r }, func(_, v string) string { return v }
	foreign := func(_, v string) (string, bool) { return v, true }
	table := func(t keyedTopic) topology.Table[string, string] {
		table := b.Table(t.Name(), t, keyBound, store.InMemory())
		rows = table.Store()
		return table
	}
	switch kind {
	case "tables":
		table(left).Join(table(right), both).To(texts)
	case "foreign":
		table(left).JoinForeign("join", table(right), foreign, both).To(texts)
	case "lookup":
		b.Stream(left).JoinTable(table(right), both).To(texts)
	case "rekeyed":
		b.Stream(left).SelectKey(value).Repartition("again").JoinTable(table(right), both).To(texts)
	case "copied":
		b.Stream(left).Repartition("again").JoinTable(table(right), both).To(texts)
	case "grouped":
		b.Stream(left).GroupBy(value).Reduce("last", keyBound, value, store.InMemory()).Join(table(right), both).To(texts)
	case "versioned":
		b.Stream(left).JoinAsOf(b.VersionedTable("right", right, keyBound, time.Hour, store.InMemory()), both).To(texts)
	case "streams":
		b.Stream(left).Join("join", b.Stream(right), window.Within(time.Hour), both, store.InMemory()).To(texts)
	case "global":
		g := b.GlobalTable("right", right, keyBound)
		b.Stream(left).JoinGlobal(g, foreign, both).To(texts)
		rows = g.Store()
	}
	return b, rows
}

// keysFrom returns the rows from a key on, with n times the key as the value.
func keysFrom(first, n int) map[string]string {
	rows := make(map[string]string)
	for i := first; i < firstKey+keyCount; i++ {
		rows[fmt.Sprint(i)] = strings.Repeat(fmt.Sprint(i), n)
	}
	return rows
}

func (r *Instance) getKeys(h store.KeyValueHandle[string, string]) map[string]string {
	rows := make(map[string]string)
	for key := range keysFrom(firstKey, 1) {
		v, ok, err := r.App.Store(h).Get(r.w.T.Context(), key)
		if r.w.OK(err); ok {
			rows[key] = v
		}
	}
	return rows
}

// runJoin runs an application, and returns its results and its notices about keys.
func (w *World) runJoin(app string, b *topology.Builder) (r *Instance, rows map[string]string, notices []kolk.Notice) {
	before, c := len(w.Read("texts")), w.Config(app)
	r, rows = w.Start(b, c).Ready(), make(map[string]string)
	top, _ := b.Build()
	var inputs []string
	for _, s := range graph.GraphOf(top).Subs {
		for _, in := range s.Inputs {
			inputs = append(inputs, in.Full(app))
		}
	}
	w.Settled(app, inputs...)
	w.Wait(2 * time.Second) // for the reports of the tasks
	for _, rec := range w.Read("texts")[before:] {
		if rows[string(rec.Key)] = string(rec.Value); rec.Value == nil {
			delete(rows, string(rec.Key))
		}
	}
	return r, rows, slices.DeleteFunc(r.App.Health().Notices, func(n kolk.Notice) bool {
		return !strings.HasPrefix(n.Subject, "keys of ") && !strings.Contains(n.Problem, "sampled keys")
	})
}

func TestEqualKeysMeetAtOnceOrAfterTheRemedy(t *testing.T) {
	t.Parallel()
	otherID := keyWriter{form: "\x00\x00\x00\x00\x02\x04%d", schema: sr.Schema{Schema: `{"type":"string","connect.name":"b"}`}}
	titled := keyWriter{form: "\x00\x00\x00\x00\x01\"%d\"", schema: sr.Schema{Type: sr.TypeJSON, Schema: `{"title":"Key","type":"string"}`}}
	untitled := keyWriter{form: "\x00\x00\x00\x00\x02\"%d\"", schema: sr.Schema{Type: sr.TypeJSON, Schema: `{"type":"string"}`}}
	sarama := keyWriter{form: "%d", hash: graph.Sarama, as: topology.Sarama}
	for name, c := range map[string]struct {
		left, right   keyWriter
		meet, noticed string // kinds of joins
	}{
		"spaces":       {jsonKeys, spacedKeys, "global", "foreign tables lookup rekeyed grouped versioned streams"},
		"left spaces":  {spacedKeys, jsonKeys, "rekeyed", "copied lookup"},
		"equal spaces": {spacedKeys, spacedKeys, "copied tables", ""},
		"schema ids":   {otherID, avroKeys, "foreign rekeyed grouped", "tables streams"},
		"framing":      {plainKeys, avroKeys, "copied rekeyed", "lookup grouped"},
		"left framing": {avroKeys, plainKeys, "copied", "tables"},
		"JSON Schema":  {untitled, titled, "rekeyed grouped", ""},
		"librdkafka":   {plainKeys, kcatKeys, "", "tables foreign lookup"},
		"sarama":       {sarama, sarama, "foreign tables rekeyed", ""},
	} {
		for kinds, meets := range map[string]bool{c.meet: true, c.noticed: false} {
			for i, kind := range strings.Fields(kinds) {
				if i > 0 && !tier.IsLong() {
					break
				}
				t.Run(name+"/"+kind, func(t *testing.T) {
					t.Parallel()
					Run(t, keyTopics, func(w *World) { w.keysMeet(kind, c.left, c.right, meets) })
				})
			}
		}
	}
}

func TestInOnePartitionOnlyJoinsOfStreamsNeedEqualBytes(t *testing.T) {
	t.Parallel()
	for kind, meets := range map[string]bool{"streams": false, "tables": true} {
		Run(t, map[string]int32{"left": 1, "right": 1, "texts": 1}, func(w *World) { w.keysMeet(kind, jsonKeys, spacedKeys, meets) })
	}
}

func (w *World) keysMeet(kind string, left, right keyWriter, atOnce bool) {
	reg, fake := registrytest.New()
	topics := make(map[string]keyedTopic)
	for name, k := range map[string]keyWriter{"left": left, "right": right} {
		if topics[name] = k.topic(name, reg); k.schema.Schema != "" {
			fake.SeedSchema(name+"-key", 1, int(k.form[4]), k.schema)
		}
	}
	first := firstKey
	if right.send(w, "right", keyCount, keyAsValue); kind != "streams" {
		right.send(w, "right", 4, keyDeleted)
		first += 4
	}
	left.send(w, "left", keyCount, keyAsValue)
	b, rows := joinByKey(kind, topics["left"], topics["right"])
	r, got, notices := w.runJoin("app", b)
	if !atOnce {
		if len(notices) != 1 || maps.Equal(got, keysFrom(first, 2)) {
			w.T.Fatalf("%d rows, notices %+v", len(got), notices)
		}
		n := notices[0]
		if !strings.Contains(n.Problem, "right") || !regexp.MustCompile("left|app-join-").MatchString(n.Problem) {
			w.T.Errorf("a topic is not named: %s", n.Problem)
		}
		_, remedy, _ := strings.Cut(n.Remedy, "add .Repartitioned() to the Topic")
		for name, t := range topics {
			if strings.Contains(remedy, " of "+name) {
				topics[name] = t.Repartitioned()
			}
		}
		if strings.Contains(remedy, "remove the Repartition that writes app-again-") {
			kind = "lookup"
		}
		w.OK(r.Stop())
		b, rows = joinByKey(kind, topics["left"], topics["right"])
		r, got, notices = w.runJoin("mended", b)
	}
	if !maps.Equal(got, keysFrom(first, 2)) || len(notices) > 0 {
		w.T.Errorf("joined %v, notices %+v", got, notices)
	}
	if kind != "streams" && kind != "versioned" {
		if got := r.getKeys(rows); !maps.Equal(got, keysFrom(first, 1)) {
			w.T.Errorf("queries find %v", got)
		}
	}
}

func TestRepartitionedIsRefusedOnlyIfRowsWouldHaveToMove(t *testing.T) {
	t.Parallel()
	Run(t, keyTopics, func(w *World) {
		left, right := kcatKeys.topic("left", nil), plainKeys.topic("right", nil)
		join := func(left, right keyedTopic) *topology.Builder {
			b, _ := joinByKey("lookup", left, right)
			return b
		}
		plainKeys.send(w, "right", keyCount, keyAsValue)
		kcatKeys.send(w, "left", keyCount, keyAsValue)
		r, _, _ := w.runJoin("app", join(left, right))
		w.OK(r.Stop())
		err := w.Start(join(left, right.Repartitioned()), w.Config("app")).Failed()
		if !errors.Is(err, kolk.ErrIncompatible) || !strings.Contains(err.Error(), "docs/keys.md") {
			t.Errorf("added to a table: %v", err)
		}
		kcatKeys.send(w, "left", keyCount, keyAsValue)
		r, got, _ := w.runJoin("app", join(left.Repartitioned(), right))
		if w.OK(r.Stop()); !maps.Equal(got, keysFrom(firstKey, 2)) {
			t.Errorf("added to a stream: %v", got)
		}

		_, err = w.Admin.DeleteGroup(w.T.Context(), "app")
		w.OK(err)
		_, err = w.Admin.DeleteTopics(w.T.Context(), "app-right-changelog", "app-left-keys-repartition", "app-right-keys-repartition")
		w.OK(err)
		for _, what := range []string{"reset", "restart"} {
			kcatKeys.send(w, "left", keyCount, keyAsValue)
			r, got, _ = w.runJoin("app", join(left.Repartitioned(), right.Repartitioned()))
			if w.OK(r.Stop()); !maps.Equal(got, keysFrom(firstKey, 2)) {
				t.Errorf("after a %s: %v", what, got)
			}
		}
		if err := w.Start(join(left.Repartitioned(), right), w.Config("app")).Failed(); !errors.Is(err, kolk.ErrIncompatible) &&
			!errors.Is(err, kolk.ErrMovedOffsets) {
			t.Errorf("removed from a table: %v", err)
		}
	})
}

func TestPartitionedAsKeepsStateAndPartitionsSinks(t *testing.T) {
	t.Parallel()
	Run(t, keyTopics, func(w *World) {
		kcatKeys.send(w, "right", keyCount, keyAsValue)
		right, b := kcatKeys.topic("right", nil), topology.NewUnordered()
		table := b.Table("right", right, keyBound)
		table.To(plainKeys.topic("left", nil).PartitionedAs(topology.Sarama))
		table.Store()
		r, _, notices := w.runJoin("app", b)
		if w.OK(r.Stop()); len(notices) > 0 {
			t.Errorf("notices %+v", notices)
		}
		if sent := w.Read("left"); len(sent) != keyCount ||
			slices.ContainsFunc(sent, func(r *kgo.Record) bool { return r.Partition != graph.Sarama.Partition(r.Key, 3) }) {
			t.Errorf("the sink has written %d records, or not where sarama would", len(sent))
		}
		b = topology.NewUnordered()
		rows := b.Table("right", right.PartitionedAs(topology.Librdkafka), keyBound).Store()
		if got := w.Start(b, w.Config("app")).Ready().getKeys(rows); !maps.Equal(got, keysFrom(firstKey, 1)) {
			t.Errorf("queries find %v", got)
		}
	})
}

func TestBuildNamesMistakesWithPartitioners(t *testing.T) {
	t.Parallel()
	left, right := plainKeys.topic("left", nil), plainKeys.topic("right", nil).PartitionedAs(topology.Sarama)
	differing, _ := joinByKey("tables", left, right)
	mended, _ := joinByKey("tables", left, right.Repartitioned())
	twice, _ := joinByKey("lookup", left, left.Repartitioned())
	noSerde, _ := joinByKey("foreign", left, keyedTopic{}.Repartitioned())
	restored := topology.NewUnordered()
	restored.Table("left", left.Repartitioned(), keyBound, topology.SourceIsChangelog())
	for b, want := range map[*topology.Builder]string{differing: "add .Repartitioned() to the Topic of right", mended: "<nil>",
		twice: "another Repartitioned", restored: "leave SourceIsChangelog out", noSerde: "name the topic"} {
		if _, err := b.Build(); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

// verbatimJSON stores keys with the producer's bytes, as global tables of release 96d1b14 did.
type verbatimJSON struct{ serde.Serde[string] }

func (verbatimJSON) String() string { return "json" }

func TestGlobalTableHasTheLatestRecordOfAnySpelling(t *testing.T) {
	t.Parallel()
	Run(t, keyTopics, func(w *World) {
		jsonKeys.send(w, "right", keyCount, func(int) []byte { return []byte("old") })
		spacedKeys.send(w, "right", keyCount, keyAsValue)
		jsonKeys.send(w, "right", 4, keyDeleted)
		c, left := w.Config("app"), plainKeys.topic("left", nil)
		b, _ := joinByKey("global", left, topology.NewTopic("right", verbatimJSON{serde.String()}, serde.String()))
		w.OK(w.Start(b, c).Ready().Stop())

		b, rows := joinByKey("global", left, jsonKeys.topic("right", nil))
		r := w.Start(b, c).Ready()
		if got := r.getKeys(rows); !maps.Equal(got, keysFrom(firstKey+4, 1)) {
			t.Errorf("filled: %v", got)
		}
		spacedKeys.send(w, "right", 8, keyDeleted)
		w.OK(r.Stop())
		var log logtest.Buffer
		c.Logger = slog.New(slog.NewTextHandler(&log, nil))
		if got := w.Start(b, c).Ready().getKeys(rows); !maps.Equal(got, keysFrom(firstKey+8, 1)) ||
			strings.Contains(log.String(), "encoded differently") {
			t.Errorf("opened again: %v\n%s", got, log.String())
		}
	})
}

func TestQueriesFindKeysOfAnySpelling(t *testing.T) {
	t.Parallel()
	Run(t, keyTopics, func(w *World) {
		spacedKeys.send(w, "right", keyCount, keyAsValue)
		b := topology.NewUnordered()
		rows := b.Table("right", jsonKeys.topic("right", nil), keyBound, store.InMemory()).Store()
		r, _, notices := w.runJoin("app", b)
		if got := r.getKeys(rows); !maps.Equal(got, keysFrom(firstKey, 1)) || len(notices) > 0 {
			t.Errorf("found %v, notices %+v", got, notices)
		}
		jsonKeys.send(w, "right", keyCount, keyAsValue)
		w.Wait(2 * time.Second)
		if got := fmt.Sprint(r.App.Health().Notices); !strings.Contains(got, "in several ways") {
			t.Errorf("two spellings: %s", got)
		}
	})
}

// Tasks read at random speeds, abort and crash. Each round changes all rows, and then looks them up.
func TestStreamWaitsForTheRowsOfARepartitionedTable(t *testing.T) {
	t.Parallel()
	for seed := range uint64(20) {
		left, right := plainKeys.topic("left", nil), jsonKeys.topic("right", nil).Repartitioned()
		b, _ := joinByKey([]string{"lookup", "rekeyed", "versioned"}[seed%3], left, right)
		top, err := b.Build()
		if err != nil {
			t.Fatal(err)
		}
		d := topologytest.New(t, top, topologytest.RandomSpeeds(seed), topologytest.Topic("left", 3), topologytest.Topic("right", 3))
		out, keys := d.Output(texts), slices.Sorted(maps.Keys(keysFrom(firstKey, 1)))
		for round := 1; round <= 2; round++ {
			for _, key := range keys {
				d.Input(right).Send(key, strings.Repeat(key, round))
				d.Input(left).Send(key, key)
			}
			d.CatchUp()
			if got := out.Map(); !maps.Equal(got, keysFrom(firstKey, round+1)) {
				t.Errorf("seed %d, round %d: %v", seed, round, got)
			}
		}
	}
}

func TestDriverPartitionsInputAsTheTopicSays(t *testing.T) {
	t.Parallel()
	left, right := plainKeys.topic("left", nil), plainKeys.topic("right", nil).PartitionedAs(topology.Librdkafka)
	b, _ := joinByKey("foreign", left, right)
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	d := topologytest.New(t, top, topologytest.Topic("right", 3))
	for key := range keysFrom(firstKey, 1) {
		if key < "30" {
			d.Input(right).Send(key, key)
		} else {
			d.Input(right).SendBytes([]byte(key), []byte(key))
		}
		d.Input(left).Send(key, key)
	}
	if got := d.Output(texts).Map(); !maps.Equal(got, keysFrom(firstKey, 2)) {
		t.Errorf("joined %v", got)
	}
}
