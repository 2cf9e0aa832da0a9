package overview

import (
	"context"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"net/url"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/instance/serve"
	"github.com/kolkstreams/kolk/internal/notice"
)

// api is the prefix of the JSON routes.
const api = "/kolk/api/v1/"

// instanceReport is what an instance says of itself. Other builds read it, so fields are only
// added.
type instanceReport struct {
	Instance        Instance             `json:"instance"`
	Tasks           []Task               `json:"tasks"`
	Standbys        map[string]Standby   `json:"standbys"` // by task
	MissingStandbys int                  `json:"missing_standbys"`
	Globals         []Store              `json:"globals"`
	Nodes           map[string]NodeStats `json:"nodes"`
	Notices         []notice.Notice      `json:"notices"`
	Infos           []notice.Notice      `json:"infos"` // see report.Snapshot
	Pause           *Pause               `json:"pause"`
	Slipping        []string             `json:"slipping"`     // tasks whose lag grows, in records or in time
	DeadLetters     []string             `json:"dead_letters"` // topics
	Gone            []Instance           `json:"gone"`
	Copies          map[string]Copy      `json:"copies,omitempty"`      // by task
	Sorting         map[string]string    `json:"sorting,omitempty"`     // as in Status
	WasAssigned     bool                 `json:"was_assigned,omitzero"` // see report.Snapshot

	GlobalDrops map[string]map[string]int64 `json:"global_drops,omitempty"` // by node and reason
}

// Marshal returns the JSON of a type of this package. Keys may have any bytes.
func Marshal(v any) ([]byte, error) {
	return json.Marshal(v, json.Deterministic(true), jsontext.AllowInvalidUTF8(true))
}

// reportOf returns the part of a report that every release can give, except for the notices: those
// of Health have no kinds.
func reportOf(h kolk.Health) instanceReport {
	r := instanceReport{
		Instance: Instance{URL: h.URL, State: h.State.String(), Reason: h.Reason, Since: h.Since, Detail: "health",
			RestoreLeftSeconds: h.RestoreLeft.Seconds()},
		Standbys: make(map[string]Standby), MissingStandbys: h.MissingStandbys, Pause: pauseOf(h.Pauses),
		Copies: copiesOf(h),
	}
	for _, t := range h.Tasks {
		r.Tasks = append(r.Tasks, taskOf(t))
	}
	for _, s := range h.Standbys {
		r.Standbys[s.Task] = Standby{State: s.State.String(), WarmUp: s.WarmUp, Lag: s.Lag, AgeSeconds: s.Age.Seconds()}
	}
	for _, g := range h.Globals {
		r.Globals = append(r.Globals, Store{Name: g.Store.Name, Global: true, Entries: g.Store.Entries,
			Bytes: g.Store.Bytes, Bound: g.Store.Expected, Restores: restoresOf(g.Restores)})
	}
	return r
}

func taskOf(h kolk.TaskHealth) Task {
	t := Task{ID: h.Task, State: h.State.String(), Lag: h.Lag, StreamTime: printable(h.StreamTime), Waiting: h.Waiting,
		Restores: restoresOf(h.Restores), Dropped: h.Dropped, DiskBytes: h.DiskBytes,
		RestoreForecastSeconds: h.RestoreForecast.Seconds(), RestoreSpeedMeasured: h.RestoreSpeedMeasured}
	for _, c := range h.Held {
		t.Held = append(t.Held, HeldClock{c.Node, printable(c.Time), c.Behind.Seconds(), c.By})
	}
	for _, s := range h.Stores {
		t.Stores = append(t.Stores, TaskStore{Name: s.Name, Entries: s.Entries, Bytes: s.Bytes, Bound: s.Expected})
	}
	for _, k := range h.HotKeys {
		t.HotKeys = append(t.HotKeys, HotKey(k))
	}
	for _, e := range h.LargeEntries {
		t.LargeEntries = append(t.LargeEntries, LargeEntry(e))
	}
	for _, k := range h.LargeKeys {
		t.LargeKeys = append(t.LargeKeys, LargeKey(k))
	}
	return t
}

// printable limits an event time to the years of RFC 3339. Producers confuse units of time.
func printable(at time.Time) time.Time {
	if last := time.Date(9999, 12, 31, 0, 0, 0, 0, time.UTC); at.After(last) {
		return last
	}
	return at.UTC()
}

func restoresOf(all []kolk.RestoreProgress) (out []Restore) {
	for _, p := range all {
		if !p.Done {
			out = append(out, Restore{Store: p.Store, Partition: p.Partition, Share: p.Share, Rate: p.RecordsPerSec,
				Remaining: max(0, p.End-p.Position), LeftSeconds: p.Left.Seconds(), StalledSeconds: p.Stalled.Seconds()})
		}
	}
	return out
}

// fetchReport requests the report of an instance, or else its Health.
func fetchReport(ctx context.Context, c *serve.Client, base string) (r instanceReport, err error) {
	err = c.JSON(ctx, base, api+"instance", &r)
	isReport := err == nil && r.Instance.Detail != "" // without package cli, a handler of the user may answer
	if isReport || isUnreachable(err) {
		return r, err
	}
	return fetchHealth(ctx, c, base)
}

// fetchHealth makes a report of the Health of an instance.
func fetchHealth(ctx context.Context, c *serve.Client, base string) (r instanceReport, err error) {
	var h struct {
		kolk.Health
		Notices, Infos []notice.Notice
	}
	if err = c.JSON(ctx, base, "/health", &h, healthFormat); err == nil && h.Since.IsZero() {
		err = fmt.Errorf("%s is no instance of kolk", base)
	}
	r = reportOf(h.Health)
	r.Notices, r.Infos = h.Notices, h.Infos
	return r, err
}

func isUnreachable(err error) bool {
	_, noResponse := errors.AsType[*url.Error](err)
	status, hasStatus := errors.AsType[*serve.StatusError](err)
	return noResponse || hasStatus && status.Status > 501 // a proxy answers for the instance
}

// healthFormat reads /health.
var healthFormat = json.WithUnmarshalers(json.JoinUnmarshalers(
	fromText(time.ParseDuration),
	fromText(func(s string) (time.Time, error) {
		at, _ := time.Parse(time.RFC3339, s) // an event time may have any year
		return at, nil
	}),
	byName(kolk.Failed), byName(kolk.TaskRunning), byName(kolk.StandbyFailed),
))

func fromText[T any](parse func(string) (T, error)) *json.Unmarshalers {
	return json.UnmarshalFunc(func(b []byte, to *T) (err error) {
		var s string
		if err = json.Unmarshal(b, &s); err == nil {
			*to, err = parse(s)
		}
		return err
	})
}

// byName reads the constants up to last.
func byName[T ~int](last T) *json.Unmarshalers {
	return fromText(func(s string) (T, error) {
		for v := range last + 1 {
			if fmt.Sprint(v) == s {
				return v, nil
			}
		}
		return 0, fmt.Errorf("unknown state %q", s)
	})
}
