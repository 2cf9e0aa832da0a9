//go:build drills

package drills

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/cluster/admin"
)

const repairID = "repair"

// incident is a bug in the service in the directory delivery, and its repair under traffic.
type incident struct {
	*drill
	orders *orders
}

// repairWrongFunction begins with `reconcile`, and takes each later command from the one before it.
func repairWrongFunction(d *drill) {
	x := newIncident(d)
	x.age()
	x.orders.start(x.Context())
	x.deploy("--truncates")
	x.awaitOrders(4 * arrivesAfter)

	x.flags = nil // the operator has the fixed build
	x.command("shop reconcile", cannotTell, negative).says(`--start`)
	found := x.command("shop reconcile --start monday", negative).says(`owed +different`)
	x.deploy()
	repair := found.names("`(shop .*backfill --all .*?)`")
	x.command(repair, 0).says(`Add --execute`)
	restore := x.command(repair+" --execute", 0).says(`Records sent to \S+commissions: [1-9]`).
		names(`stop all instances, and run: (shop .*)$`)
	x.stop()
	x.command(restore, 0)
	x.start("shop run")
	x.start("shop run")

	x.awaitOrders(2 * arrivesAfter)
	x.ok(x.orders.stop())
	x.ok(x.orders.close(x.Context()))
	x.until(x.compareAll)
	x.stop()
	x.ok(x.compareAll())
}

func newIncident(d *drill) *incident {
	for _, name := range []string{"orders", "arrivals", "rates", "alerts", "commissions", "owed", "bills"} {
		d.cluster.Topic(d, d.topic(name), 2)
	}
	x := &incident{d, &orders{prefix: d.prefix, producer: d.newProducer(), percents: make(map[string]int64)}}
	d.Cleanup(x.orders.running.Wait)
	x.configure("rates", map[string]string{"cleanup.policy": "compact"})
	x.ok(x.orders.setAllRates(x.Context(), 15))
	for range 120 {
		x.ok(x.orders.step(x.Context()))
	}
	x.grant(x.app)
	x.start("shop run")
	x.start("shop run")
	x.joined()
	x.until(func() error { return x.compare("owed") })
	return x
}

// age lets the broker compact the rates, takes the savepoint of a backup, and cuts the streams. From
// then on, only that savepoint has the history.
func (x *incident) age() {
	ends, err := x.adm.ListEndOffsets(x.Context(), x.topic("rates"))
	x.ok(errors.Join(err, ends.Error()))
	isOld := func(r *kgo.Record) bool { return r.Offset < ends[r.Topic][r.Partition].Offset }
	x.configure("rates", map[string]string{"segment.ms": "1", "min.cleanable.dirty.ratio": "0.0"})
	x.until(func() error {
		// The cleaner leaves out the newest segment, and only a record closes that.
		x.ok(x.orders.setAllRates(x.Context(), 17))
		return unless(!slices.ContainsFunc(x.records("rates"), isOld), "the broker has not compacted the rates")
	})
	x.configure("rates", map[string]string{"min.compaction.lag.ms": days(30), "segment.ms": days(7)})
	for range arrivesAfter + 5 {
		x.ok(x.orders.step(x.Context()))
	}
	x.until(func() error { return x.compare("owed") })

	x.exits(x.spawn(admin.Writes, "shop savepoint create monday --execute"), 0)
	for _, name := range []string{"orders", "arrivals"} {
		x.cut(name, func(r *kgo.Record) bool {
			return valueOf[struct{ At time.Time }](x.drill, r).At.Before(minute(90 + 20*int(r.Partition)))
		})
	}
}

// deploy replaces the instances one by one with those of another build.
func (x *incident) deploy(flags ...string) {
	x.flags = flags
	for _, old := range slices.Clone(x.instances) {
		x.instances = x.instances[1:]
		x.ok(old.Signal(syscall.SIGTERM))
		x.exits(old, 0)
		x.start("shop run")
	}
	x.joined()
}

// awaitOrders waits until some more orders are placed, and the application has got that far.
func (x *incident) awaitOrders(count int64) {
	want := x.orders.sent.Load() + count
	x.until(func() error {
		isLate := func(r *kgo.Record) bool { return r.Timestamp.After(minute(int(want))) }
		return unless(slices.ContainsFunc(x.records("commissions"), isLate), "no commission is from after minute %d", want)
	})
}

// command counts a command, and runs it to its end. It must exit with one of some codes.
func (x *incident) command(line string, codes ...int) printout {
	x.Helper()
	if x.taken++; x.taken > x.commands {
		x.Fatalf("the task takes more than %d commands", x.commands)
	}
	var p *process
	switch {
	case !strings.Contains(line, " --execute"):
		p = x.spawn(admin.Reads, line)
	case *kills > 0:
		verb := "shop savepoint restore --replace --execute" // each round has another directory
		if strings.Contains(line, "backfill") {
			verb = "shop backfill --all --execute"
		}
		var wasKilled bool
		p, wasKilled = x.interrupt(verb, line)
		// A kill may come after the last write. If it has not, the results show that.
		if wasKilled && strings.Contains(x.await(p), "restored already") {
			codes = []int{negative}
		}
	default:
		p = x.spawn(admin.Writes, line)
	}
	text := x.await(p)
	x.Logf("$ %s\n%s", line, text)
	if !slices.Contains(codes, p.State().ExitCode()) {
		x.Fatalf("%s: %v, want an exit status of %v", line, p.State(), codes)
	}
	return printout{x.drill, text}
}

// names returns the only command that a pattern finds.
func (p printout) names(pattern string) string {
	p.d.Helper()
	found := slices.Compact(p.says(pattern).all(pattern))
	if len(found) > 1 {
		p.d.Fatalf("the output names several commands: %q", found)
	}
	return found[0]
}

func (x *incident) compareAll() (err error) {
	for _, name := range slices.Sorted(maps.Keys(x.orders.batch())) {
		err = errors.Join(err, x.compare(name))
	}
	return err
}

// compare judges an output as a consumer that keeps the last value of each result. An event may be
// corrected, but not repeated.
func (x *incident) compare(name string) error {
	got, want := make(map[resultOf]int64), x.orders.batch()[name]
	for _, r := range x.records(name) {
		of, value := resultOf{key: string(r.Key)}, valueOf[int64](x.drill, r)
		if name != "owed" {
			of.at = r.Timestamp.UTC()
			if before, wasSent := got[of]; wasSent && (before == value || before == want[of]) {
				x.Fatalf("%s has got %d for %v, and then %d", name, before, of, value)
			}
		}
		got[of] = value
	}
	for of, value := range want {
		if got[of] != value {
			return fmt.Errorf("%s has %d for %v, want %d", name, got[of], of, value)
		}
	}
	return unless(len(got) == len(want), "%s has %d results, want %d", name, len(got), len(want))
}
