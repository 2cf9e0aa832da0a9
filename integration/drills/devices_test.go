//go:build drills

package drills

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/cluster/admin"
)

const devicesID = "devices"

// upkeep is the life of examples/devices. Two instances run, and the fleet sends until the last
// repair is over.
type upkeep struct {
	*drill
	fleet    *fleet
	longAgo  time.Time // when the fleet was installed
	deployed time.Time // when the present build began to run
	erased   string    // the id of a meter
	// beforeSunday has the alerts that the store outages lacks while it rests on the first savepoint.
	beforeSunday map[result]int64
}

func deviceUpkeep(d *drill) {
	u := newUpkeep(d)
	for _, chapter := range []struct {
		name string
		run  func()
	}{
		{"the first start", func() { u.deploy() }},
		{"retention, compaction, and a new aggregate", u.addAggregate},
		{"a bug, and its repair", u.repairEnergy},
		{"an erasure, and more partitions", func() { u.erase(); u.grow() }},
		{"two more bugs, and their repair", u.repairBoth},
	} {
		began := time.Now()
		u.Log("chapter:", chapter.name)
		chapter.run()
		u.until(func() error { return u.compare(u.deployed) })
		u.Logf("equal to the batch after %v", time.Since(began).Round(time.Second))
	}
	u.fleet.stop()
	end := time.Now().Add(time.Hour) // CloseIdle sends the last results
	u.until(func() error { return u.compare(end) })
	u.confirm("shop reconcile --start wednesday")
	u.stop()
	u.ok(u.compare(end))
}

// newUpkeep writes five minutes of input from two days ago, and the last minute or two.
func newUpkeep(d *drill) *upkeep {
	now := time.Now().UTC()
	u := &upkeep{drill: d, longAgo: now.Truncate(10 * time.Minute).Add(-48 * time.Hour)}
	d.prefix = "" // no other drill has the example's topics
	d.ok(d.cluster.CreateTopics(d.Context(), 4,
		"readings", "meters", "site-energy", "silent-meters", "misdated-readings", "meter-outages"))
	d.configure("meters", map[string]string{"cleanup.policy": "compact", "segment.ms": days(1),
		"min.compaction.lag.ms": days(7), "min.cleanable.dirty.ratio": "0.0"})
	d.settings = []string{"KOLK_HTTP_WRITE_TOKEN=to-write-" + d.app} // the dry run of an erasure needs it too

	u.fleet = newFleet(d.newProducer())
	u.fleet.install(u.longAgo.Add(-time.Minute))
	d.ok(u.fleet.history(d.Context(), u.longAgo, u.longAgo.Add(5*time.Minute)))
	now = time.Now().UTC().Truncate(time.Second)
	lately := now.Truncate(time.Minute).Add(-time.Minute)
	u.fleet.rest(u.longAgo.Add(10*time.Minute), lately)
	d.ok(u.fleet.history(d.Context(), lately, now))
	u.fleet.start(d.Context(), now)
	d.Cleanup(u.fleet.stop)
	return u
}

// age lets the broker cut the readings and compact the meters. Both then keep a day, as the example
// asks. The broker removes whole segments, so some older readings stay, and their rows do not.
func (u *upkeep) age() {
	u.cut("readings", func(r *kgo.Record) bool {
		return r.Timestamp.Before(u.longAgo.Add(time.Duration(1+r.Partition) * time.Minute))
	})
	u.configure("readings", map[string]string{"retention.ms": days(1)})
	u.configure("meters", map[string]string{"min.compaction.lag.ms": days(1)})
	u.until(func() error {
		old := 0
		for _, r := range u.records("meters") {
			if time.Since(r.Timestamp) > 24*time.Hour {
				old++
			}
		}
		return unless(old == habits, "the broker keeps %d old rows of %d meters", old, habits)
	})
}

