//go:build unix

package reconcile

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/integration/wait"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/testing/shoptest"
	"github.com/kolkstreams/kolk/internal/tools/diff"
)

var records = flag.Int("records", 6000, "how many events the shop gets")

// shop has events of ten and a half hours. Each customer has some in each hour.
type shop struct {
	*program
	shoptest.Shop
	customers int
	finals    []*kgo.Record
	app       *run
}

const closedHours = 10

// event returns event i. Each eleventh is a duplicate, and three cost more than the cap.
func (s *shop) event(i int) (shoptest.Event, time.Time) {
	at := shoptest.Start.Add(630 * time.Minute / time.Duration(*records) * time.Duration(i)).Truncate(time.Millisecond)
	if i%11 == 10 {
		i -= 7
	}
	e := shoptest.Event{ID: fmt.Sprint("e", i), Customer: fmt.Sprint("c", i%s.customers), Cents: int64(i*37%900 + 1)}
	if 11 <= i && i <= 13 {
		e.Cents += 2 * priceCap
	}
	return e, at
}

func plan(customer int) string { return []string{"gold", "basic"}[customer%2] }

func newShop(t *testing.T) *shop {
	s := &shop{program: newProgram(t, "shop"), customers: *records/1100*11 + 1}
	s.Prefix, s.Cap = s.name+".", priceCap
	s.send(s.client, s.customers, func(i int) *kgo.Record { return s.Plan(fmt.Sprint("c", i), plan(i)) })
	s.send(s.client, *records, func(i int) *kgo.Record { return s.Record(s.event(i)) })
	reader := s.cluster.Client(t, kgo.ConsumeTopics(s.Prefix+"hourly"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	s.app = s.process(func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		finals, err := kafka.ReadAtLeast(ctx, reader, 1)
		s.ok(err)
		s.finals = append(s.finals, finals...)
		return len(s.finals) >= closedHours*s.customers
	}, s.Prefix+"events", s.name+"-by-customer-repartition")
	return s
}

// finds checks which rows reconcile calls different.
func (s *shop) finds(want []string, args ...string) {
	s.Helper()
	r := s.verb(3, append([]string{"reconcile", "-o", "json"}, args...)...)
	var result struct{ Reports []diff.Report }
	s.ok(json.Unmarshal(r.output(), &result))
	var got []string
	for _, report := range result.Reports {
		for _, row := range report.Rows {
			got = append(got, text.Plain(row.Key)+" "+row.Kind)
		}
	}
	if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		s.Errorf("%q: rows %q, want %q\n%s", args, got, want, r.output())
	}
	s.Logf("%q in %.1f s", got, r.took.Seconds())
}

// total returns the row of a customer, if the first event counts so many times.
func (s *shop) total(customer int, times int64) []byte {
	var t shoptest.Total
	for i := customer; i < *records; i += s.customers {
		if e, _ := s.event(i); i%11 != 10 {
			t.Events, t.Cents, times = t.Events+times, t.Cents+times*s.Price(e, plan(customer)), 1
		}
	}
	value, _ := json.Marshal(t)
	return value
}

func TestPlantedFaultsAreNamed(t *testing.T) {
	t.Setenv("RECONCILE_ORDERED", "yes") // else no difference behind the join counts
	s := newShop(t)
	r := s.verb(0, "reconcile")
	t.Logf("%.1f CPU seconds and %d MiB; the application took %.1f and %d\n%s", r.cpu.Seconds(), r.memory,
		s.app.cpu.Seconds(), s.app.memory, r.output())

	row := func(key string, shift int32, value []byte) *kgo.Record {
		return &kgo.Record{Topic: s.name + "-totals-changelog", Key: []byte(key), Value: value,
			Partition: (graph.Partition([]byte(key), partitions) + shift) % partitions}
	}
	_, err := s.admin.DeleteTopic(t.Context(), s.Prefix+"hourly")
	s.ok(err)
	wait.For{What: "the deleted topic to be created again", Limit: 5 * time.Minute}.Require(t, func() error {
		return s.cluster.CreateTopics(t.Context(), partitions, s.Prefix+"hourly")
	})
	lost := s.finals[0].Key
	planted := append(s.finals[1:], row("c1", 0, s.total(1, 0)), row("c2", 0, s.total(2, 2)),
		row("c3", 0, nil), row("c3", 1, s.total(3, 1)), row("c4", 0, s.total(4, 1))) // c4 is right
	s.send(s.cluster.Client(t, kgo.RecordPartitioner(kgo.ManualPartitioner())), len(planted),
		func(i int) *kgo.Record { return planted[i] })
	s.finds([]string{"c1 different", "c2 different", "c3 missing", "c3 extra", string(lost[:len(lost)-8]) + " missing"})
}
