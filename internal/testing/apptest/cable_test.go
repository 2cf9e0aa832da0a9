//go:build scenarios

package apptest

import (
	"context"
	"net"
	"testing"
)

func TestUnplugBreaksADialInFlight(t *testing.T) {
	var cable Cable
	dial := cable.through(func(context.Context, string, string) (net.Conn, error) {
		conn, _ := net.Pipe()
		cable.Unplug()
		return conn, nil
	})
	_, err := dial(t.Context(), "tcp", "broker:9092")
	if err == nil {
		t.Error("the instance has a connection after Unplug")
	}
}
