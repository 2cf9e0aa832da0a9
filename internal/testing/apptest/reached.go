package apptest

import (
	"context"
	"fmt"
	"net"
	"net/http"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/topology"
)

// Reached starts an instance whose state others can read, under a port of the virtual network.
func (w *World) Reached(b *topology.Builder, c kolk.Config, port int) *Instance {
	w.T.Helper()
	transport := &http.Transport{DialContext: w.Net.DialContext}
	c.HTTP = kolk.HTTP{URL: fmt.Sprintf("http://localhost:%d/kolk", port), Transport: transport}
	r := w.Start(b, c)
	l, err := w.Net.Listen("tcp", fmt.Sprintf("localhost:%d", port))
	if err != nil {
		w.T.Fatal(err)
	}
	server := &http.Server{Handler: http.StripPrefix("/kolk", Local(r.App.Handler()))}
	go server.Serve(l)
	stop := r.Stop
	r.Stop = func() error {
		err := stop()
		server.Close()
		transport.CloseIdleConnections()
		return err
	}
	return r
}

// Local returns a handler whose requests seem to arrive at localhost, where kolk needs no
// credentials. Neither the virtual network nor httptest.NewRequest gives a request such an address.
func Local(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r = r.WithContext(context.WithValue(r.Context(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.IPv6loopback}))
		r.Host = "localhost"
		h.ServeHTTP(w, r)
	})
}
