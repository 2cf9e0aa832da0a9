// Command testbroker is the Kafka of the page's browser tests. It creates the topics that its
// arguments name, prints its address, and follows orders until its standard input ends.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// order is a line of JSON: a record to write, or a change of Hold.
type order struct {
	Topic, Key, Value string
	Time              int64 // in ms
	// Hold keeps fetches of changelogs waiting, so that a restore lasts until a test has seen it.
	Hold *bool
}

func main() {
	cluster := kfake.MustCluster(kfake.NumBrokers(1), kfake.SeedTopics(3, os.Args[1:]...))
	client, err := kgo.NewClient(kgo.SeedBrokers(cluster.ListenAddrs()...))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(cluster.ListenAddrs()[0])

	release := func() {}
	for in := json.NewDecoder(os.Stdin); in.More(); {
		var o order
		switch err := in.Decode(&o); {
		case err != nil:
			log.Fatal(err)
		case o.Hold == nil:
			r := &kgo.Record{Topic: o.Topic, Key: []byte(o.Key), Value: []byte(o.Value), Timestamp: time.UnixMilli(o.Time)}
			client.Produce(context.Background(), r, func(_ *kgo.Record, err error) {
				if err != nil {
					log.Fatal(err)
				}
			})
		case *o.Hold:
			release = holdChangelogs(cluster, client)
		default:
			release()
		}
	}
}

func holdChangelogs(cluster *kfake.Cluster, client *kgo.Client) (release func()) {
	all, err := kmsg.NewPtrMetadataRequest().RequestWith(context.Background(), client)
	if err != nil {
		log.Fatal(err)
	}
	held := make(map[[16]byte]bool)
	for _, t := range all.Topics {
		held[t.TopicID] = strings.HasSuffix(*t.Topic, "-changelog")
	}
	released := make(chan struct{})
	cluster.ControlKey(kmsg.Fetch.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
		if topics := r.(*kmsg.FetchRequest).Topics; len(topics) > 0 && held[topics[0].TopicID] {
			cluster.SleepControl(func() { <-released })
		}
		return nil, nil, false
	})
	return sync.OnceFunc(func() { close(released) })
}
