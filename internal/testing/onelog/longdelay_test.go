//go:build scenarios

package onelog

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/commandtest"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

func TestReadWithATokenOutlastsTheDelay(t *testing.T) {
	for name, source := range map[string]func(*topology.Builder) stream{
		"input":             func(b *topology.Builder) stream { return b.Stream(in) },
		"repartition topic": rekeyed,
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 2, func(w *world) {
				var latest store.KeyValueHandle[string, event]
				app := w.start(kolk.Config{HTTP: kolk.HTTP{Token: "secret"}}, strictWithin(45*second, func(b *topology.Builder) {
					latest = source(b).ToTable("latest", few).Store()
				})).App
				send := func(n int64) store.Token {
					token, err := app.Send(w.T.Context(), in, "tea", event{ID: "tea", Ref: "tea", N: n, At: time.Now()})
					w.OK(err)
					return token
				}

				got, _, err := app.Store(latest).Get(store.After(w.T.Context(), send(1)), "tea")
				if err != nil || got.N != 1 {
					t.Errorf("got %+v, %v", got, err)
				}
				answer, request := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet,
					"/stores/latest?key=tea&after_token="+url.QueryEscape(string(send(2))), nil)
				request.Header.Set("Authorization", "Bearer secret")
				app.Handler().ServeHTTP(answer, request)
				commandtest.Words(t, answer.Body.String()).Says(`"N":2`)
			})
		})
	}
}
