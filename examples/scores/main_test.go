package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/kolkstreams/kolk/topology/topologytest"
)

func TestScores(t *testing.T) {
	var questions atomic.Int64
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case questions.Add(1) == 1:
			w.WriteHeader(http.StatusServiceUnavailable)
		case r.FormValue("claim") == "unknown":
			w.WriteHeader(http.StatusNotFound)
		default:
			fmt.Fprint(w, "0.", r.FormValue("cents"))
		}
	}))
	defer service.Close()
	top, err := scores(service.URL)
	if err != nil {
		t.Fatal(err)
	}
	d := topologytest.New(t, top, topologytest.Partitions(2))
	in, out := d.Input(claims), d.Output(scoredClaims)

	in.Send("c1", claim{50}) // is asked twice
	out.Next("c1", scored{50, 0.5})
	in.Send("unknown", claim{20})
	out.None()
	if letters := d.DeadLetters("unscored-claims"); len(letters) != 1 || string(letters[0].Key) != "unknown" {
		t.Errorf("dead letters %v", letters)
	}
	if n := questions.Load(); n != 5 {
		t.Errorf("%d questions, want two for c1 and three for the unknown claim", n)
	}
}