// deploy replaces the instances with those of the build that some flags stand for.
func (u *upkeep) deploy(flags ...string) printout {
	u.Helper()
	u.flags = flags
	u.grant(u.app)
	plan := u.command(0, "shop plan")
	u.stop()
	u.start("shop run")
	u.start("shop run")
	u.joined()
	u.deployed = time.Now()
	return plan
}

// command runs a line to its end. It gets write ACLs only for --execute.
func (u *upkeep) command(code int, line string) printout {
	u.Helper()
	role := admin.Reads
	if strings.Contains(line, " --execute") {
		role = admin.Writes
	}
	p := u.exits(u.spawn(role, line), code)
	u.Logf("$ %s\n%s", line, p.text)
	return p
}

// printed returns the command that follows a text, in backquotes. It must be the only one.
func (p printout) printed(before string) string {
	p.d.Helper()
	pattern := before + " `(shop [^`]+)`"
	commands := slices.Compact(p.says(pattern).all(pattern))
	p.d.ok(unless(len(commands) == 1, "the output recommends several commands: %q", commands))
	return commands[0]
}

// execute runs a command as a dry run, and then as that advises.
func (u *upkeep) execute(line string) printout {
	u.Helper()
	u.command(0, line).says(`Add --execute`)
	return u.command(0, line+" --execute")
}

// save stands for the savepoint of a night.
func (u *upkeep) save(dir string) {
	u.Helper()
	u.command(0, "shop savepoint create "+dir+" --execute")
}

// addAggregate counts the alerts that the processor sends.
func (u *upkeep) addAggregate() {
	// The pause lets the batch know which alerts are older than the savepoint.
	const resume = `To continue: (shop resume.*)`
	paused := u.command(0, "shop pause --execute").says(resume)
	u.beforeSunday = u.received(u.records("silent-meters"))
	u.save("sunday")
	u.command(0, paused.all(resume)[0])
	u.age()
	u.until(func() error {
		return unless(len(u.records("silent-meters")) > len(u.beforeSunday), "no alert has come since the savepoint")
	})

	plan := u.deploy("--outages").lists(`^(\S+) +(?:new|removed)`, "outages")
	backfill := strings.ReplaceAll(plan.printed(`once all instances run this build, run`), "SAVEPOINT", "sunday")
	u.until(func() error {
		dryRun := u.await(u.spawn(admin.Reads, backfill))
		return unless(!strings.Contains(dryRun, "wait until all its tasks have committed"), "%s", dryRun)
	})
	u.execute(backfill).says(`^Records sent to meter-outages: [1-9]`)
}

// runBugs runs a build with some bugs until each has given a wrong result, and deploys the fix.
func (u *upkeep) runBugs(bugs ...string) {
	u.Helper()
	right := u.flags
	u.deploy(slices.Concat(right, bugs)...)
	u.until(func() error {
		sums, rightSums := u.results(time.Now())
		counts, rightCounts := u.outages(time.Time{})
		showsAll := hasWrongValue(sums, rightSums) &&
			(!slices.Contains(bugs, "--wrong-outages") || hasWrongValue(counts, rightCounts))
		return unless(showsAll, "%s have not all given a wrong result", bugs)
	})
	u.deploy(right...)
	// Otherwise reconcile could list a window that is still open, and lacks readings of the batch.
	u.until(u.hasSumsSinceDeploy)
}

// hasSumsSinceDeploy returns an error until a window has closed that ends after the last deploy.
func (u *upkeep) hasSumsSinceDeploy() error {
	for r := range u.received(u.records("site-energy")) {
		if r.at.After(u.deployed) {
			return nil
		}
	}
	return errors.New("all sums are of windows from before the deploy")
}

func hasWrongValue[K comparable](got, want map[K]int64) bool {
	for key, value := range got {
		if value != want[key] {
			return true
		}
	}
	return false
}

