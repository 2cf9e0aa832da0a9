//go:build drills

package drills

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// result is a row of site-energy, silent-meters or misdated-readings.
type result struct {
	topic, key string
	at         time.Time // in UTC: the end of the window, or the true time of the alert or reading
}

func (r result) String() string {
	return fmt.Sprint(r.topic, " ", r.key, " ", r.at.Format(time.RFC3339))
}

// upload is a record of readings or meters.
type upload struct {
	Number    int64 // the second in which the reading was really taken
	Wh        int64
	At, Since time.Time
	Site      string
}

// deviceBatch computes the results of some input in plain loops. Alerts and misdated readings have
// the value 1.
func (u *upkeep) deviceBatch(input []*kgo.Record) map[result]int64 {
	rows, readings := make(map[string][]upload), make(map[string][]upload)
	results := make(map[result]int64)
	for _, r := range input {
		var v upload
		u.ok(json.Unmarshal(r.Value, &v))
		switch id := string(r.Key); {
		case r.Topic == "meters":
			rows[id] = append(rows[id], v)
		case v.At.Sub(r.Timestamp).Abs() > time.Minute:
			results[result{"misdated-readings", id, time.Unix(v.Number, 0).UTC()}] = 1
		default:
			readings[id] = append(readings[id], v)
		}
	}
	for id, all := range readings {
		slices.SortFunc(all, func(a, b upload) int { return a.At.Compare(b.At) })
		all = slices.CompactFunc(all, func(a, b upload) bool { return a.Number == b.Number })
		for i, r := range all {
			var site string
			for _, row := range rows[id] {
				if !row.Since.After(r.At) {
					site = row.Site
				}
			}
			if site == "" { // compaction has removed the row
				continue
			}
			results[result{"site-energy", site, r.At.Truncate(energyWindow).Add(energyWindow)}] += r.Wh
			if due := r.At.Add(silentAfter); i == len(all)-1 || !all[i+1].At.Before(due) {
				results[result{"silent-meters", id, due}] = 1
			}
		}
	}
	return results
}

// received returns what a consumer has of some output. The last sum of a window counts, and each
// alert or misdated reading. No sum may come twice in a row.
func (u *upkeep) received(output []*kgo.Record) map[result]int64 {
	results := make(map[result]int64)
	for _, r := range output {
		switch r.Topic {
		case "site-energy":
			var key struct {
				Key string
				End time.Time
			}
			var wh int64
			u.ok(errors.Join(json.Unmarshal(r.Key, &key), json.Unmarshal(r.Value, &wh)))
			row := result{r.Topic, key.Key, key.End}
			u.ok(unless(results[row] != wh, "%v has got %d twice", row, wh))
			results[row] = wh
		case "silent-meters":
			var last time.Time
			u.ok(json.Unmarshal(r.Value, &last))
			results[result{r.Topic, string(r.Key), last.Add(silentAfter)}]++
		default:
			var v upload
			u.ok(json.Unmarshal(r.Value, &v))
			results[result{r.Topic, string(r.Key), time.Unix(v.Number, 0).UTC()}]++
		}
	}
	return results
}

// results returns the rows of the outputs, and those of the batch, up to a time.
func (u *upkeep) results(until time.Time) (got, want map[result]int64) {
	got = u.received(slices.Concat(u.records("site-energy"), u.records("silent-meters"), u.records("misdated-readings")))
	input, err := u.fleet.log()
	u.ok(err)
	want = u.deviceBatch(input)
	isLater := func(r result, _ int64) bool { return r.at.After(until) }
	maps.DeleteFunc(got, isLater)
	maps.DeleteFunc(want, isLater)
	return got, want
}

// compare returns an error unless all outputs equal the batch up to a time.
func (u *upkeep) compare(until time.Time) error {
	got, want := u.results(until)
	err := difference("the results", got, want)
	if slices.Contains(u.flags, "--outages") {
		counted, due := u.outages(until)
		err = errors.Join(err, difference("meter-outages", counted, due))
	}
	return err
}

// outages returns the last count of each meter, and that of the batch up to its time, or at least
// until. The aggregate is newer than the cut, so the batch gets only what the broker has kept.
func (u *upkeep) outages(until time.Time) (got, want map[string]int64) {
	got, want = make(map[string]int64), make(map[string]int64)
	times := make(map[string]time.Time)
	for _, r := range u.records("meter-outages") {
		id := string(r.Key)
		if r.Value == nil {
			delete(got, id)
			continue
		}
		var n int64
		u.ok(json.Unmarshal(r.Value, &n))
		got[id], times[id] = n, r.Timestamp
	}
	for r := range u.deviceBatch(slices.Concat(u.records("meters"), u.records("readings"))) {
		isDue := !r.at.After(until) || !r.at.After(times[r.key])
		if r.topic == "silent-meters" && isDue && r.key != u.erased && u.beforeSunday[r] == 0 {
			want[r.key]++
		}
	}
	return got, want
}
