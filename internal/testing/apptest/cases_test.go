//go:build scenarios

package apptest

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// A broker that stamps records with the time of their arrival does not get to do so on repartition
// topics: windows behind them go by event time.
func TestRepartitionTopicsKeepEventTimes(t *testing.T) {
	t.Parallel()
	ten := window.Tumbling(10 * time.Second)
	Run(t, map[string]int32{"words": 1, "totals": 1}, func(w *World) {
		log := "LogAppendTime"
		if _, err := w.Admin.AlterBrokerConfigs(w.T.Context(),
			[]kadm.AlterConfig{{Name: "log.message.timestamp.type", Value: &log}}); err != nil {
			t.Fatal(err)
		}
		b := topology.NewUnordered()
		b.Stream(words).GroupBy(func(_, v string) string { return v }).Windowed(ten).Count("windows").
			To(topology.NewTopic("totals", window.KeySerde(serde.String(), ten), serde.Int64()))
		w.Create("stamped", 1)
		w.Start(b, w.Config("app")).Ready()
		w.produce("words", []byte("k"), []byte("v"), 1000)
		w.Settled("app", "words", "app-windows-repartition")
		out := w.Read("totals")
		if len(out) != 1 {
			t.Fatalf("%d results", len(out))
		}
		if k, err := window.KeySerde(serde.String(), ten).Decode(out[0].Key); err != nil ||
			k != window.Of("v", time.UnixMilli(0), time.UnixMilli(10_000)) {
			t.Errorf("counted in %v, %v", k, err)
		}
		configs, err := w.Admin.DescribeTopicConfigs(w.T.Context(), "app-windows-repartition", "app-windows-changelog")
		if err != nil || len(configs) != 2 {
			t.Fatal(configs, err)
		}
		for _, c := range configs {
			if i := slices.IndexFunc(c.Configs, func(c kadm.Config) bool { return c.Key == "message.timestamp.type" }); i < 0 ||
				c.Configs[i].MaybeValue() != "CreateTime" {
				t.Errorf("topic %s is not created with CreateTime", c.Name)
			}
		}
	})
}

// Operators that are added do not rename state: the count goes on.
func TestAddedOperatorsDoNotRenameState(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 2, "totals": 1}, func(w *World) {
		c := w.Config("app")
		r := w.Start(countingValues(), c).Ready()
		w.Send("words", "a=k", "b=k", "c=k")
		w.Settled("app", "words", "app-counts-repartition")
		if err := r.Stop(); err != nil {
			t.Fatal(err)
		}
		b := topology.NewUnordered()
		b.Stream(words).Filter(func(_, v string) bool { return v != "" }).MapValues(strings.ToLower).
			GroupBy(func(_, v string) string { return v }).Count("counts", few).To(totals)
		w.Start(b, c).Ready()
		w.Send("words", "d=K")
		w.Settled("app", "words", "app-counts-repartition")
		w.Same("counts", w.Counts("totals"), map[string]int64{"k": 4})
		found, err := w.Admin.ListTopics(w.T.Context())
		if err != nil {
			t.Fatal(err)
		}
		for name := range found {
			if strings.HasPrefix(name, "app-") && name != "app-counts-changelog" && name != "app-counts-repartition" &&
				name != "app-dropped-topic" {
				t.Errorf("topic %s was made too", name)
			}
		}
	})
}

