package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/topology/topologytest"
)

func TestBank(t *testing.T) {
	top, receipts, err := bank()
	if err != nil {
		t.Fatal(err)
	}
	d := topologytest.New(t, top, topologytest.Partitions(3))
	mux := http.NewServeMux()
	teller{d.Send[string, transfer], d.Store(receipts), d.Store(balances)}.routes(mux.Handle)
	server := httptest.NewServer(mux)
	defer server.Close()
	events, err := server.Client().Get(server.URL + "/accounts/anna/events")
	if err != nil {
		t.Fatal(err)
	}
	defer events.Body.Close()
	balance := func(want int) {
		t.Helper()
		var got int
		if _, err := fmt.Fscanf(events.Body, "data: %d\n\n", &got); got != want || err != nil {
			t.Fatalf("the balance is %d, %v; want %d", got, err, want)
		}
	}
	post := func(key, body, want string) {
		t.Helper()
		w, r := httptest.NewRecorder(), httptest.NewRequest("POST", "/transfers", strings.NewReader(body))
		r.Header.Set("Idempotency-Key", key)
		if mux.ServeHTTP(w, r); !strings.HasPrefix(w.Body.String(), want) {
			t.Fatalf("%s: %q, want %q", body, w.Body, want)
		}
	}
	const deposit, payment = `{"to":"anna","cents":500}`, `{"from":"anna","to":"bo","cents":70}`
	balance(0)
	post("1", payment, "insufficient funds")
	post("2", deposit, "accepted")
	balance(500)
	d.Restart()
	post("1", payment, "insufficient funds")
	post("2", deposit, "accepted")
	post("2", payment, "the key belongs to another transfer")
	post("", payment, "give an Idempotency-Key")
	post("\xff", payment, "accepted")
	balance(430)
	if got, _, err := d.Store(balances).Get(t.Context(), "bo"); got != 70 {
		t.Errorf("bo has %d, %v", got, err)
	}
}
