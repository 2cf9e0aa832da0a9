//go:build drills

package drills

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/integration/wait"
)

const patience = 3 * time.Minute

// drill is one run of a task, with its own application, topics, database and service.
type drill struct {
	*testing.T
	*site
	task
	killer           *killer
	random           *rand.Rand
	app, prefix, dir string
	client           *kgo.Client // may do everything; stands for the producers and consumers around the application
	adm              *kadm.Client
	db               *sql.DB
	service          *riskService
	sinks, sends     []string // the topics that the service copies to tables, and writes with Send

	// For the next process:
	build    build    // of the shop
	flags    []string // stand for a build of the meter, or of the example
	settings []string

	instances []*process
	section   string
	lines     []string // of the section
	taken     int      // commands

	next      int               // the number of the next event
	plans     map[string]string // by customer
	input     []event
	output    []*kgo.Record
	counts    map[string]int   // of the records that were ever read, by topic
	positions map[string]int64 // of the reader, by topic and partition
	announced func(results)    // applies to the sums what a verb has said would differ
}

// build is a version of the shop.
type build struct {
	hasRefunds  bool  // without it, a negative price fails
	cap         int64 // the highest price; 0 means none
	hasAccounts bool  // the store "totals" has another type
}

func (s *site) newDrill(t *testing.T, task task, prefix, app string) *drill {
	d := &drill{T: t, site: s, task: task, app: app, prefix: prefix, dir: t.TempDir(), service: new(riskService),
		plans: make(map[string]string), counts: make(map[string]int), positions: make(map[string]int64)}
	d.client = s.cluster.Client(t, kgo.ProducerLinger(0),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(), kgo.DisableIdempotentWrite(),
		kgo.MetadataMinAge(100*time.Millisecond), kgo.RecordPartitioner(librdkafka))
	d.adm = kadm.NewClient(d.client)
	t.Cleanup(func() { // many rounds would use up the broker's files
		_, err := d.adm.DeleteTopics(context.Background(), slices.Collect(maps.Keys(d.topicIDs(prefix)))...)
		d.ok(err)
	})

	var err error
	d.db, err = sql.Open("sqlite3", d.database())
	d.ok(err)
	t.Cleanup(func() { d.ok(d.db.Close()) })
	return d
}

// openShop creates what the shop needs, and its first customers.
func (d *drill) openShop() {
	d.ok(d.cluster.CreateTopics(d.Context(), 4, append(d.outputs(), d.topic("events"), d.topic("plans"))...))
	d.client.AddConsumeTopics(d.outputs()...)
	server := httptest.NewServer(d.service)
	d.Cleanup(server.Close)
	d.service.url = server.URL
	d.sql(schema)
	d.sinks = []string{"hourly"}

	d.grant(d.app)
	for i := range customers {
		d.subscribe(fmt.Sprint("c", i), []string{"gold", "basic", "basic"}[i%3])
	}
}

func (d *drill) readToken() string { return "to-read-" + d.app }

func (d *drill) topic(name string) string { return d.prefix + name }

func (d *drill) database() string {
	return "file:" + filepath.Join(d.dir, "shop.db") + "?_journal=WAL&_sync=0"
}

func (d *drill) sql(statements string) {
	d.Helper()
	_, err := d.db.ExecContext(d.Context(), statements)
	d.ok(err)
}

func (d *drill) topicIDs(prefix string) map[string]kadm.TopicID {
	all, err := d.adm.ListTopics(context.Background())
	d.ok(err)
	ids := make(map[string]kadm.TopicID)
	for name, t := range all {
		if strings.HasPrefix(name, prefix) {
			ids[name] = t.ID
		}
	}
	return ids
}

func (d *drill) ok(err error) {
	if d.Helper(); err != nil {
		d.Fatal(err)
	}
}

func unless(holds bool, format string, args ...any) error {
	if holds {
		return nil
	}
	return fmt.Errorf(format, args...)
}

// until waits for a check to pass, while all instances run.
func (d *drill) until(check func() error) {
	d.Helper()
	passed := wait.For{What: "a check of the drill", Limit: patience, Every: 400 * time.Millisecond}
	for _, p := range d.instances {
		passed.Watch = append(passed.Watch, p.Process)
	}
	passed.Require(d, check)
}

// running sets up an application that has closed two windows.
func (d *drill) running(instances int) {
	d.Helper()
	d.hours(3)
	for range instances {
		d.start("shop")
	}
	d.joined()
	d.settle()
}

// logged waits until each instance has a text in its log.
func (d *drill) logged(text string) {
	d.Helper()
	d.until(func() error {
		lacks := func(p *process) bool { return !strings.Contains(p.output(), text) }
		return unless(!slices.ContainsFunc(d.instances, lacks), "the log of an instance lacks %#q", text)
	})
}

// restored waits until each instance runs its tasks.
func (d *drill) restored() {
	d.Helper()
	d.logged(`"to":"running","reason"`)
}

// joined also waits until the group has all instances.
func (d *drill) joined() {
	d.Helper()
	d.restored()
	d.until(func() error {
		groups, err := d.adm.DescribeGroups(d.Context(), d.app)
		g := groups[d.app]
		return errors.Join(err, unless(!strings.Contains(g.State, "Rebalance") && len(g.Members) == len(d.instances),
			"the group is %s, with %d members", g.State, len(g.Members)))
	})
}

// finish shows that all stores are right. It repeats old events, updates every total, and closes
// the open windows and carts. Then two customers change their plans.
func (d *drill) finish() {
	recent := max(0, d.next-perHour) // within the horizon, so that only the store can drop them
	d.ok(d.produce(events(recent, recent+8)...))
	d.hours(2)
	d.settle()
	d.subscribe("c3", "basic")
	d.subscribe("c5", "gold")
	d.hours(1)
	d.settle()
	d.stop()
	d.ok(d.compare())
}
