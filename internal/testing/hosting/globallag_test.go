//go:build scenarios

package hosting

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/instance/host"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/commandtest"
	"github.com/kolkstreams/kolk/internal/tools/overview"
	"github.com/kolkstreams/kolk/store"
)

// denyFetches refuses all fetches until allow is called. The clients must use no fetch sessions.
func denyFetches(w *apptest.World) (allow func()) {
	var isAllowed atomic.Bool
	w.Fake.ControlKey(int16(kmsg.Fetch), func(r kmsg.Request) (kmsg.Response, error, bool) {
		w.Fake.KeepControl()
		if isAllowed.Load() {
			return nil, nil, false
		}
		response := r.ResponseKind().(*kmsg.FetchResponse)
		for _, t := range r.(*kmsg.FetchRequest).Topics {
			denied := kmsg.FetchResponseTopic{Topic: t.Topic, TopicID: t.TopicID}
			for _, p := range t.Partitions {
				denied.Partitions = append(denied.Partitions, kmsg.FetchResponseTopicPartition{Partition: p.Partition,
					ErrorCode: kerr.TopicAuthorizationFailed.Code, PreferredReadReplica: -1})
			}
			response.Topics = append(response.Topics, denied)
		}
		w.Fake.SleepControl(func() { <-time.After(time.Second) }) // or virtual time would stand still
		return response, nil, true
	})
	return func() { isAllowed.Store(true) }
}

func wantMetric(t *testing.T, a *kolk.App, name, want string) {
	t.Helper()
	var got []string
	for _, f := range a.Metrics().Families {
		for _, s := range f.Series {
			if f.Name == name && s.Value != 0 {
				got = append(got, fmt.Sprint(s.Values, s.Value))
			}
		}
	}
	if strings.Join(got, ", ") != want {
		t.Errorf("%s has %q besides zeros, want %q", name, got, want)
	}
}

func TestDeniedGlobalTableHasANoticeAndLag(t *testing.T) {
	apptest.Run(t, map[string]int32{}, func(w *apptest.World) {
		w.Create("flags", 2, "cleanup.policy", "compact")
		v, c := newView(store.InMemory()), w.Config("app")
		c.HTTP.Token = "secret"
		served := c
		served.HTTP.Listen, served.Kafka = "localhost:8080", append(served.Kafka, kgo.DisableFetchSessions())
		top := build(w.T, v.Builder)
		r, err := apptest.Launch(top, served, w.Net.DialContext, func(a *kolk.App) {
			host.Of(a).Listen = w.Net.Listen
			overview.Mount(a, top, served.HTTP, func(...string) string { return "" })
		})
		w.OK(err)
		defer r.Stop()
		w.OK(r.App.WaitReady(w.T.Context()))
		c.HTTP.Transport = &http.Transport{DialContext: w.Net.DialContext, DisableKeepAlives: true}
		status := func() commandtest.Printed {
			text := commandtest.Run(w.T, v.env(c), 0, "status --instance http://localhost:8080")
			return commandtest.Words(w.T, strings.Join(strings.Fields(text), " "))
		}

		var hidesEnds atomic.Bool
		w.Fake.ControlKey(int16(kmsg.ListOffsets), func(r kmsg.Request) (kmsg.Response, error, bool) {
			w.Fake.KeepControl()
			if !hidesEnds.Load() {
				return nil, nil, false
			}
			response := r.ResponseKind().(*kmsg.ListOffsetsResponse)
			for _, t := range r.(*kmsg.ListOffsetsRequest).Topics {
				denied := kmsg.ListOffsetsResponseTopic{Topic: t.Topic}
				for _, p := range t.Partitions {
					denied.Partitions = append(denied.Partitions, kmsg.ListOffsetsResponseTopicPartition{
						Partition: p.Partition, ErrorCode: kerr.TopicAuthorizationFailed.Code})
				}
				response.Topics = append(response.Topics, denied)
			}
			return response, nil, true
		})
		allow := denyFetches(w)
		w.Wait(5 * time.Second)
		w.Send("flags", "k=1", "k=2")
		w.Wait(time.Minute)
		v.wantCalls(w.T, "")
		status().Says("app: running", "may not read topic flags", "grant READ", "GLOBAL TABLE LAG flags 2")
		wantMetric(w.T, r.App, "kolk_global_lag_records", "[flags] 2")
		wantMetric(w.T, r.App, "kolk_notices", "")
		wantMetric(w.T, r.App, "kolk_notices_by_kind", "[denied-topic info false] 1")
		wantMetric(w.T, r.App, "kolk_input_lag_records", "")

		// Without READ, a client usually lacks DESCRIBE too.
		hidesEnds.Store(true)
		w.Wait(20 * time.Second)
		status().Says("GLOBAL TABLE LAG flags unknown")
		wantMetric(w.T, r.App, "kolk_global_lag_records", "")

		hidesEnds.Store(false)
		allow()
		w.Wait(time.Minute)
		v.wantCalls(w.T, "k=1 k=2")
		status().Lacks("may not read").Lacks("GLOBAL TABLE")
		wantMetric(w.T, r.App, "kolk_global_lag_records", "")
	})
}

func TestGlobalTableWhoseHookHangsHasLag(t *testing.T) {
	apptest.Run(t, topics, func(w *apptest.World) {
		v, release := newView(store.InMemory()), make(chan struct{})
		defer close(release)
		v.table.OnChange(func(string, *string) { <-release })
		r := w.Start(v.Builder, w.Config("app")).Ready()
		w.Send("flags", "a=1", "b=2", "c=3")
		w.Wait(20 * time.Second)
		wantMetric(w.T, r.App, "kolk_global_lag_records", "[flags] 3")
	})
}

func TestOneRequestMeasuresAllGlobalTables(t *testing.T) {
	apptest.Run(t, topics, func(w *apptest.World) {
		v := newView(store.InMemory())
		v.GlobalTable("rows", in, few, store.InMemory())
		w.Start(v.Builder, w.Config("app")).Ready()
		w.Wait(5 * time.Second)
		var requests atomic.Int64
		w.Fake.ControlKey(int16(kmsg.ListOffsets), func(r kmsg.Request) (kmsg.Response, error, bool) {
			w.Fake.KeepControl()
			for _, t := range r.(*kmsg.ListOffsetsRequest).Topics {
				if t.Topic == "in" || t.Topic == "flags" {
					requests.Add(1)
					break
				}
			}
			return nil, nil, false
		})
		w.Wait(time.Minute)
		if n := requests.Load(); n != 4 {
			w.T.Errorf("%d requests for ends in a minute, want 4", n)
		}
	})
}
