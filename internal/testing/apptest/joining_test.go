package apptest

import (
	"testing"

	"github.com/kolkstreams/kolk"
	"github.com/twmb/franz-go/pkg/kgo"
)

type onNewClient func(*kgo.Client)

func (f onNewClient) OnNewClient(c *kgo.Client) { f(c) }

// Once the group's client exists, tasks may run and WaitReady may return, however slow Run is.
func TestAppTakesRequestsBeforeItCanBeReady(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"words": 1, "texts": 1}, func(w *World) {
		var app *kolk.App
		c, sent := w.Config("app"), make(chan error, 1)
		c.Kafka = append(c.Kafka, kgo.WithHooks(onNewClient(func(cl *kgo.Client) {
			if cl.OptValue(kgo.ConsumerGroup) == "app" {
				_, err := app.Send(w.T.Context(), words, "k", "a")
				sent <- err
			}
		})))
		r, err := Launch(jsonBuild(t, appending(jsonText)), c, w.dial, func(a *kolk.App) { app = a })
		w.OK(err)
		defer func() { w.OK(r.Stop()) }()
		w.OK(<-sent)
		w.Settled("app", "words")
		w.wantAppended("k:a")
	})
}
