//go:build drills

package drills

import (
	"context"
	"database/sql"
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/internal/testing/commandtest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/sqlsink"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// sale is an order or its payment. Its key is the order's.
type sale struct {
	Customer string
	IsPaid   bool
	At       time.Time
}

func textTopic(name string) topology.Topic[string, string] {
	return topology.NewTopic(name, serde.String(), serde.String())
}

func salesTopic(name string) topology.Topic[string, sale] {
	return topology.JSONTopic[sale](name).TimedBy(func(_ string, s sale) time.Time { return s.At })
}

// salesTopology has a time-out, and after repartition topics windows and sessions.
func salesTopology(in, out string, isOrdered bool) (*topology.Topology, error) {
	b := topology.NewUnordered()
	if isOrdered {
		b = topology.NewStrict(0)
	}
	b.DefaultJSON()
	sales := b.Stream(salesTopic(in))
	unpaid := topology.First("order", func(s sale) bool { return !s.IsPaid }).
		ThenNot("paid", func(s sale) bool { return s.IsPaid }).Within(time.Hour)
	sales.Sequence("unpaid", unpaid, func(string, topology.Match[sale]) string { return "unpaid" }).To(textTopic(out))
	line := func(k window.Key[string], n int64) string { return fmt.Sprint(k.Start().Unix(), " ", n) }
	sales.GroupBy(func(string, sale) string { return "all" }).Windowed(window.Tumbling(6 * time.Hour)).
		Count("counts").Final().ByKey(line).To(textTopic(out))
	sales.GroupBy(func(_ string, s sale) string { return s.Customer }).Sessions(window.Sessions(45 * time.Minute)).
		Count("visits").Final().ByKey(line).To(textTopic(out))
	return b.Build()
}

// salesOfAWeek returns six and a half days of input in the order of time, and the sorted results.
// An order comes every 20 minutes, in visits of five. Three of four are paid after 50 minutes.
func salesOfAWeek(d *drill, topic string, began time.Time) (input []*kgo.Record, want []string) {
	add := func(key string, s sale) {
		r, err := salesTopic(topic).Record(key, s)
		d.ok(err)
		r.Timestamp = s.At
		input = append(input, r)
	}
	for visit := range 93 {
		customer, first := fmt.Sprint("c", visit%3), len(input)
		for i := 5 * visit; i < 5*visit+5; i++ {
			key, at := fmt.Sprint("o", i), began.Add(time.Duration(7+20*i)*time.Minute)
			add(key, sale{Customer: customer, At: at})
			if i%4 == 0 {
				want = append(want, key+"=unpaid")
			} else {
				add(key, sale{Customer: customer, IsPaid: true, At: at.Add(50 * time.Minute)})
			}
		}
		want = append(want, fmt.Sprint(customer, "=", input[first].Timestamp.Unix(), " ", len(input)-first))
	}
	counts := make(map[int64]int)
	for _, r := range input {
		counts[r.Timestamp.Truncate(6*time.Hour).Unix()]++
	}
	for start, n := range counts {
		want = append(want, fmt.Sprint("all=", start, " ", n))
	}
	for i := range 40 { // these make all of the above due in each partition, and their own results stay open
		add(fmt.Sprint("last", i), sale{Customer: "last", IsPaid: true, At: began.Add(164 * time.Hour)})
	}
	slices.SortStableFunc(input, func(a, b *kgo.Record) int { return a.Timestamp.Compare(b.Timestamp) })
	for _, r := range input {
		r.Timestamp = time.Time{} // the moment of delivery
	}
	slices.Sort(want)
	return input, want
}

// nightlyJob is an application with an output topic and a SQL sink of its own.
type nightlyJob struct {
	*drill
	brokers *kafka.Cluster
	name    string
	service verbs.Service
}

func newNightlyJob(d *drill, c *kafka.Cluster, in string, isOrdered bool) *nightlyJob {
	j := &nightlyJob{drill: d, brokers: c, name: c.Name(d.T)}
	c.Topic(d.T, j.out(), 2)
	j.service = verbs.Service{
		Config:   kolk.Config{Application: j.name, Brokers: c.Seeds(), StateDir: d.TempDir(), MinFreeDisk: 1},
		Topology: func(*registry.Registry) (*topology.Topology, error) { return salesTopology(in, j.out(), isOrdered) },
	}
	return j
}

func (j *nightlyJob) out() string { return j.name + "-out" }

// attachSink makes each run copy the output to the table "results".
func (j *nightlyJob) attachSink() *sql.DB {
	db, err := sql.Open("sqlite3", filepath.Join(j.TempDir(), "results.db")+"?_busy_timeout=10000")
	j.ok(err)
	j.Cleanup(func() { db.Close() })
	_, err = db.Exec("CREATE TABLE results (line text)")
	j.ok(err)
	j.service.Setup = func(_ context.Context, app *kolk.App) error {
		sink, err := sqlsink.New(db, textTopic(j.out()), sqlsink.Config[string, string]{
			Name: "results", Statement: "INSERT INTO results VALUES (?)",
			Args: func(r processor.Record[string, string]) []any { return []any{r.Key + "=" + r.Value} },
		})
		if err == nil {
			sink.Attach(app)
		}
		return err
	}
	return db
}

// sent returns the sorted output.
func (j *nightlyJob) sent() (lines []string) {
	j.ok(kafka.ReadAll(j.Context(), j.brokers.Seeds(), j.out(), func(r *kgo.Record) error {
		lines = append(lines, fmt.Sprintf("%s=%s", r.Key, r.Value))
		return nil
	}))
	slices.Sort(lines)
	return lines
}

// serve runs a plain instance until it has sent n results.
func (j *nightlyJob) serve(n int) {
	top, err := j.service.Topology(nil)
	j.ok(err)
	app, err := kolk.New(top, j.service.Config)
	j.ok(err)
	ctx, stop := context.WithTimeout(j.Context(), patience)
	ended := make(chan error)
	go func() {
		err := app.Run(ctx)
		stop()
		ended <- err
	}()
	reader := j.brokers.Client(j.T, kgo.ConsumeTopics(j.out()), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	_, err = kafka.ReadAtLeast(ctx, reader, n)
	stop()
	j.ok(<-ended)
	j.ok(err)
}

func TestNightlyRunsEqualOneContinuousRun(t *testing.T) {
	c := kafka.Start(t, 1)
	for name, isOrdered := range map[string]bool{"default": false, "ordered": true} {
		t.Run(name, func(t *testing.T) {
			d, in := &drill{T: t}, c.Topic(t, c.Name(t), 4)
			began := time.Now().Truncate(24 * time.Hour).Add(-8 * 24 * time.Hour)
			input, want := salesOfAWeek(d, in, began)
			nightly, producer := newNightlyJob(d, c, in, isOrdered), c.Client(t)
			db, before := nightly.attachSink(), 0
			for night := range 7 {
				share := input[night*len(input)/7 : (night+1)*len(input)/7]
				d.ok(producer.ProduceSync(t.Context(), share...).FirstErr())
				commandtest.Run(t, &verbs.Env{Service: nightly.service}, 0, "run --until-end --keep-open")
				sent, rows := len(nightly.sent()), 0
				d.ok(db.QueryRow("SELECT count(*) FROM results").Scan(&rows))
				if sent <= before || rows != sent {
					t.Fatalf("night %d: the topic had %d results and has %d, and the table has %d", night, before, sent, rows)
				}
				before = sent
			}
			continuous := newNightlyJob(d, c, in, isOrdered)
			continuous.serve(len(want))
			if got := continuous.sent(); !slices.Equal(got, want) {
				t.Errorf("the continuous run has sent %q, want %q", got, want)
			}
			if got := nightly.sent(); !slices.Equal(got, want) {
				t.Errorf("the nightly runs have sent %q, want %q", got, want)
			}
		})
	}
}