func (u *upkeep) repairEnergy() {
	u.save("monday")
	u.fleet.hasMovedOut.Store(true) // its last results are out before the erasure
	u.runBugs("--wrong-energy")
	// The oldest results have no verdict, so the exit code depends on whether the newest have one.
	everything := printout{u.drill, u.await(u.spawn(admin.Reads, "shop reconcile"))}
	everything.says(`^topic site-energy: retention .*give --start a later savepoint`)
	u.findWrongSums("shop reconcile --start monday")
	backfill := u.planSums("monday")
	u.findWrongSums(u.command(0, backfill).printed(`To see the differences first, run`))
	u.execute(backfill).says(`^Records sent to site-energy: [1-9]`)
}

// findWrongSums wants a verdict on each sum that differs, and the value of the batch beside it.
func (u *upkeep) findWrongSums(reconcile string) {
	u.Helper()
	p := u.command(negative, reconcile).lists(`^(?:store|topic) \S+ +unknown .*`)
	_, want := u.results(time.Now())
	const wrongSum = `^(?:store energy +different +\d|topic site-energy +different) +([a-z]+ +\S+ +\S+ +\d+) `
	for _, row := range p.says(wrongSum).all(wrongSum) {
		columns := strings.Fields(row) // the site, the start, the end and the recomputed sum
		end, err := time.Parse(time.RFC3339, columns[2])
		u.ok(err)
		wh := fmt.Sprint(want[result{"site-energy", columns[0], end}])
		u.ok(unless(columns[3] == wh, "reconcile has %s, and the batch %s", row, wh))
	}
}

// planSums returns the backfill that corrects the sums that were sent since a savepoint.
func (u *upkeep) planSums(start string) string {
	u.Helper()
	backfill := "shop backfill energy --start " + start
	const uncorrected = `^Output (\S+) gets no past results without --send-past`
	return backfill + " --send-past " + u.command(0, backfill).says(uncorrected).all(uncorrected)[0]
}

// confirm wants reconcile to find all stores and outputs equal.
func (u *upkeep) confirm(reconcile string) {
	u.Helper()
	u.command(0, reconcile).
		says(`^topic site-energy +equal +[1-9]`, `^topic silent-meters +equal +[1-9]`, `^store outages +equal +[1-9]`)
}

// erase removes a meter. Its past alerts stay in their topic, and its readings in the input.
func (u *upkeep) erase() {
	u.erased = u.fleet.ids[household]
	u.execute("shop state erase --all-stores "+u.erased).says(`^meters +[1-9]`, `^outages +1$`, `inputs: .*readings`)
}

func (u *upkeep) grow() {
	grown, err := u.adm.UpdatePartitions(u.Context(), 6, "readings")
	u.ok(errors.Join(err, grown.Error()))
	var plan string
	for _, p := range u.instances {
		plan = u.exits(p, 1).printed(`readings: it has grown .* run`)
	}
	u.instances = nil
	u.until(func() error {
		u.fleet.producer.Store(u.newProducer())
		isInNew := func(r *kgo.Record) bool { return r.Partition >= 4 }
		return unless(slices.ContainsFunc(u.records("readings"), isInNew), "the producer still uses 4 partitions")
	})
	u.command(negative, plan).says(`^Next step: add Repartition\("readings-sorted", topology.Partitions\(4\)\)`)
	u.deploy("--outages", "--repartition").lists(`^(\S+) +(?:new|removed)`)
}

func (u *upkeep) repairBoth() {
	u.save("tuesday")
	u.runBugs("--wrong-energy", "--wrong-outages")
	u.findWrongSums("shop reconcile --start tuesday")
	u.execute(u.planSums("tuesday")).says(`^Records sent to site-energy: [1-9]`)

	// The input has more history of this store than any savepoint.
	const backfill, accepts = "shop backfill outages", `accept it with (--[a-z-]+)`
	flag := u.command(negative, backfill).says(`retention has removed`, accepts).all(accepts)[0]
	u.execute(backfill+" "+flag).says(`stays erased in outages`, `^Accepted: retention has removed`,
		`^Accepted: compaction may have removed`)
	u.beforeSunday = nil
	u.save("wednesday")
}
