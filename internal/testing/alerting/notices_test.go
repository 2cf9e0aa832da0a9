//go:build scenarios

package alerting

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/cli"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/commandtest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/metrics/otelproducer"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

func topic(name string) topology.Topic[string, string] {
	return topology.NewTopic(name, serde.String(), serde.String())
}

func byValue(_, value string) string { return value }

// service is an instance with the routes of package cli.
type service struct {
	*kolk.App
	w      *apptest.World
	config kolk.Config
}

func run(t *testing.T, declare func(*topology.Builder), body func(s service)) {
	runOf(t, topology.NewUnordered(), declare, body)
}

func runOf(t *testing.T, b *topology.Builder, declare func(*topology.Builder), body func(s service)) {
	apptest.Run(t, map[string]int32{"in": 3, "prices": 3, "out": 1}, func(w *apptest.World) {
		w.Create("rows", 1, "cleanup.policy", "compact")
		s := service{w: w, config: w.Config("shop")}
		declare(b)
		s.config.Kafka = []kgo.Opt{kgo.Dialer(w.Net.DialContext)}
		s.config.HTTP = kolk.HTTP{URL: "http://localhost:8001", Token: "secret",
			Transport: &http.Transport{DialContext: w.Net.DialContext, DisableKeepAlives: true}}
		var err error
		s.App, err = cli.New(t.Context(), cli.Service{Config: s.config, Topology: b.Build})
		w.OK(err)
		listener, err := w.Net.Listen("tcp", "localhost:8001")
		w.OK(err)
		server := &http.Server{Handler: s.Handler()}
		go server.Serve(listener)
		defer server.Close()
		ctx, stop := context.WithCancel(w.T.Context())
		ended := make(chan error)
		go func() { ended <- s.Run(ctx) }()
		defer func() {
			stop()
			w.OK(<-ended)
		}()
		w.OK(s.WaitReady(ctx))
		body(s)
	})
}

func (s service) get(path string) string {
	r, page := httptest.NewRequest("GET", path, nil), httptest.NewRecorder()
	r.Header.Set("Authorization", "Bearer secret")
	s.Handler().ServeHTTP(page, r)
	return page.Body.String()
}

// expectGauge checks the series of a kind that means wrong results, in both exports.
func (s service) expectGauge(kind, severity string, want int) {
	s.w.T.Helper()
	commandtest.Words(s.w.T, s.get("/metrics")).Says(fmt.Sprintf(
		`kolk_notices_by_kind{application="shop",kind=%q,severity=%q,wrong_results="true"} %d `, kind, severity, want))
	scopes, err := otelproducer.New(s.App).Produce(s.w.T.Context())
	s.w.OK(err)
	labels := attribute.NewSet(attribute.String("application", "shop"), attribute.String("kind", kind),
		attribute.String("severity", severity), attribute.String("wrong_results", "true"))
	isWanted := func(p metricdata.DataPoint[float64]) bool {
		return p.Attributes.Equals(&labels) && p.Value == float64(want)
	}
	hasPoint := slices.ContainsFunc(scopes[0].Metrics, func(m metricdata.Metrics) bool {
		gauge, _ := m.Data.(metricdata.Gauge[float64])
		return m.Name == "kolk.notices.by.kind" && slices.ContainsFunc(gauge.DataPoints, isWanted)
	})
	if !hasPoint {
		s.w.T.Errorf("OpenTelemetry has no gauge of %d for the kind %s", want, kind)
	}
}

func (s service) status(code int) commandtest.Printed {
	s.w.T.Helper()
	e := &verbs.Env{Service: verbs.Service{Config: s.config}}
	return commandtest.Words(s.w.T, commandtest.Run(s.w.T, e, code, "status"))
}

func (s service) noticesOf(kind string) []kolk.NoticeHealth {
	return slices.DeleteFunc(s.Health().AllNotices, func(n kolk.NoticeHealth) bool { return n.Kind != kind })
}

