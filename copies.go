package kolk

import (
	"errors"
	"net/http"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance/peercopy"
	"github.com/kolkstreams/kolk/internal/instance/query"
	"github.com/kolkstreams/kolk/internal/instance/serve"
	"github.com/kolkstreams/kolk/internal/state/diskimage"
)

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
