package main

import (
	"context"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/cli"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestShop(t *testing.T) {
	top, totals, err := shop()
	if err != nil {
		t.Fatal(err)
	}
	d := topologytest.New(t, top)
	at := func(minutes int) time.Time { return d.At(time.Duration(minutes) * time.Minute) }
	people, in, paid := d.Input(customers), d.Input(orders), d.Input(payments)
	bills, earned := d.Output(unpaid), d.Output(revenue)

	people.SendAt(at(0), "anna", customer{"Anna", "north"})
	people.SendAt(at(0), "bert", customer{"Bert", "south"})
	in.SendAt(at(10), "1", order{"anna", 2000})
	in.SendAt(at(20), "2", order{"bert", 3000})
	in.SendAt(at(30), "3", order{"anna", 500})
	paid.SendAt(at(35), "1", payment{2000})
	d.Restart() // the disk is lost
	bills.None()
	earned.None()

	d.End() // the time to pay is over, and the first hour too
	bills.Next("2", bill{"bert", 3000})
	bills.Next("3", bill{"anna", 500})
	bills.None()
	want := map[window.Key[string]]int64{
		window.Of("north", at(0), at(60)): 2500,
		window.Of("south", at(0), at(60)): 3000,
	}
	if got := earned.Map(); !maps.Equal(got, want) {
		t.Errorf("the regions earned %v, want %v", got, want)
	}
	if cents, _, err := d.Store(totals).Get(t.Context(), "anna"); cents != 2500 || err != nil {
		t.Errorf("anna has bought for %d cents, %v; want 2500", cents, err)
	}
}

// start runs an instance until the end of the test.
func start(t *testing.T, c kolk.Config) *kolk.App {
	t.Helper()
	s, apps := service(), make(chan *kolk.App, 1)
	setUp := s.Setup
	s.Config, s.Setup = c, func(ctx context.Context, app *kolk.App) error {
		apps <- app
		return setUp(ctx, app)
	}
	root := new(cobra.Command)
	root.AddCommand(cli.Commands(s)...)
	root.SetArgs([]string{"run", "--create", "3", "--state-dir", t.TempDir()})
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() {
		ended <- root.ExecuteContext(ctx)
		close(apps)
	}()
	t.Cleanup(func() {
		stop()
		if err := <-ended; err != nil {
			t.Errorf("an instance ended with %v", err)
		}
	})
	app := <-apps
	if app == nil {
		t.FailNow()
	}
	if err := app.WaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
	return app
}

// ask returns what an instance answers.
func ask(ctx context.Context, t *testing.T, app *kolk.App, path string) string {
	t.Helper()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, app.Health().URL+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer secret")
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}

func TestEachInstanceKnowsTheTotalOfACustomer(t *testing.T) {
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1),
		kfake.BrokerConfigs(map[string]string{"group.initial.rebalance.delay.ms": "0"}))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Close)
	client, err := kgo.NewClient(kgo.SeedBrokers(cluster.ListenAddrs()...))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)

	committed := make(chan struct{}, 1)
	c := kolk.Config{
		Application: "shop", Brokers: cluster.ListenAddrs(), Workers: 1, Memory: 32 << 20, MinFreeDisk: 1,
		HTTP:   kolk.HTTP{Listen: "127.0.0.1:0", Token: "secret"},
		Logger: slog.New(slog.DiscardHandler),
		// The test has no customers, so the orders need not wait for any.
		MaxIdle: time.Millisecond,
		Hooks: &kolk.Hooks{OnCommit: func(int, time.Duration, error) {
			select {
			case committed <- struct{}{}:
			default:
			}
		}},
	}
	instances := []*kolk.App{start(t, c), start(t, c), start(t, c)}
	ctx, stop := context.WithTimeout(t.Context(), 2*time.Minute)
	defer stop()
	send := func(number string, o order) {
		record, err := orders.Record(number, o)
		if err == nil {
			err = client.ProduceSync(ctx, record).FirstErr()
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	send("1", order{"anna", 2000})
	send("2", order{"anna", 500})
	for i, app := range instances {
		for answer := ""; answer != "2500\n"; answer = ask(ctx, t, app, "/customers/anna/total") {
			send("3", order{"bert", 1}) // brings the next commit
			select {
			case <-committed:
			case <-ctx.Done():
				t.Fatalf("instance %d still answers %q", i, answer)
			}
		}
		if metrics := ask(ctx, t, app, "/metrics"); !strings.Contains(metrics, `kolk_state{application="shop",state=`) {
			t.Errorf("instance %d has these metrics: %s", i, metrics)
		}
		if health := ask(ctx, t, app, "/health"); !strings.Contains(health, `"State": "running"`) {
			t.Errorf("instance %d has this health: %s", i, health)
		}
	}
}