// Internal topics have as many partitions as what writes them, through all levels, whatever the
// broker's default is; one that somebody else made with another number is refused.
func TestInternalTopicsHaveThePartitionsOfTheirWriters(t *testing.T) {
	t.Parallel()
	chain := func() *topology.Builder {
		b := topology.NewUnordered()
		table := b.Table("users", usersTopic, few)
		b.Stream(words).SelectKey(func(_, v string) string { return v }).Repartition("first").
			SelectKey(func(_, v string) string { return v + v }).Repartition("second").
			SelectKey(func(_, v string) string { return v }).Repartition("third").
			LeftJoinTable(table, func(v string, user *string) string {
				if user == nil {
					return v + " nobody"
				}
				return v + " " + *user
			}).GroupByKey().Count("counts", few).To(totals)
		return b
	}
	Run(t, map[string]int32{"words": 4, "users": 6, "totals": 1}, func(w *World) {
		w.Send("users", "x=X", "y=Y")
		w.Send("words", "a=x", "b=y", "c=x")
		w.Start(chain(), w.Config("app")).Ready()
		w.Settled("app", "words", "users", "app-first-repartition", "app-second-repartition", "app-third-repartition")
		w.Same("counts", w.Counts("totals"), map[string]int64{"x": 2, "y": 1})
		found, err := w.Admin.ListTopics(w.T.Context())
		if err != nil {
			t.Fatal(err)
		}
		// What is joined has the number of what it is joined with.
		for name, want := range map[string]int{"app-first-repartition": 4, "app-second-repartition": 4,
			"app-third-repartition": 6, "app-users-changelog": 6, "app-counts-changelog": 6} {
			if got := len(found[name].Partitions); got != want {
				t.Errorf("%s has %d partitions, want %d", name, got, want)
			}
		}
	})
	Run(t, map[string]int32{"words": 4, "totals": 1, "app-counts-repartition": 1}, func(w *World) {
		err := w.Start(countingValues(), w.Config("app")).Failed()
		if fault, ok := errors.AsType[*kolk.TopicError](err); !ok || fault.Topic != "app-counts-repartition" ||
			!strings.Contains(fault.Problem, "1") || !strings.Contains(fault.Problem, "4") {
			t.Errorf("a topic that the broker made by itself: %v", err)
		}
	})
}

// What comes in while another instance takes over a part of the tasks is neither lost nor counted
// twice.
func TestNothingIsLostWhileTasksMove(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 4, "totals": 1}, func(w *World) {
		w.Start(counting(), w.Config("app")).Ready()
		want := make(map[string]int64)
		for i := range 100 {
			if i == 50 {
				w.Start(counting(), w.Config("app"))
			}
			k := fmt.Sprint("k", i%9)
			want[k]++
			w.Send("words", k+"=")
			w.Wait(20 * time.Millisecond)
		}
		w.Settled("app", "words")
		w.Same("counts", w.Counts("totals"), want)
	})
}

// told collects what hooks are told, as "node reason".
type told struct {
	mu  sync.Mutex
	all []string
}

func (x *told) hook(d kolk.Drop) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.all = append(x.all, d.Node+" "+string(d.Reason))
}

func (x *told) sorted() []string {
	x.mu.Lock()
	defer x.mu.Unlock()
	slices.Sort(x.all)
	return x.all
}

