// Package admin reads what an application has in Kafka, from outside. It creates and alters no
// topic, joins no group, and fences no producer. Most of it needs no topology.
package admin

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/patterns"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/notice"
)

// Config says which application to read. Only Application and Brokers must be set.
type Config struct {
	cluster.Config
	DeadLetters []string // the topics of the application's error policies; empty names are ignored
	// MaxIdle and MaxAhead are those of the application, with their defaults.
	MaxIdle, MaxAhead time.Duration
}

// Client is a connection to the brokers of an application.
type Client struct {
	*cluster.Cluster
	DeadLetters []string // of the topology and of the configuration
}

// Open connects, and looks up the topics of the graph. Topics that are missing or do not fit are no
// error: see TopicFaults.
func Open(ctx context.Context, cfg Config) (*Client, error) {
	cfg.IsReadOnly = true
	cfg.Graph = cmp.Or(cfg.Graph, &graph.Graph{})
	cfg.Process = cmp.Or(cfg.Process, "verb")
	cfg.Log = cmp.Or(cfg.Log, slog.New(slog.DiscardHandler))
	if cfg.Notice == nil {
		cfg.Notice = func(notice.Notice) {}
	}
	c, err := cluster.Open(ctx, cfg.Config)
	if err != nil {
		return nil, err
	}
	if err := patterns.New(c, cfg.DeadLetters...).Start(ctx); err != nil {
		c.Close()
		return nil, err
	}
	return Of(c, cfg.DeadLetters...), nil
}

// Of returns a Client that shares the connection of a running instance.
func Of(c *cluster.Cluster, deadLetters ...string) *Client {
	return &Client{Cluster: c, DeadLetters: names(deadLetters, c.Graph.DeadLetters)}
}

// LetterTopics returns DeadLetters, and then the topic of dropped records. They need not exist.
func (c *Client) LetterTopics() []string {
	return append(slices.Clone(c.DeadLetters), graph.DroppedTopic(c.Application))
}

// HasTopology reports whether Config had a graph.
func (c *Client) HasTopology() bool { return len(c.Graph.Subs)+len(c.Graph.Globals) > 0 }

// names returns the names of some lists, sorted, and each once.
func names(lists ...[]string) []string {
	all := slices.DeleteFunc(slices.Concat(lists...), func(name string) bool { return name == "" })
	slices.Sort(all)
	return slices.Compact(all)
}
