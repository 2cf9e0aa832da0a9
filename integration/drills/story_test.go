//go:build drills

package drills

import (
	"errors"
	"net/http"
	"slices"
	"syscall"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster/admin"
)

const storyID = "story"

// story is the life of one application, the service in the directory meter. Two instances run under
// one name, with traffic and callers. After each chapter, the database must equal a batch. From the
// third chapter on, the broker has cut the usage and compacted the prices.
type story struct {
	*drill
	books    *books
	balancer *balancer
	callers  *callers
	traffic  *traffic
	disputed reading
}

func longStory(d *drill) {
	s := newStory(d)
	for _, chapter := range []struct {
		name   string
		before func() // runs without traffic, when all input is processed; may be nil
		run    func()
	}{
		{"the first start", nil, s.firstStart},
		{"a new field", nil, s.addField},
		{"retention, compaction, and a new input", s.age, s.addInput},
		{"a rollback", nil, s.rollBack},
		{"forward again", nil, s.rollForward},
		{"from 4 to 6 partitions", nil, s.growInput},
		{"a savepoint, and an erased customer", nil, s.eraseCustomer},
		{"a poison record, and a wrong invoice", s.meetBugs, s.findLetter},
		{"the dispute, and the repair", nil, s.repair},
		{"a restore under the same name", nil, s.restore},
		{"a new aggregate with the history that is left", nil, s.addAggregate},
	} {
		began := time.Now()
		s.Log("chapter:", chapter.name)
		s.nextCase()
		if chapter.before != nil {
			chapter.before()
		}
		s.traffic.start(s.Context())
		chapter.run()
		s.audit()
		s.Logf("equal to the batch after %v; so far %v", time.Since(began).Round(time.Second), s.callers)
	}
	s.stop()
	s.ok(s.compareTables())
}

func newStory(d *drill) *story {
	d.sinks, d.sends = storyTables, []string{"usage"}
	for _, name := range append([]string{"usage", "partner", "prices"}, storyTables...) {
		d.cluster.Topic(d, d.topic(name), 4)
	}
	d.settings = []string{"KOLK_ON_PROCESS_ERROR=dead-letter:" + d.cluster.Topic(d, d.topic("dead"), 1)}
	d.sql(storySchema)
	s := &story{drill: d, books: new(books), balancer: &balancer{token: d.readToken()}}
	s.configure("prices", map[string]string{"cleanup.policy": "compact"})
	s.callers = &callers{books: s.books, balancer: s.balancer}
	s.traffic = &traffic{books: s.books, callers: s.callers, prefix: d.prefix, producer: s.newProducer()}
	d.Cleanup(s.traffic.running.Wait)
	d.ok(s.traffic.history(d.Context()))
	return s
}

func (s *story) firstStart() {
	s.grant(s.app)
	s.addInstance("shop run")
	s.addInstance("shop run")
}

func (s *story) addField() {
	s.flags = []string{"--latest"}
	s.open("sql-sink.md", "Before a deploy")
	s.do(negative, "shop plan --sinks").says(`lacks the columns \["latest"\]`, `(?i)roll.*accounts|accounts.*roll`)
	s.sql("ALTER TABLE accounts ADD COLUMN latest TEXT")
	s.do(0, "shop plan --sinks").lists(`lacks the columns`)
	s.deploy("shop run")
}

func (s *story) addInput() {
	s.plan("--partner").lists(`^(\S+) +(?:new|removed)`).says(`^Repairs: the inputs keep 30 days`)
	s.deploy("shop run")
	s.traffic.hasPartner.Store(true)
}

// rollBack returns to the first build, which lacks both the field and the input.
func (s *story) rollBack() {
	s.traffic.hasPartner.Store(false)
	s.served()
	s.flags = nil
	s.open("changing.md", "Before a deploy")
	s.do(negative, "shop plan").lists(`^Refused: .*"(latest)"`, "latest").
		says(`^Next step: .*--allow-dropped-fields=true`, `^See: docs/changing.md#roll-back-an-added-field`)
	s.open("changing.md", "Roll back an added field")
	s.deploy(s.take("shop run --allow-dropped-fields=true"))
}

