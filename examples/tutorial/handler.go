package main

import (
	"context"
	"encoding/json/v2"
	"fmt"
	"net/http"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/store"
)

var countStore store.KeyValueHandle[string, int64] // set by build

func setup(_ context.Context, app *kolk.App) error {
	reader := app.Store(countStore)
	app.Handle("POST /orders/{id}", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var o order
		err := json.UnmarshalRead(http.MaxBytesReader(w, r.Body, 1<<10), &o)
		if err != nil || o.Shop == "" || o.At.Unix() <= 0 {
			http.Error(w, `send JSON with "shop", "cents" and "at"`, http.StatusBadRequest)
			return
		}
		var n int64
		token, err := app.Send(r.Context(), orders, r.PathValue("id"), o)
		if err == nil {
			n, _, err = reader.Get(store.After(r.Context(), token), o.Shop)
		}
		if err != nil {
			http.Error(w, "outcome unknown: "+err.Error(), http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintf(w, "orders of %s: %d\n", o.Shop, n)
	}))
	return nil
}