func TestWrongPriceReachesTheGaugeHealthAndStatusForSomeMinutes(t *testing.T) {
	runOf(t, topology.NewStrict(0), func(b *topology.Builder) {
		prices := b.Table("prices", topic("prices"), store.FiniteKeys(100))
		b.Stream(topic("in")).SelectKey(byValue).Repartition("by-product").
			JoinTable(prices, func(_, price string) string { return price }).To(topic("out"))
	}, func(s service) {
		w, start := s.w, time.Now().Add(-time.Hour)
		s.expectGauge("out-of-order", "warning", 0)
		for i, price := range []string{"old", "new"} {
			w.SendAtOnce(&kgo.Record{Topic: "prices", Key: []byte("tea"), Value: []byte(price),
				Timestamp: start.Add(time.Duration(i) * time.Minute)})
		}
		w.Wait(time.Second)
		w.SendAtOnce(&kgo.Record{Topic: "in", Key: []byte("order"), Value: []byte("tea"), Timestamp: start.Add(time.Second)})
		w.Wait(15 * time.Second)
		if got := w.Read("out"); len(got) != 1 || string(got[0].Value) != "new" {
			w.T.Fatalf("the order has not got the wrong price: %v", got)
		}

		s.expectGauge("out-of-order", "warning", 1)
		got := s.noticesOf("out-of-order")
		if len(got) != 1 || !got[0].WrongResults || got[0].Severity != "warning" {
			w.T.Fatalf("AllNotices has %+v", got)
		}
		commandtest.Words(w.T, fmt.Sprint(got[0])).Says("order of input", "NewStrict")

		if h := s.Health(); len(h.Notices) != 1 {
			w.T.Errorf("Notices has %v", h.Notices)
		}
		commandtest.Words(w.T, s.get("/metrics")).Says(`kolk_notices{application="shop"} 1 `)
		var page struct{ Notices, Infos, AllNotices []struct{ Kind string } }
		w.OK(json.Unmarshal([]byte(s.get("/health")), &page))
		if text := fmt.Sprint(page); text != "{[{out-of-order}] [] [{out-of-order}]}" {
			w.T.Errorf("Notices, Infos and AllNotices of /health are %s", text)
		}
		s.status(verbs.Negative).Says("order of input")
		w.Wait(7 * time.Minute)
		s.status(0).Lacks("order of input")

		w.SendAtOnce(&kgo.Record{Topic: "prices", Key: []byte("tea"), Value: []byte("newer")})
		w.Wait(time.Second)
		w.SendAtOnce(&kgo.Record{Topic: "in", Key: []byte("order"), Value: []byte("tea"),
			Timestamp: time.Now().Add(-time.Minute)})
		w.Wait(15 * time.Second)
		s.status(verbs.Negative).Says("order of input")
	})
}

func TestLostDeletesAreInTheGaugeFromTheStartAndInHealthAfterRun(t *testing.T) {
	var ended service
	run(t, func(b *topology.Builder) {
		rows := store.FiniteKeys(100)
		b.Table("prices", topic("prices"), rows).Stream().SelectKey(byValue).ToTable("by-price", rows).To(topic("out"))
	}, func(s service) {
		s.expectGauge("lost-deletes", "info", 1)
		ended = s
	})
	if got := ended.noticesOf("lost-deletes"); len(got) != 1 {
		t.Errorf("after Run, AllNotices has %+v", got)
	}
}

func TestOnlyACompactedOutputThatMissesDeletesGetsANotice(t *testing.T) {
	var b *topology.Builder
	run(t, func(builder *topology.Builder) {
		b = builder
		prices := b.Table("prices", topic("prices"), store.FiniteKeys(100))
		prices.Stream().SelectKey(byValue).Repartition("by-price").To(topic("rows"))

		prices.Stream().To(topic("out")) // not compacted
		prices.To(topic("rows"))         // has the deletes
		events := b.Stream(topic("in"))
		events.To(topic("rows"))
		counts := events.GroupByKey().Count("counts", store.FiniteKeys(100)) // deletes no rows
		counts.Stream().MapValues(func(n int64) string { return fmt.Sprint(n) }).To(topic("rows"))
	}, func(s service) {
		const problem = "which leaves out deletes, so deleted rows stay in the compacted topic rows"
		s.expectGauge("lost-deletes", "info", 1)
		commandtest.Words(s.w.T, fmt.Sprint(s.noticesOf("lost-deletes"))).Says(problem, "its own To")
		if h := s.Health(); h.Degraded() {
			s.w.T.Errorf("Notices has %v", h.Notices)
		}
		commandtest.Words(s.w.T, s.get("/metrics")).Says(`kolk_notices{application="shop"} 0 `)
		for _, command := range []string{"status", "plan"} {
			e := &verbs.Env{Service: verbs.Service{Config: s.config,
				Topology: func(*registry.Registry) (*topology.Topology, error) { return b.Build() }}}
			commandtest.Words(s.w.T, commandtest.Run(s.w.T, e, 0, command)).Says(problem)
		}
	})
}

func TestClosingRecordsGetANoticeThatSaysHowToEndAnInput(t *testing.T) {
	run(t, func(b *topology.Builder) {
		b.Stream(topic("in")).GroupBy(byValue).Windowed(window.Tumbling(time.Hour)).Count("sales").Final().
			Map(func(k window.Key[string], n int64) (string, string) { return k.Key, fmt.Sprint(n) }).To(topic("out"))
	}, func(s service) {
		for i := range 12 {
			s.w.SendAtOnce(&kgo.Record{Topic: "in", Key: fmt.Append(nil, "sale", i), Value: fmt.Append(nil, "shop", i)})
		}
		s.w.Wait(time.Second)
		s.w.SendN(3, func(i int) *kgo.Record {
			return &kgo.Record{Topic: "in", Partition: int32(i), Key: []byte("end"), Value: []byte("shop0"),
				Timestamp: time.Now().Add(2 * time.Hour)}
		})
		s.w.Wait(90 * time.Second)
		got := s.noticesOf("future-time")
		if len(got) == 0 || !strings.Contains(got[0].Remedy, "to end an input, use run --until-end") {
			s.w.T.Errorf("the notices are %+v", s.Health().AllNotices)
		}
		s.expectGauge("future-time", "warning", len(got))
	})
}
