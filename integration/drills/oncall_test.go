//go:build drills

package drills

import (
	"errors"
	"fmt"
	"maps"
	"syscall"

	"github.com/kolkstreams/kolk/internal/cluster/admin"
)

func seeWhatIsWrong(d *drill) {
	d.settings = []string{"KOLK_SESSION_TIMEOUT=1m"} // the frozen instance stays a member
	d.running(1)
	d.open("health.md", "The whole application")
	status := d.do(0, "shop status").says(`shop: running`)
	for sub := range 4 {
		status.lists(fmt.Sprintf(`^%d_(\d) .* running`, sub), "0", "1", "2", "3")
	}

	d.start("shop")
	d.joined()
	frozen := d.instances[1]
	d.ok(frozen.Signal(syscall.SIGSTOP))
	d.do(negative, "shop status").says(`^CRITICAL .*127.0.0.1:\d+`).lists(`^127\S+ +(unreachable)`, "unreachable")
	d.ok(frozen.Signal(syscall.SIGCONT))

	d.stop()
	d.hours(1)
	d.do(negative, "shop status").says(fmt.Sprintf(`shop: down .* lag %d$`, perHour+1), `^CRITICAL .*no instance`)

	d.nextCase() // the database and the service are down
	d.sql("ALTER TABLE hourly RENAME TO away")
	d.start("shop")
	d.logged("no such table")
	d.service.isDown.Store(true)
	d.hours(1)
	d.logged("503 Service Unavailable")
	d.do(negative, "shop status").says(`^CRITICAL .*503 Service Unavailable`, `^(CRITICAL|WARNING) .*no such table: hourly`)
	d.sql("ALTER TABLE away RENAME TO hourly")
	d.service.isDown.Store(false)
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
	d.service.most.Store(5000) // these fail behind the deduplication, and count in the other branches
	d.event("c7", 7001)
	d.event("c8", 8002)
	first, second := d.input[len(d.input)-2].cart, d.input[len(d.input)-1].cart
	for range 8 { // follow the refunds through all partitions
		d.ok(d.step())
	}
	d.settle()
	d.stop()
	d.build.hasRefunds = true
	d.service.most.Store(0)
	d.start("shop")
	d.joined()

	d.open("errors.md", "Dead letters")
	d.do(0, "shop dlq list").lists(`waiting .* (x\d+) .*400 Bad Request`, first, second).
		lists(`risky .* (c\d+) .*refunds have no price`, "c1", "c2", "c4"). // their plans are newer than the events
		lists(` (c\d+) .*late.*hourly`, "c1")
	d.do(0, "shop dlq replay --execute")
	d.open("errors.md", "Replay or backfill")
	d.announced = func(r results) { r.hourly[closed] += 10 }
	d.do(0, "shop dlq replay --state risky --execute")
	d.settle()
}

func checkBuild(d *drill) {
	d.running(1)
	d.open("changing.md", "Before a deploy")
	d.underLoad(func() {
		d.build.hasAccounts = true
		d.do(negative, "shop plan").lists(`^(\w+) +refused`, "totals").says(`Refused: .*cents`)
		d.exits(d.spawn(admin.Runs, "shop"), 1).says(`totals.*cents`)
	})
	d.build = build{hasRefunds: true}
	d.do(0, "shop plan").
		lists(`^(\S+) +kept`, "best", "best-index", "carts", "deadlines", "hourly", "plans", "rate", "seen", "totals")
	d.stop()
	d.start("shop")
	d.event("c7", -500)
}

func correct(d *drill) {
	d.running(2)
	before, closed := d.sums(), d.batch().hourly
	d.open("state.md", "Correct a key")
	d.do(0, `shop state set totals c7 '{"events": 3, "cents": 1200}' --execute`)
	d.open("state.md", "From one store")
	d.do(0, "shop state erase totals c7 --execute", "c7", "c8").says(`may remain in`, d.topic("events"), `hourly`)
	d.do(0, "shop state erase hourly c7 --execute", "c7", "c8")

	d.nextCase() // an open cart, with its timer
	const cart = "k91"
	d.ok(unless(before.abandoned[cart].at.After(at(d.next)), "the cart %s is not open", cart))
	d.do(0, "shop state erase carts k7 --all-stores --execute", "k7", cart)

	d.announced = func(r results) {
		delete(r.abandoned, cart)
		for key, set := range map[string]total{"c7": {Events: 3, Cents: 1200}, "c8": {}} {
			set.Events += r.totals[key].Events - before.totals[key].Events
			set.Cents += r.totals[key].Cents - before.totals[key].Cents
			if r.totals[key] = set; set.Events == 0 {
				delete(r.totals, key)
			}
		}
		for h, cents := range before.hourly {
			if h.key == "c8" && closed[h] == 0 {
				if r.hourly[h] -= cents; r.hourly[h] == 0 {
					delete(r.hourly, h)
				}
			}
		}
	}
	d.ok(d.compare()) // at once: the verbs end after the commit
	d.stop()
	d.start("shop")
}

func startAtEnd(d *drill) {
	d.hours(3)
	d.input = nil // but the table is read whole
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
	eu.openShop()
	eu.running(1)
	topics := d.topicIDs(eu.app)
	d.build.cap = 300 // the mistake
	d.running(1)

	d.open("reset.md", "Reset an application")
	eu.underLoad(func() {
		d.do(negative, "shop reset --execute").says(`(?i)stop`)
		d.stop()
		d.do(0, "shop reset").says(`are sent again`, `^delete .*shop-totals-changelog`).lists(`^delete .*shop-eu`)
		d.do(0, "shop reset --execute")
	})
	d.ok(d.compare())
	d.output = nil
	d.build.cap = 0
	d.start("shop")

	after := d.topicIDs(eu.app)
	d.ok(unless(maps.Equal(after, topics), "the neighbour has the topics %v, and had %v", after, topics))
	eu.finish()
}
