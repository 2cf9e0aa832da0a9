package apptest

import (
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
)

// clients is a hook that knows the open Kafka clients of an instance.
type clients struct{ open sync.Map }

func (c *clients) OnNewClient(client *kgo.Client)    { c.open.Store(client, nil) }
func (c *clients) OnClientClosed(client *kgo.Client) { c.open.Delete(client) }

func (c *clients) ids() (ids []string) {
	for client := range c.open.Range {
		ids = append(ids, fmt.Sprint(client.(*kgo.Client).OptValue(kgo.ClientID)))
	}
	slices.Sort(ids)
	return ids
}
