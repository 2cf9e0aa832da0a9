//go:build scenarios

package verbs_test

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/topology"
)

func TestCallerWhoIsRefusedAStoreGetsNoRecords(t *testing.T) {
	t.Parallel()
	isRefused := map[string]func(*http.Request) bool{ // by user
		"admin":     func(*http.Request) bool { return false },
		"no-stores": func(r *http.Request) bool { return strings.HasPrefix(r.URL.Path, "/stores") },
		"not-n":     func(r *http.Request) bool { return r.URL.Path == "/stores/n" },
		"no-global": func(r *http.Request) bool { return r.URL.Path == "/stores/rates" },
		"by-uri":    func(r *http.Request) bool { return strings.HasPrefix(r.RequestURI, "/shop/stores/") },
		"own-key":   func(r *http.Request) bool { return r.FormValue("key") != "bob" && r.URL.Path == "/stores/n" },
		"no-page":   func(r *http.Request) bool { return strings.HasPrefix(r.URL.Path, "/kolk") },
	}
	apptest.Run(t, map[string]int32{"in": 1, "rates": 1}, func(w *apptest.World) {
		w.Send("in", "ann=private")
		shop := binaryOf(w, "shop", func() *topology.Builder {
			b := topology.New()
			b.Stream(migrateTopic("in")).GroupByKey().Count("n", migrateBound)
			b.GlobalTable("rates", migrateTopic("rates"), migrateBound)
			return b
		})
		shop.Config.HTTP.Authorize = func(r *http.Request) error {
			if isRefused[r.Header.Get("User")](r) {
				return errors.New("not for you")
			}
			return nil
		}
		for command, allowed := range map[string]string{
			"run":                            "admin",
			"run --http-show-records=auto":   "admin",
			"run --http-show-records=always": "admin no-stores not-n no-global by-uri own-key",
			"run --http-show-records=never":  "",
		} {
			app, stop := shop.start(strings.Fields(command)...)
			for user := range isRefused {
				rec, r := httptest.NewRecorder(), httptest.NewRequest("GET", "/shop/kolk/api/v1/records?topic=in&key=bob", nil)
				r.Header.Set("User", user)
				http.StripPrefix("/shop", app.Handler()).ServeHTTP(rec, r)
				status, text := http.StatusForbidden, "HTTP.ShowRecords"
				if strings.Contains(allowed, user) {
					status, text = http.StatusOK, "private"
				} else if user == "no-page" {
					text = "not for you"
				}
				if rec.Code != status || !strings.Contains(rec.Body.String(), text) {
					w.T.Errorf("%s, user %s: %d %s; want %d with %q", command, user, rec.Code, rec.Body, status, text)
				}
			}
			stop()
		}
		shop.exits(verbs.Usage, "run", "--http-show-records=off").says("give auto, always or never")
	})
}
