package main

import (
	"context"
	"encoding/json/v2"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/cli"
	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
)

// An upload is a reading or a row, with the time at which it reaches Kafka.
type upload struct {
	arrives    time.Time
	id         string
	reading    *reading
	row        *meter
	isMisdated bool
}

// uploads returns twelve minutes of a fleet, in the order of their arrival.
func uploads(start time.Time) (all []upload) {
	at := func(seconds int) time.Time { return start.Add(time.Duration(seconds) * time.Second) }
	for i, id := range []string{"punctual", "late", "offline", "repeating", "broken", "fast", "slow"} {
		// Each meter moves to another site just before a reading. The row takes 20 s to reach Kafka.
		for move, since := range []int{0, 205 + 30*i} {
			row := &meter{[]string{"mill", "dock"}[(i+move)%2], at(since)}
			all = append(all, upload{arrives: at(since + 20), id: id, row: row})
		}
		for s := 30 + i; s < 720; s += 30 {
			u := upload{arrives: at(s), id: id, reading: &reading{int64(s / 30), int64(s + 1000*i), at(s)}}
			switch {
			case id == "late":
				u.arrives = at(s + 100)
			case id == "offline" && s > 150 && s < 420:
				u.arrives = at(420)
			case id == "repeating":
				all = append(all, upload{arrives: at(s + 40), id: id, reading: u.reading})
			case id == "broken" && s > 200 && s < 500:
				continue
			case id == "fast" && s > 300 && s < 360:
				u.reading.At, u.isMisdated = at(s+300), true
			case id == "slow" && s > 400 && s < 460:
				u.reading.At, u.isMisdated = at(s-3600), true
			}
			all = append(all, u)
		}
	}
	slices.SortStableFunc(all, func(a, b upload) int { return a.arrives.Compare(b.arrives) })
	return all
}

// batch computes the lines of all outputs in plain loops.
func batch(all []upload) (lines []string) {
	sums, times := make(map[string]int64), make(map[string][]time.Time)
	for _, u := range all {
		switch {
		case u.isMisdated:
			lines = append(lines, "misdated-readings "+u.id)
		case u.reading != nil && !slices.Contains(times[u.id], u.reading.At):
			times[u.id] = append(times[u.id], u.reading.At)
			var site string
			for _, r := range all {
				if r.row != nil && r.id == u.id && !r.row.Since.After(u.reading.At) {
					site = r.row.Site
				}
			}
			sums[site+" "+u.reading.At.Truncate(5*time.Minute).Format(time.TimeOnly)] += u.reading.Wh
		}
	}
	for key, wh := range sums {
		lines = append(lines, fmt.Sprint("site-energy ", key, " ", wh))
	}
	for id, taken := range times {
		slices.SortFunc(taken, time.Time.Compare)
		for i, at := range taken {
			if i == len(taken)-1 || taken[i+1].Sub(at) >= 2*time.Minute {
				lines = append(lines, fmt.Sprintf("silent-meters %s %q", id, at.Format(time.RFC3339)))
			}
		}
	}
	slices.Sort(lines)
	return lines
}

// line writes an output record as batch does.
func line(t *testing.T, r *kgo.Record) string {
	switch r.Topic {
	case "site-energy":
		var key struct {
			Site  string    `json:"key"`
			Start time.Time `json:"start"`
		}
		must(t, json.Unmarshal(r.Key, &key))
		return fmt.Sprintf("%s %s %s %s", r.Topic, key.Site, key.Start.Format(time.TimeOnly), r.Value)
	case "silent-meters":
		return fmt.Sprintf("%s %s %s", r.Topic, r.Key, r.Value)
	}
	return fmt.Sprintf("%s %s", r.Topic, r.Key)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// startBroker returns the service's settings for a broker without sockets, and a client that reads
// the outputs.
func startBroker(t *testing.T) (kolk.Config, *kgo.Client) {
	network, outputs := new(kfake.VirtualNetwork), []string{"site-energy", "silent-meters", "misdated-readings"}
	broker, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.Ports(9092), kfake.ListenFn(network.Listen),
		kfake.SeedTopics(2, "readings", "meters"), kfake.SeedTopics(1, outputs...))
	must(t, err)
	t.Cleanup(broker.Close)
	client, err := kgo.NewClient(kgo.SeedBrokers(broker.ListenAddrs()...), kgo.Dialer(network.DialContext),
		kgo.ConsumeTopics(outputs...), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	must(t, err)
	t.Cleanup(client.Close)

	c := service.Config
	c.Brokers, c.Kafka, c.StateDir = broker.ListenAddrs(), []kgo.Opt{kgo.Dialer(network.DialContext)}, t.TempDir()
	c.Workers, c.Memory, c.MinFreeDisk, c.Logger = 1, 32<<20, 1, slog.New(slog.DiscardHandler)
	c.CommitEvery = time.Second // fewer commits make the test quicker
	return c, client
}

func send(t *testing.T, client *kgo.Client, all []upload) {
	for _, u := range all {
		<-time.After(time.Until(u.arrives))
		var record *kgo.Record
		var err error
		if u.row != nil {
			record, err = meters.Record(u.id, *u.row)
		} else {
			record, err = readings.Record(u.id, *u.reading)
		}
		must(t, err)
		record.Timestamp = u.arrives
		must(t, client.ProduceSync(t.Context(), record).FirstErr())
	}
}

func run(t *testing.T, c kolk.Config) *kolk.App {
	top, err := build()
	must(t, err)
	app, err := kolk.New(top, c)
	must(t, err)
	ended := make(chan error)
	go func() { ended <- app.Run(t.Context()) }()
	t.Cleanup(func() { must(t, <-ended) })
	return app
}

func TestEqualToBatchWithoutANotice(t *testing.T) {
	for name, isLive := range map[string]bool{"live": true, "backlog": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, client := startBroker(t)
				all := uploads(time.Now().UTC())
				before := len(all)
				if isLive {
					before = 0
				}
				send(t, client, all[:before])
				app := run(t, c)
				expectNoNotice := func() {
					for _, n := range app.Health().AllNotices {
						t.Errorf("at %s, a notice about %s: %s", time.Now().Format(time.TimeOnly), n.Subject, n.Problem)
					}
				}
				for i := before; i < len(all); i++ {
					send(t, client, all[i:i+1])
					expectNoNotice()
				}

				ctx, stop := context.WithTimeout(t.Context(), 11*time.Minute) // CloseIdle ends the last window
				defer stop()
				var got []string
				for ctx.Err() == nil {
					client.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got = append(got, line(t, r)) })
					expectNoNotice()
				}
				slices.Sort(got)
				if want := batch(all); !slices.Equal(got, want) {
					t.Errorf("the service sent:\n%s\nthe batch has:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
				}
			})
		})
	}
}

// Commands listen for signals, which they cannot do in virtual time.
func TestPlanHasNoAdvice(t *testing.T) {
	c, client := startBroker(t)
	send(t, client, uploads(time.Now().UTC().Add(-time.Hour)))
	var out strings.Builder
	root := new(cobra.Command)
	root.AddCommand(cli.Commands(cli.Service{Topology: build, Config: c})...)
	root.SetArgs([]string{"plan"})
	root.SetOut(&out)
	must(t, root.ExecuteContext(t.Context()))
	for label, want := range map[string]bool{"Settings:": true, "Order:": false, "Warning:": false, "Notice:": false} {
		if strings.Contains(out.String(), label) != want {
			t.Errorf("plan has a line %s %v, want %v:\n%s", label, !want, want, &out)
		}
	}
}
