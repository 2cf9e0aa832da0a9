//go:build drills

package drills

import (
	"errors"
	"fmt"
	"maps"
	"syscall"

	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/testing/shoptest"
)

func seeWhatIsWrong(d *drill) {
	d.settings = []string{"KOLK_SESSION_TIMEOUT=1m"} // the frozen instance stays a member
	d.running(1)
	d.open("health.md", "The whole application")
	d.do(0, "shop status").says(`shop: running`).
		lists(`^(\d_\d) .* running`, "0_0", "0_1", "0_2", "0_3", "1_0", "1_1", "1_2", "1_3")

	d.start("shop")
	d.joined()
	frozen := d.instances[1]
	d.ok(frozen.Signal(syscall.SIGSTOP))
	d.do(negative, "shop status").says(`^CRITICAL .*127.0.0.1:\d+`).lists(`^127\S+ +(unreachable)`, "unreachable")
	d.ok(frozen.Signal(syscall.SIGCONT))

	d.stop()
	d.hours(1)
	d.do(negative, "shop status").says(fmt.Sprintf(`shop: down .* lag %d$`, perHour), `^CRITICAL .*no instance`)
	d.start("shop")
}

func passPoison(d *drill) {
	d.hours(2)
	d.event("c7", -500)
	d.hours(1)
	d.exits(d.spawn(admin.Runs, "shop"), 1)

	d.open("errors.md", "Skip a poison record")
	const entry = `--skip (\S+)$`
	status := d.do(negative, "shop status").says("refunds have no price", entry)
	const example = "shop-by-customer-repartition/3@2177:5e0b"
	status.follow("shop run --skip "+example, example, status.all(entry)[0])
}

func replayLetters(d *drill) {
	d.settings = []string{"KOLK_ON_PROCESS_ERROR=dead-letter:" + d.cluster.Topic(d, d.topic("dead"), 1)}
	d.grant(d.app)
	closed := d.event("c1", -10)
	d.running(1)
	d.event("c2", -20)
	d.event("c4", -40)
	for range 8 { // follow the refunds through all partitions
		d.ok(d.step())
	}
	d.settle()
	d.stop()
	d.build.Refunds = true
	d.start("shop")

	d.open("dead-letters.md", "Dead letters")
	d.do(0, "shop dlq list").lists(`waiting .* (c\d+) .*refunds have no price`, "c1", "c2", "c4")
	d.do(0, "shop dlq replay").lists(` (c\d+) .*late.*hourly`, "c1")
	d.announced = func(r shoptest.Results) { r.Hourly[closed] += 10 }
	d.do(0, "shop dlq replay --execute")
	d.settle()
}

func checkBuild(d *drill) {
	d.running(1)
	d.open("changing.md", "Before a deploy")
	d.underLoad(func() {
		d.hasAccounts = true
		d.do(negative, "shop plan").lists(`^(\w+) +refused`, "totals").says(`Refused: .*cents`)
		d.exits(d.spawn(admin.Runs, "shop"), 1).says(`totals.*cents`)
	})
	d.hasAccounts, d.build.Refunds = false, true
	d.do(0, "shop plan").lists(`^(\w+) +kept`, "hourly", "plans", "seen", "totals")
	d.stop()
	d.start("shop")
	d.event("c7", -500)
}

func correct(d *drill) {
	d.running(2)
	before, closed := d.build.Batch(d.input), d.batch().Hourly
	d.open("state.md", "Correct a key")
	d.do(0, `shop state set totals c7 '{"events": 3, "cents": 1200}' --execute`)
	d.open("state.md", "Erase a key")
	d.do(0, "shop state erase totals c7 --execute", "c7", "c8").says(`may remain in`, d.topic("events"), `hourly`)
	d.do(0, "shop state erase hourly c7 --execute", "c7", "c8")
	d.announced = func(r shoptest.Results) {
		for key, set := range map[string]shoptest.Total{"c7": {Events: 3, Cents: 1200}, "c8": {}} {
			set.Events += r.Totals[key].Events - before.Totals[key].Events
			set.Cents += r.Totals[key].Cents - before.Totals[key].Cents
			if r.Totals[key] = set; set.Events == 0 {
				delete(r.Totals, key)
			}
		}
		for h, cents := range before.Hourly {
			if h.Customer == "c8" && closed[h] == 0 {
				r.Hourly[h] -= cents
			}
		}
	}
	d.ok(d.compare()) // at once: the verbs end after the commit
	d.stop()
	d.start("shop")
}

func startAtEnd(d *drill) {
	d.hours(3)
	d.input = d.build.Plans() // the table is read whole
	d.open("sources.md", "Start position")
	d.start(d.take("shop run --from latest"))
	d.until(func() error {
		offsets, err := d.adm.FetchOffsets(d.Context(), d.app)
		return errors.Join(err, unless(len(offsets[d.topic("events")]) == 4, "the start is not committed"))
	})
	d.stop()
	d.hours(1)
	d.start(d.take("shop run --from latest")) // a restart with the flag skips nothing
}

func reset(d *drill) {
	// The neighbour has the same users, so no ACL protects it.
	eu := d.newDrill(d.T, d.task, d.app+"-eu-", d.app+"-eu")
	eu.running(1)
	topics := d.topicIDs(eu.app)
	d.build.Cap = 300 // the mistake
	d.running(1)

	d.open("reset.md", "Reset an application")
	eu.underLoad(func() {
		d.do(negative, "shop reset --execute").says(`(?i)stop`)
		d.stop()
		d.do(0, "shop reset").says(`are sent again`, `^delete .*shop-totals-changelog`).lists(`^delete .*shop-eu`)
		d.do(0, "shop reset --execute")
	})
	d.ok(d.compare())
	clear(d.output)
	d.build.Cap = 0
	d.start("shop")

	after := d.topicIDs(eu.app)
	d.ok(unless(maps.Equal(after, topics), "the neighbour has the topics %v, and had %v", after, topics))
	eu.finish()
}
