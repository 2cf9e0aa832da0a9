package kolk

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"net/http"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance"
	"github.com/kolkstreams/kolk/internal/instance/failover"
	"github.com/kolkstreams/kolk/internal/instance/figures"
	"github.com/kolkstreams/kolk/internal/instance/peercopy"
	"github.com/kolkstreams/kolk/internal/instance/query"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/instance/serve"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/internal/state/diskimage"
)

// healthFormat makes JSON of Health that people can read. It leaves out fields that are zero. Keys
// may have any bytes, and event times any year. The given notices stand for those of Health,
// because other instances need their kinds.
func healthFormat(notices []notice.Notice) json.Options {
	return json.JoinOptions(json.OmitZeroStructFields(true), json.Deterministic(true),
		jsontext.WithIndent("  "), jsontext.AllowInvalidUTF8(true),
		json.WithMarshalers(json.JoinMarshalers(
			json.MarshalToFunc(func(e *jsontext.Encoder, _ []Notice) error { return json.MarshalEncode(e, notices) }),
			json.MarshalToFunc(func(e *jsontext.Encoder, d time.Duration) error {
				return e.WriteToken(jsontext.String(d.Round(time.Millisecond).String()))
			}),
			json.MarshalToFunc(func(e *jsontext.Encoder, at time.Time) error {
				return e.WriteToken(jsontext.String(at.UTC().Format("2006-01-02T15:04:05.000Z")))
			}),
		)))
}

func (a *App) healthHandler() http.Handler {
	return serve.Logged(http.HandlerFunc(a.showHealth), a.config.Logger)
}

// showHealth answers with Health as JSON.
func (a *App) showHealth(w http.ResponseWriter, _ *http.Request) {
	s := a.snapshot()
	page := struct {
		Health
		Infos []notice.Notice
	}{healthOf(s), s.Infos}
	text, err := json.Marshal(page, healthFormat(s.Notices))
	if err != nil {
		http.Error(w, "write Health as JSON: "+err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(append(text, '\n')) // an error means that nobody waits for the answer
}

// Active returns the handler of a probe by which a load balancer routes requests in a dual run. It
// responds like Ready, and so with 503 in a retired version. It also responds with 503 in the
// shadow version, which is ready but refuses Send. The built-in server has it at /activez. In a
// server of your own, mount it yourself.
func (a *App) Active() http.Handler {
	return figures.Handler(func(s report.Snapshot) (no string) {
		if no := figures.Ready(s); no != "" {
			return no
		}
		in, err := a.running()
		if err == nil {
			_, err = in.(*instance.Instance).Sender()
		}
		if err != nil {
			return err.Error()
		}
		return ""
	}, a.snapshot)
}

// CopyProgress describes the copy of a task's stores from another instance: see HTTP.CopyStores.
//
// An instance sends one copy at a time, so a copy may have to wait for its turn. If no peer can
// send one, the changelogs are replayed. To force a replay, start an instance with an empty disk
// and without CopyStores.
type CopyProgress struct {
	Task         string
	From         string // id of the instance that was asked last
	Bytes, Total int64  // received so far, and in all; zero until that instance begins to send
	Done         bool   // the files are checked and installed
	Failure      string // why the changelogs are replayed instead, for people; empty if they are not
}

// copyRoute returns the route at which other instances copy the stores of this one.
func copyRoute(a *App) serve.Route {
	return peercopy.Server{Application: a.config.Application, Graph: a.graph, Log: a.config.Logger,
		Stores: func(sub *graph.Sub, partition int32) (diskimage.Store, error) {
			if in := instanceOf(a); in != nil {
				return in.SharedStores(sub, partition)
			}
			return nil, errors.New("the instance is not running")
		},
		Authorize: func(r *http.Request, stores []string) error {
			return serve.Config(a.config.HTTP).AuthorizeCopy(r, stores, query.Selectors())
		},
	}.Route()
}

// failoverOf returns nil unless standbys may remove dead owners; package failover has the reasons.
// The routes are only for the built-in server. Call stop before that closes.
func failoverOf(c *Config) (_ *instance.Failover, routes []serve.Route, stop func()) {
	if c.Guarantee != ExactlyOnce || c.Standbys == 0 || c.HTTP.Listen == "" {
		return nil, nil, func() {}
	}
	f := &instance.Failover{Beacon: failover.NewBeacon(), Client: serve.NewClient(serve.Config(c.HTTP))}
	return f, []serve.Route{{Pattern: "GET " + failover.Path, Handler: f.Beacon, Added: true}}, func() {
		f.Beacon.Close()
		if c.HTTP.Transport == nil { // a user's transport may serve other clients too
			f.Client.Close()
		}
	}
}
