//go:build measuring

package kafka_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/integration/kafka"
)

// Three nodes take writes that need two replicas while one is down, whichever way it went, and take
// it back with nothing lost.
func TestNodesComeAndGo(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()
	c := kafka.Start(t, 3)
	topic := c.Topic(t, c.Name(t), 1)
	cl := c.Client(t)
	node := c.Nodes()[1]

	produce(ctx, t, cl, topic, "before")
	if err := node.Kill(); err != nil {
		t.Fatal(err)
	}
	if pid := node.Pid(); pid != 0 {
		t.Errorf("a killed node has the process id %d", pid)
	}
	produce(ctx, t, cl, topic, "one killed")
	if err := node.Start(ctx); err != nil {
		t.Fatal(err)
	}
	if err := node.Start(ctx); err == nil {
		t.Error("a node that runs was started again")
	}
	if err := c.Recovered(ctx, topic); err != nil {
		t.Fatal(err)
	}
	if err := node.Restart(ctx); err != nil {
		t.Fatal(err)
	}
	produce(ctx, t, cl, topic, "restarted")
	if err := c.Recovered(ctx, topic); err != nil {
		t.Fatal(err)
	}
	if err := node.Freeze(); err != nil {
		t.Fatal(err)
	}
	produce(ctx, t, cl, topic, "frozen") // waits until the others give up on it
	if err := node.Thaw(); err != nil {
		t.Fatal(err)
	}
	if err := c.Recovered(ctx, topic); err != nil {
		t.Fatal(err)
	}
	want := "[before one killed restarted frozen]"
	if got := fmt.Sprint(consume(ctx, t, c, topic, 4)); got != want {
		t.Errorf("consumed %s, want %s", got, want)
	}
}
