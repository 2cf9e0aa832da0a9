//go:build scenarios

package verbs_test

import (
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
)

func TestStatusAndPlanSayThatANameIsRetired(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		shop, server := w.as("shop").servingAt(w.World, 8001)
		defer server.Close()
		isRetired := func(heir string, args ...string) {
			t.Helper()
			o := shop.exits(verbs.Negative, append([]string{"status"}, args...)...).
				says("shop: retired", "it is retired, and has given the real outputs to "+heir, "--application "+heir)
			for _, wrong := range []string{"CRITICAL", "start the instances", "wait for the command",
				"if both stay paused"} {
				o.lacks(wrong)
			}
			shop.provenReadOnly().ok("plan").says("it is retired", "real outputs to "+heir, "writes none").
				lacks("This build can start.")
		}
		w.OK(w.cutOver().Stop())
		w.OK(w.shop.Stop())
		isRetired(dualrunName)
		w.as(dualrunName).ok("plan").lacks("retired")
		w.as(dualrunName).exits(verbs.Negative, "status").says("CRITICAL", "no instance runs").lacks("retired")
		w.as("shop2").ok("savepoint", "restore", w.savepoint(dualrunName), "--retire", "--execute")
		isRetired("shop2")
		_, stop := shop.start("run")
		defer stop()
		w.Wait(10 * time.Second)
		isRetired("shop2", "--instance", shop.Config.HTTP.URL)
		asked := w.denyOffsets("shop2-control-topic", new(atomic.Bool))
		w.Wait(2 * time.Second)
		if shop.exits(verbs.Negative, "status", "--instance", shop.Config.HTTP.URL); asked.Load() > 0 {
			t.Error("the instance reads the role of its heir at each poll")
		}
	})
}

// denyOffsets counts the requests for the offsets of a topic, and refuses them while isDenied is set.
func (w writersWorld) denyOffsets(topic string, isDenied *atomic.Bool) *atomic.Int32 {
	var asked atomic.Int32
	w.Fake.ControlKey(int16(kmsg.ListOffsets), func(r kmsg.Request) (kmsg.Response, error, bool) {
		w.Fake.KeepControl()
		if r.(*kmsg.ListOffsetsRequest).Topics[0].Topic != topic {
			return nil, nil, false
		}
		asked.Add(1)
		resp := r.ResponseKind().(*kmsg.ListOffsetsResponse)
		resp.Topics = []kmsg.ListOffsetsResponseTopic{{Topic: topic,
			Partitions: []kmsg.ListOffsetsResponseTopicPartition{{ErrorCode: kerr.TopicAuthorizationFailed.Code}}}}
		return resp, nil, isDenied.Load()
	})
	return &asked
}

func TestUnfinishedRetirementIsNotCalledFinished(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		args, shop := w.restoreUnretired(), w.as("shop")
		for n := 1; !strings.Contains(shop.call(w.T.Context(), "pause").stderr, pause.ErrRetired.Error()); n++ {
			savepointKilled(w.World, w.as("shop2"), n, args...)
			w.Wait(3 * time.Second)
		}
		shop.exits(verbs.Negative, "status").says("shop: paused", "if both stay paused")
		shop.ok("plan").says("has not finished", "writes none")
		var isDenied atomic.Bool
		w.denyOffsets("shop2-control-topic", &isDenied)
		isDenied.Store(true)
		shop.exits(verbs.Negative, "status").says("shop: paused", "if both stay paused", "not known whether shop2").
			lacks("is retired")
		shop.ok("plan").says("not known whether shop2", "writes none").lacks("is retired")
		isDenied.Store(false)
		w.as("shop2").ok(args...)
		shop.exits(verbs.Negative, "status").says("shop: retired")
		shop.ok("plan").lacks("has not finished")
	})
}

func TestRetiredNameNamesItsLastHeirOnce(t *testing.T) {
	inWritersWorld(t, func(w writersWorld) {
		w.OK(w.cutOver().Stop())
		w.as("shop2").ok("savepoint", "restore", w.savepoint(dualrunName), "--retire", "--execute")
		shop, dir := w.as("shop"), filepath.Join(t.TempDir(), "old")
		for _, o := range []outcome{shop.exits(verbs.Negative, "savepoint", "create", dir, "--execute"),
			shop.ok("savepoint", "create", dir, "--retired"), shop.exits(verbs.Negative, "pause"),
			shop.ok("state", "get", "a", "k")} {
			if o.lacks(dualrunName); strings.Count(o.stderr, "--application shop2") != 1 {
				t.Errorf("%q does not name shop2 once:\n%s", o.args, o.stderr)
			}
		}
	})
}
