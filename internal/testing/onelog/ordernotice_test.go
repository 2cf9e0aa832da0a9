//go:build scenarios

package onelog

import (
	"encoding/json"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
)

// noticesOf reads notices from the health page, which has their kinds and nodes.
func (w *world) noticesOf(kind notice.Kind) []notice.Notice {
	var health struct{ Notices, Infos []notice.Notice }
	page := httptest.NewRecorder()
	apptest.Local(w.last.App.Handler()).ServeHTTP(page, httptest.NewRequest("GET", "/health", nil))
	w.OK(json.Unmarshal(page.Body.Bytes(), &health))
	all := slices.Concat(health.Notices, health.Infos)
	return slices.DeleteFunc(all, func(n notice.Notice) bool { return n.Kind != kind })
}

func TestRacesAreRightWithOrdered(t *testing.T) {
	for _, c := range races {
		t.Run(c.name, func(t *testing.T) {
			inWorld(t, c.partitions, func(w *world) {
				want := c.play(w, ordered(c.declare))
				w.Wait(30 * second)
				w.expect(want...)
			})
		})
	}
}

func TestImportIntoARunningApplicationHasANotice(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.start(kolk.Config{}, strict(pricedOrders))
		now := time.Now()
		w.send(rows, event{ID: "tea", N: 7, At: now})
		w.Wait(3 * second)
		w.send(in, event{ID: "old", Ref: "tea", At: now.Add(-hour)})
		w.Wait(3 * second)
		w.expect("tea=old at 7")
		w.expectAlert("records of in have taken up to 1h", "old records that were imported")
	})
}
