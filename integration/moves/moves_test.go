// Package moves_test moves an application from Kafka Streams to kolk and back, with all of its
// state.
//
// The tests use no standbys, no interactive queries and only the classic group protocol. None of
// these leaves anything in the offsets or changelogs.
package moves_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestMain(m *testing.M) { kafka.Main(m) }

const (
	partitions = 2
	// steps is how many records each program gets, a second of event time apart.
	steps = 150
	// ttl is shorter than the time that one program runs.
	ttl = 100 * time.Second
)

// TestMoves runs one application with Kafka Streams and kolk in turn. Results and state must equal
// those of one program that processes all records.
func TestMoves(t *testing.T) {
	c := kafka.Shared(t)
	app := &application{name: c.Name(t), seeds: c.Seeds(), dir: t.TempDir(), client: c.Client(t)}
	var topics []string
	for _, in := range inputs {
		topics = append(topics, app.name+"-"+in.name)
	}
	for _, k := range kinds {
		topics = append(topics, app.name+"-"+k.name)
	}
	if err := c.CreateTopics(t.Context(), partitions, topics...); err != nil {
		t.Fatal(err)
	}
	programs := []func(context.Context) error{
		func(ctx context.Context) error { return app.kafkaStreams(ctx, "at_least_once") },
		app.kolk,
		func(ctx context.Context) error { return app.kafkaStreams(ctx, "exactly_once_v2") },
		app.kolk,
	}
	records := input(app.name, len(programs))
	for n, run := range programs {
		// All records are written before the program starts, so that both programs take the records
		// of several topics in order of time.
		if err := app.client.ProduceSync(t.Context(), records[n]...).FirstErr(); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		if err := run(ctx); err != nil {
			t.Fatalf("program %d: %v", n, err)
		}
	}

	one := reference(t, app.name, slices.Concat(records...))
	for _, k := range kinds {
		t.Run(k.name, func(t *testing.T) {
			topic := app.name + "-" + k.name
			app.compare(t, topic, one.Records(topic), k.same)
		})
	}
	all, err := kadm.NewClient(app.client).ListTopics(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for topic := range all {
		store, state := strings.CutSuffix(strings.TrimPrefix(topic, app.name+"-"), "-changelog")
		// Subscriptions also name the kind of answer, which depends on the requests under way.
		if state && strings.HasPrefix(topic, app.name) && store != "foreign-subscription-store" {
			t.Run("state of "+store, func(t *testing.T) { app.compare(t, topic, one.Changelog(store), last) })
		}
	}
}

// input makes the records of each program.
func input(application string, programs int) [][]*kgo.Record {
	random := rand.New(rand.NewPCG(1, 6))
	place := kgo.StickyKeyPartitioner(nil).ForTopic("")
	var keys [partitions][]string
	for k := 'a'; k <= 'z'; k++ {
		p := place.Partition(&kgo.Record{Key: []byte(string(k))}, partitions)
		keys[p] = append(keys[p], string(k))
	}
	start := time.Now().Truncate(time.Hour).Add(-time.Hour) // brokers delete the records of windows by their own clock
	out := make([][]*kgo.Record, programs)
	for n := range out {
		used := min(n+1, partitions) // the others are still empty: Kafka Streams commits no offsets for them
		mayBeLate := [partitions]bool{n%2 == 1}
		for step := range steps {
			at := start.Add(time.Duration(n*steps+step) * time.Second)
			in := inputs[random.IntN(len(inputs))]
			if in.from > n || random.IntN(3) == 0 {
				in = inputs[0]
			}
			p := random.IntN(used)
			key := keys[p][random.IntN(3)]
			// it begins with a key of the other table
			value := fmt.Appendf(nil, "%s%d ", keys[random.IntN(used)][random.IntN(3)], step%10)
			switch {
			case step == steps-1 && n%2 == 0:
				in, key = inputs[0], keys[0][3] // expires while kolk runs
			case in.name == "events" && mayBeLate[p] && random.IntN(5) == 0:
				at = at.Add(-time.Duration(random.IntN(40)) * time.Second)
			case in.name == "events":
				mayBeLate[p] = true // but not the first: Kafka Streams forgets at a restart how far time was
			case in.table && random.IntN(8) == 0:
				value = nil
			}
			out[n] = append(out[n], &kgo.Record{Topic: application + "-" + in.name, Key: []byte(key), Value: value,
				Timestamp: at})
		}
	}
	return out
}

// reference has one program process all records.
func reference(t *testing.T, application string, records []*kgo.Record) *topologytest.Driver {
	top, err := build(application)
	if err != nil {
		t.Fatal(err)
	}
	d := topologytest.New(t, top, topologytest.Partitions(partitions))
	for _, r := range records {
		in := d.Input(topology.NewTopic(r.Topic, serde.String(), serde.String()))
		if r.Value == nil {
			in.SendNullAt(r.Timestamp, string(r.Key))
		} else {
			in.SendAt(r.Timestamp, string(r.Key), string(r.Value))
		}
	}
	return d
}

// compare compares the records of a topic with the records that one program wrote, key by key.
func (x *application) compare(t *testing.T, topic string, one []topologytest.Raw, same order) {
	got, want := make(results), make(results)
	for _, r := range one {
		want.add(topic, r.Key, r.Value, r.Time, same)
	}
	err := kafka.ReadAll(t.Context(), x.seeds, topic, func(r *kgo.Record) error {
		got.add(topic, r.Key, r.Value, r.Timestamp, same)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if len(one) == 0 {
		t.Error("the input is too short: one program writes nothing")
	}
	for key, w := range want {
		if !slices.Equal(got[key], w) {
			t.Errorf("key %s:\n got %v\nwant %v", key, got[key], w)
		}
	}
	for key, g := range got {
		if want[key] == nil {
			t.Errorf("key %s:\n got %v\nwant nothing", key, g)
		}
	}
}

// results are the values of each key.
type results map[string][]string

func (all results) add(topic string, key, value []byte, at time.Time, same order) {
	if strings.HasSuffix(topic, "-join-store-changelog") && !strings.Contains(topic, "-shared-") {
		key = key[:len(key)-4] // the number of a joined record, from which Kafka Streams begins anew at each start
	}
	k := fmt.Sprintf("%q", key)
	switch {
	case same != last:
		all[k] = append(all[k], fmt.Sprintf("%q at %s", value, at.UTC().Format(time.TimeOnly)))
		if same == anyOrder {
			slices.Sort(all[k])
		}
	case value == nil:
		delete(all, k)
	default:
		all[k] = []string{fmt.Sprintf("%q", value)}
	}
}
