//go:build drills

package drills

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/cluster/admin"
)

// differing matches the key of a row in a comparison.
const differing = `  (?:different|missing|extra|unknown) .*?\b(c\d+|Zürich|Bern|Genève)\b`

func totalJSON(t total) string {
	return fmt.Sprintf(`{"events":%d,"cents":%d}`, t.Events, t.Cents)
}

func reconcile(d *drill) {
	d.running(1)
	d.subscribe("c6", "basic") // the events before it keep the old plan
	d.hours(1)
	d.settle()
	d.open("reconcile.md", "Recompute")
	d.underLoad(func() { // the load goes on in that day, so only its first hours are at rest
		d.do(0, "shop reconcile --since 2023-11-14 --until 2023-11-15", "2023-11-15", "2023-11-14T02:00:00Z").
			says(`-hourly +equal +[1-9]`, `-best +equal +[1-9]`, `-abandoned +equal +[1-9]`, `-risks +equal +[1-9]`)
	})
	d.settle()
	d.do(0, "shop reconcile").says(`-totals +equal +40 `, `deadlines +equal +[1-9]`)

	want, file := d.batch(), "customer,hour,sum\n"
	for h, cents := range want.hourly {
		file += fmt.Sprintf("%s,%s+00,%d\n", h.key, h.start.Format(time.DateTime), cents)
	}
	d.ok(os.WriteFile(filepath.Join(d.dir, "hourly.csv"), []byte(file), 0o600))
	d.open("reconcile.md", "Compare with a batch job")
	d.do(0, "shop reconcile --topic hourly --file hourly.csv").says(fmt.Sprintf(`equal +%d `, len(want.hourly)))

	d.stop()
	right := want.totals["c7"]
	lost := totalJSON(total{Events: right.Events - 1, Cents: right.Cents - 137})
	java := d.cluster.Client(d) // has kolk's partitioner
	d.ok(java.ProduceSync(d.Context(), &kgo.Record{Topic: d.app + "-totals-changelog", Key: []byte("c7"),
		Value: []byte(lost), Timestamp: at(d.next - 1)}).FirstErr())
	d.start("shop")
	d.joined()
	d.open("reconcile.md", "Recompute")
	// The shop has NewUnordered, so the row is listed without a verdict.
	d.do(cannotTell, "shop reconcile").lists(differing, "c7").says(totalJSON(right) + " +" + lost)
	d.open("state.md", "Correct a key")
	const example = `{"events": 3, "cents": 1200}`
	d.do(0, "shop state set totals c7 '"+example+"' --execute", example, totalJSON(right))
}

func explain(d *drill) {
	d.running(1)
	var counted, dropped []string
	seen := make(map[string]bool)
	for _, e := range d.input {
		switch place := fmt.Sprintf("%s/%d@%d", e.record.Topic, e.record.Partition, e.record.Offset); {
		case e.customer != "c21":
		case seen[e.id]:
			dropped = append(dropped, place)
		default:
			counted, seen[e.id] = append(counted, place), true
		}
	}
	d.ok(unless(dropped != nil, "c21 has no duplicate"))
	d.open("reconcile.md", "Why this value?")
	d.do(0, "shop explain totals c21").says(totalJSON(d.batch().totals["c21"]), "duplicate", "has the same value").
		lists(`^(\S+@\d+) .*{"events"`, counted...).lists(`^(\S+@\d+) .*duplicate at seen`, dropped...)
}

func reprocess(d *drill) {
	d.settings = []string{"KOLK_ON_PROCESS_ERROR=skip"} // the mistake: refunds are lost
	d.running(1)
	d.open("savepoints.md", "Create")
	d.do(0, "shop savepoint create sp --execute")
	d.do(0, "shop savepoint inspect sp").says("totals")
	earlier := d.read()
	for _, customer := range []string{"c1", "c2"} {
		d.event(customer, -50)
		d.hours(1)
	}
	d.settle()
	d.stop()

	d.build.hasRefunds = true
	d.open("savepoints.md", "Reprocess since a savepoint")
	d.output = d.output[:earlier] // exactly the results since the savepoint come again
	d.do(0, "shop savepoint restore sp --replace --execute").says("are sent again|has finished before").follow("shop run")
}

// onlyState leaves a stopped application whose inputs are deleted, and ACLs for its successor.
func (d *drill) onlyState() {
	d.running(1)
	d.stop()
	ends, err := d.adm.ListEndOffsets(d.Context(), d.topic("events"), d.topic("plans"))
	d.ok(errors.Join(err, ends.Error()))
	deleted, err := d.adm.DeleteRecords(d.Context(), ends.Offsets())
	d.ok(errors.Join(err, deleted.Error()))
	d.grant(d.app + "2")
}

