package verbs

import (
	"context"
	"errors"
	"net/http"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/instance/host"
	"github.com/kolkstreams/kolk/internal/instance/serve"
	"github.com/kolkstreams/kolk/internal/tools/overview"
	"github.com/kolkstreams/kolk/internal/tools/page"
	"github.com/kolkstreams/kolk/metrics/promcollector"
	"github.com/kolkstreams/kolk/topology"
)

// mount adds the page, its JSON and the metrics to an App.
func (e *Env) mount(app *kolk.App, top *topology.Topology, access kolk.HTTP) {
	host.Of(app).RewordWith(e.hint)
	overview.Mount(app, top, access, e.Command)
	own := prometheus.NewRegistry()
	own.MustRegister(promcollector.New(app))
	// The default registry has the metrics of Go and of the service, which may include kolk's again.
	metrics := promhttp.HandlerFor(prometheus.Gatherers{own, prometheus.DefaultGatherer},
		promhttp.HandlerOpts{ErrorHandling: promhttp.ContinueOnError})
	host.Of(app).Mount(
		serve.Route{Pattern: "GET /metrics", Handler: metrics, Added: true},
		serve.Route{Pattern: "GET /kolk/", Handler: http.StripPrefix("/kolk", page.Handler()), Added: true, Open: true},
		serve.Route{Pattern: "GET /kolk", Handler: serve.Redirect("kolk/"), Added: true, Open: true},
		serve.Route{Pattern: "GET /{$}", Handler: serve.Redirect("kolk/"), Added: true, Open: true})
}

// newInstance returns an App that leaves a failed record in Kafka for status.
func (e *Env) newInstance(ctx context.Context, t *Target) (*kolk.App, error) {
	app, err := e.instance(ctx, t.Topology, t.Given)
	if err != nil {
		return nil, err
	}
	host.Of(app).Failed = func(ctx context.Context, err error) {
		failure, ok := errors.AsType[*kolk.RecordError](err)
		if !ok {
			return
		}
		// The program may end ctx as soon as a hook or WaitReady tells it of the failure.
		err = overview.RecordFailure(context.WithoutCancel(ctx), t.Admin(), failure)
		if err != nil {
			e.Log.Warn("the command status will not show this failure", "error", err)
		}
	}
	return app, nil
}