func (s *story) rollForward() {
	s.plan("--latest", "--partner")
	s.deploy("shop run")
	s.traffic.hasPartner.Store(true)
}

func (s *story) growInput() {
	// Frozen instances cannot learn of the growth before the producer has used it.
	s.balancer.remove(s.instances...)
	s.ok(s.traffic.stop())
	s.signal(syscall.SIGSTOP)
	grown, err := s.adm.UpdatePartitions(s.Context(), 6, s.topic("usage"))
	s.ok(errors.Join(err, grown.Error()))
	s.until(func() error {
		s.traffic.producer = s.newProducer()
		s.ok(s.traffic.steps(s.Context(), subscribers))
		return unless(s.traffic.lastPartition >= 4, "the producer still uses 4 partitions")
	})
	s.signal(syscall.SIGCONT)
	s.traffic.start(s.Context())

	const advice = `Repartition with topology.Partitions\(4\)`
	for _, p := range s.instances {
		s.exits(p, 1).says(`usage: it has grown`, "run `[^`]+ plan`")
	}
	s.instances = nil
	s.exits(s.spawn(admin.Runs, "shop run"), 1).says(advice)
	s.open("changing.md", "Before a deploy")
	s.do(negative, "shop plan").says(`grown from 4 to 6 partitions`, advice)

	s.plan("--repartition").lists(`^(\S+) +(?:new|removed)`).lists(`^Notice: .*`)
	s.addInstance("shop run")
	s.addInstance("shop run")
}

// plan checks the next build, which has some more flags, and grants the ACLs that it asks for.
func (s *story) plan(flags ...string) printout {
	s.Helper()
	s.flags = append(s.flags, flags...)
	s.grant(s.app)
	s.open("changing.md", "Before a deploy")
	return s.do(0, "shop plan")
}

// deploy replaces the instances one by one, as Kubernetes does with maxSurge 1. Callers must get
// responses while both builds run.
func (s *story) deploy(line string) {
	s.Helper()
	for _, old := range slices.Clone(s.instances) {
		s.addInstance(line)
		s.served()
		s.balancer.remove(old)
		s.instances = s.instances[1:]
		s.ok(old.Signal(syscall.SIGTERM))
		s.exits(old, 0)
	}
}

// addInstance starts an instance, and routes requests to it once it is ready.
func (s *story) addInstance(line string) {
	s.Helper()
	s.start(line)
	const address = `"address":"(.*?)"`
	s.logged(`"address":`)
	p := s.instances[len(s.instances)-1]
	url := "http://" + printout{s.drill, p.output()}.says(address).all(address)[0]
	s.until(func() error {
		return s.balancer.request(s.Context(), http.MethodGet, url+"/readyz", nil, new(any))
	})
	s.balancer.add(p, url)
}

func (s *story) signal(signal syscall.Signal) {
	for _, p := range s.instances {
		s.ok(p.Signal(signal))
	}
}

// served waits until some more callers have read their own writes.
func (s *story) served() {
	s.Helper()
	want := s.callers.served.Load() + 4
	s.until(func() error {
		s.ok(s.callers.failure())
		return unless(s.callers.served.Load() >= want, "callers wait: %v", s.callers)
	})
}

// audit stops the traffic, and waits for all callers, and until the database equals the batch.
func (s *story) audit() {
	s.Helper()
	s.served()
	s.ok(s.traffic.stop())
	s.ok(s.traffic.untilHalfPast(s.Context()))
	s.until(func() error {
		isIdle := s.callers.waiting.Load() == 0
		s.ok(s.callers.failure())
		return errors.Join(unless(isIdle, "callers wait: %v", s.callers), s.compareTables())
	})
}
