//go:build scenarios

package plainproto

import (
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/commandtest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/avro"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/serde/registry/registrytest"
	"github.com/kolkstreams/kolk/topology"
)

type (
	ignored struct{}
	payment struct {
		Card string `avro:"card"`
	}
)

// writing declares a topology that turns each text of the topic "in" into a value of "out".
func writing[V any](values serde.Serde[V], of func(string) V) *topology.Builder {
	b := topology.NewUnordered()
	b.Stream(topology.NewTopic("in", serde.String(), serde.String())).MapValues(of).
		To(topology.NewTopic("out", serde.String(), values))
	return b
}

func TestApplicationRegistersOnlyTheTypeThatItWrites(t *testing.T) {
	type event = either[ignored, payment]
	apptest.Run(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
		reg, fake := registrytest.New()
		for i, name := range []string{"shop.Named", "shop.Paid"} {
			fake.SeedSchema(name, 1, i+1, sr.Schema{Schema: `{"type":"record","name":"` + name +
				`","fields":[{"name":"card","type":"string"},{"name":"id","type":"long"}]}`})
		}
		var isDown atomic.Bool
		fake.Intercept(func(r http.ResponseWriter, _ *http.Request) bool {
			fails := isDown.Load()
			if fails {
				r.WriteHeader(http.StatusServiceUnavailable)
			}
			return fails
		})
		values := avro.OneOf[event](reg, registry.ByRecord(), registry.AutoRegister())
		build := writing(values, func(card string) event { return event{Paid: &payment{card}} })
		app := w.Start(build, w.Config("app")).Ready().App

		isDown.Store(true)
		w.Send("in", "k=1234")
		if !w.Until(time.Minute, func() bool { return app.Health().Degraded() }) {
			w.T.Error("no notice says that the record waits")
		}
		isDown.Store(false)
		w.Settled("app", "in")
		added, _ := fake.GetSchema("shop.Paid", 2)
		want := append([]byte{0, 0, 0, 0, byte(added.ID), 8}, "1234"...)
		if got := w.Read("out"); len(got) != 1 || string(got[0].Value) != string(want) {
			w.T.Errorf("the output is %v, want one record with %q", got, want)
		}
		if got, ok := fake.GetSchema("shop.Named", 2); ok {
			w.T.Errorf("the subject of the ignored type has got %s", got.Schema.Schema)
		}
	})
}

func TestPlanAndTheStartWarnOfAnEncryptionRule(t *testing.T) {
	for _, subject := range []string{"out-value", "shop.Paid"} {
		apptest.Run(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
			reg, fake := registrytest.New()
			fake.SeedSchema(subject, 1, 1, sr.Schema{
				Schema: `{"type":"record","name":"shop.Paid","fields":[{"name":"card","type":"string","confluent:tags":["PII"]}]}`,
				SchemaRuleSet: &sr.SchemaRuleSet{DomainRules: []sr.SchemaRule{
					{Name: "cards", Mode: sr.SchemaRuleModeWriteRead, Type: "ENCRYPT", Tags: []string{"PII"}}}}})
			build := writing(avro.For[payment](reg), func(card string) payment { return payment{card} })
			if subject == "shop.Paid" {
				type event = either[ignored, payment]
				build = writing(avro.OneOf[event](reg, registry.ByRecord(), registry.AutoRegister()),
					func(card string) event { return event{Paid: &payment{card}} })
			}
			about := "values of topic out: encryption in subject " + subject

			config := w.Config("app")
			config.Kafka = []kgo.Opt{kgo.Dialer(w.Net.DialContext)}
			e := &verbs.Env{Service: verbs.Service{Config: config,
				Topology: func(*registry.Registry) (*topology.Topology, error) { return build.Build() }}}
			commandtest.Words(w.T, commandtest.Run(w.T, e, 0, "plan")).Says(about, `encryption rule "cards"`)

			log, err := os.Create(filepath.Join(w.T.TempDir(), "log"))
			w.OK(err)
			defer log.Close()
			config = w.Config("app")
			config.Logger = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn}))
			health := w.Start(build, config).Ready().App.Health()
			if logged, _ := os.ReadFile(log.Name()); strings.Count(string(logged), about) != 1 {
				w.T.Errorf("want one warning in the log:\n%s", logged)
			}
			// The existing alerts count Notices, and those of wrong results.
			isQuiet := func(n kolk.NoticeHealth) bool { return n.Subject == about && n.Severity == "info" && !n.WrongResults }
			if len(health.AllNotices) != 1 || !isQuiet(health.AllNotices[0]) || len(health.Notices) > 0 {
				w.T.Errorf("notices %+v, want one that fires no alert", health.AllNotices)
			}
		})
	}
}