// Rows and records without keys, and rows that are not there, are counted where they are missed, on
// either side of every join; Health and the hooks say so. The two users come before there is a row
// to join them with.
func TestMissesOfJoins(t *testing.T) {
	t.Parallel()
	named := topology.Named
	job := func() *topology.Builder {
		b := topology.NewUnordered()
		users := b.Table("users", usersTopic, few, named("users-table"))
		palette := b.GlobalTable("palette", colors, few, named("palette-table"))
		in := b.Stream(words)
		in.JoinTable(users, func(v, u string) string { return "table " + v + u }, named("table")).To(painted)
		in.JoinGlobal(palette, func(_, v string) (string, bool) {
			return v, v != ""
		}, func(v, c string) string { return "global " + c }, named("global")).To(painted)
		rows := in.ToTable("rows", few, named("rows-table"))
		rows.Join(users, func(v, u string) string { return "tables " + v + u }, named("tables")).To(painted)
		rows.JoinForeign("fk", users, func(_, v string) (string, bool) {
			return v, v != ""
		}, func(v, u string) string { return "foreign " + u }).To(painted)
		return b
	}
	Run(t, map[string]int32{"words": 2, "users": 2, "painted": 1}, func(w *World) {
		w.Create("colors", 1, "cleanup.policy", "compact")
		w.Send("colors", "x=red")
		w.Send("users", "x=X", "k=K")
		nullKey := func(topic string) {
			if err := w.Client.ProduceSync(w.T.Context(), &kgo.Record{Topic: topic, Value: []byte("x"), Partition: 0,
				Timestamp: time.UnixMilli(1_700_000_000_000)}).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
		nullKey("users")
		c := w.Config("app")
		var dropped, missed told
		c.Hooks = &kolk.Hooks{OnDrop: dropped.hook, OnMiss: missed.hook}
		r := w.Start(job(), c).Ready()
		topics := []string{"words", "users", "app-fk-subscription-registration-topic", "app-fk-subscription-response-topic"}
		w.Settled("app", topics...)
		w.Send("words", "k=x") // all is there
		w.Settled("app", topics...)
		w.Send("words", "n=y") // nothing is there
		w.Send("words", "k=")  // no key for two of them
		nullKey("words")
		w.Settled("app", topics...)
		w.Wait(time.Second)
		misses := []string{"fk-subscription-join-foreign no_row", "fk-subscription-registration-processor null_key",
			"global no_row", "global null_key", "table no_row", "table null_key", "tables-join-other no_row",
			"tables-join-other no_row", "tables-join-this no_row"}
		drops := []string{"fk-subscription-registration-processor null_key", "global no_row", "global null_key",
			"rows-table null_key", "table no_row", "table null_key", "users-table null_key"}
		if got := missed.sorted(); !slices.Equal(got, misses) {
			t.Errorf("missed %q\nwant   %q", got, misses)
		}
		if got := dropped.sorted(); !slices.Equal(got, drops) {
			t.Errorf("dropped %q\nwant    %q", got, drops)
		}
		var health []string
		for _, task := range r.App.Health().Tasks {
			for _, m := range task.Misses {
				for range m.Records {
					health = append(health, m.Join+" "+string(m.Cause))
				}
			}
		}
		slices.Sort(health)
		if !slices.Equal(health, misses) {
			t.Errorf("Health says %q\nwant        %q", health, misses)
		}
	})
}

// A function that finds foreign keys and panics ends the application with the record's place; under
// Skip only that record is lost, and counted.
func TestForeignKeyPanics(t *testing.T) {
	t.Parallel()
	job := func() *topology.Builder {
		b := topology.NewUnordered()
		b.Table("orders", words, few).JoinForeign("fk", b.Table("users", usersTopic, few), func(_, v string) (string, bool) {
			if v == "bad" {
				panic("no key in it")
			}
			return v, true
		}, func(v, user string) string { return v + " " + user }).To(painted)
		return b
	}
	Run(t, map[string]int32{"words": 1, "users": 1, "painted": 1}, func(w *World) {
		w.Send("users", "x=X")
		w.Send("words", "a=x", "b=bad", "c=x")
		err := w.Start(job(), w.Config("app")).Failed()
		fault, ok := errors.AsType[*kolk.RecordError](err)
		if !ok || fault.Topic != "words" || fault.Offset != 1 || fault.Node != "fk-subscription-registration-processor" ||
			!strings.Contains(err.Error(), "panic: no key in it") {
			t.Fatalf("got %v", err)
		}
		c := w.Config("app")
		c.OnProcessError = topology.Skip
		r := w.Start(job(), c).Ready()
		w.Settled("app", "words", "users", "app-fk-subscription-registration-topic", "app-fk-subscription-response-topic")
		w.Wait(time.Second)
		if got := w.values("painted"); !slices.Equal(got, []string{"x X", "x X"}) {
			t.Errorf("skipped: %q", got)
		}
		skipped := int64(0)
		for _, task := range r.App.Health().Tasks {
			skipped += task.Dropped[string(processor.Skipped)]
		}
		if skipped != 1 {
			t.Errorf("%d records were skipped", skipped)
		}
	})
}
