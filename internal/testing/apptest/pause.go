//go:build scenarios

package apptest

import (
	"log/slog"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance/pause"
)

// Pauses returns a client for the pauses of an application.
func (w *World) Pauses(app string) *pause.Client { return w.pausesThrough(new(Cable), app) }

func (w *World) pausesThrough(cable *Cable, app string) *pause.Client {
	conn, err := cluster.New(cluster.Config{Application: app, Graph: new(graph.Graph), Brokers: w.Fake.ListenAddrs(),
		Kafka: []kgo.Opt{kgo.Dialer(cable.through(w.dial))}, Log: slog.New(slog.DiscardHandler)})
	w.OK(err)
	w.T.Cleanup(conn.Close)
	c := pause.NewClient(conn)
	w.T.Cleanup(c.Close)
	return c
}

// Lease pauses an application as a command does. Move the lease to let it run up to some offsets.
func (w *World) Lease(app string) *pause.Lease {
	l, err := w.Pauses(app).Take(w.T.Context(), pause.Request{Holder: "test"})
	w.OK(err)
	return l
}

// Release ends a pause of Lease.
func (w *World) Release(l *pause.Lease) {
	_, err := l.Release(w.T.Context())
	w.OK(err)
}
