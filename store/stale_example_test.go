package store_test

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/kolkstreams/kolk/store"
)

// Serve counts during a failover too, and tell the client when they are stale.
func ExampleAllowStale() {
	var counts store.KeyValueReader[string, int64] // from App.Store

	http.HandleFunc("GET /counts/{word}", func(w http.ResponseWriter, r *http.Request) {
		ctx := store.AllowStale(r.Context(), time.Minute)
		n, _, err := counts.Get(ctx, r.PathValue("word"))
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		if age, isStale := store.Staleness(ctx); isStale {
			fmt.Fprintf(w, "up to %v ago: ", age)
		}
		fmt.Fprintln(w, n)
	})
}

// Nothing is stale until a standby has answered.
func ExampleStaleness() {
	ctx := store.AllowStale(context.Background(), time.Minute)
	fmt.Println(store.Staleness(ctx))
	// Output: 0s false
}