func grow(d *drill) {
	d.onlyState()
	d.hours(1) // a backlog, placed by the old count
	grown, err := d.adm.UpdatePartitions(d.Context(), 8, d.topic("events"), d.topic("plans"))
	d.ok(errors.Join(err, grown.Error()))
	d.until(func() error {
		ends, err := d.adm.ListEndOffsets(d.Context(), d.topic("events"))
		return errors.Join(err, ends.Error(), unless(len(ends[d.topic("events")]) == 8, "the input has not grown"))
	})
	d.client.PurgeTopicsFromProducing(d.topic("events"), d.topic("plans"))
	d.hours(1)
	isNew := func(e event) bool { return e.record.Partition >= 4 }
	d.ok(unless(slices.ContainsFunc(d.input, isNew), "the producer still uses 4 partitions"))

	d.open("rescaling.md", "Move the state with a savepoint")
	d.do(0, "shop savepoint catch-up --execute")
	d.do(0, "shop savepoint create sp --execute")
	d.do(0, "shop savepoint restore sp --application shop2 --retire --execute").follow("shop run --application shop2")
}

func convert(d *drill) {
	d.onlyState()
	d.hours(1)
	d.build.hasAccounts = true
	d.open("savepoints.md", "Convert values")
	d.do(0, "shop savepoint create sp --execute")
	d.do(0, "shop savepoint restore sp --application shop2 --convert totals --execute").
		follow("shop run --application shop2")
}

func exportAndLoad(d *drill) {
	d.onlyState()
	d.open("savepoints.md", "Create")
	d.do(0, "shop savepoint create sp --execute")
	d.open("savepoints.md", "Rows as JSON Lines")
	d.do(0, "shop savepoint inspect sp --rows totals > totals.jsonl")

	path, rows := filepath.Join(d.dir, "totals.jsonl"), make(map[string]total)
	file, err := os.ReadFile(path)
	d.ok(err)
	for line := range strings.Lines(string(file)) {
		var row struct {
			Key   string
			Value total
		}
		d.ok(json.Unmarshal([]byte(line), &row))
		rows[row.Key] = row.Value
	}
	d.ok(difference("the export", rows, d.batch().totals))

	// One row changes, to show that the state comes from the file.
	more := func(t total) total { return total{Events: t.Events, Cents: t.Cents + 1000} }
	d.ok(os.WriteFile(path, fmt.Appendf(file, `{"key": "c7", "value": %s}`, totalJSON(more(rows["c7"]))), 0o600))
	d.announced = func(r results) { r.totals["c7"] = more(r.totals["c7"]) }
	restored := d.do(0, "shop savepoint restore sp --application shop2 --rows totals=totals.jsonl --execute")
	d.open("savepoints.md", "Reprocess since a savepoint")
	restored.follow("shop run --application shop2")
}

func pause(d *drill) {
	d.running(2)
	d.underLoad(func() {
		d.open("which-tool.md", "Pause")
		d.do(0, "shop pause --reason 'database upgrade' --execute")
		before := d.read()
		sent := d.sent()

		d.stop()
		d.start("shop")
		d.joined()
		d.open("state.md", "Read")
		d.do(0, "shop state get totals c7").says(totalJSON(sent.totals["c7"])).lists(`changelog`)
		d.open("health.md", "The whole application")
		d.do(negative, "shop status").says(`database upgrade`, `, lag [1-9]`, `^ +shop resume$`)
		d.taken++ // the printed remedy only plans
		d.exits(d.spawn(admin.Reads, "shop resume"), 0).says("Add --execute")
		d.ok(unless(d.read() == before, "results were sent during the pause"))

		d.open("which-tool.md", "Pause")
		d.do(0, "shop resume --execute")
	})
}

func dualRun(d *drill) {
	const limit, over = 5000, 2000 // only the new version limits a price
	d.running(1)
	d.grant(d.app + "-dualrun-v2")
	d.build.cap = limit
	d.open("dual-run.md", "Dual run")
	d.underLoad(func() { d.do(0, "shop dualrun start v2 --execute").follow("shop run --application shop-dualrun-v2") })
	d.restored()
	d.underLoad(func() { d.do(0, "shop dualrun compare v2 --execute") })

	d.nextCase() // the versions differ
	first, second := d.event("c1", limit+over), d.event("c2", limit+over)
	d.hours(1)
	d.underLoad(func() {
		d.do(cannotTell, "shop dualrun compare v2 --execute").
			lists(differing, "c1", "c1", regionOf("c1"), "c2", "c2", regionOf("c2")) // totals, hourly and best
		d.do(0, "shop dualrun cutover v2 --execute")
	})
	d.announced = func(r results) { // the old version has sent these
		r.hourly[first] += over
		r.hourly[second] += over
	}
	d.hours(1)
	d.settle()

	d.open("dual-run.md", "Roll back")
	d.underLoad(func() { d.do(0, "shop dualrun cutover v2 --back --execute") })
	d.build.cap, d.announced = 0, nil
	d.hours(1)
	d.settle()

	// The last total of a key would hide an update that was lost or doubled. Only the cut-over and the
	// rollback send one again, for the two customers whose totals differ.
	updates, corrections := make(map[string]int64), map[string]int{"c1": 2, "c2": 2}
	for _, r := range d.output {
		if key := string(r.Key); r.Topic == d.topic("totals") {
			if valueOf[total](d, r).Events == updates[key] && corrections[key] > 0 {
				corrections[key]--
				continue
			}
			updates[key]++
			d.ok(unless(valueOf[total](d, r).Events == updates[key], "update %d of %s is %s", updates[key], key, r.Value))
		}
	}
	d.ok(unless(corrections["c1"]+corrections["c2"] == 0, "these corrections are missing: %v", corrections))
}
