//go:build scenarios

package plainproto

import (
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/commandtest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/protobuf"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/topology"
)

func TestUnknownTypesAndFieldsSurviveQueriesAndExports(t *testing.T) {
	const known = "\x0a\x17x/google.protobuf.Value\x12\x02\x20\x01"
	const knownJSON = `"value":{"@type":"x/google.protobuf.Value","value":true}`
	sent := map[string]string{"known": known, "field": known + "\x78\x07", "edited": known + "\x78\x07",
		"type": "\x0a\x06x/Paid\x12\x02\x08\x07"}
	apptest.Run(t, map[string]int32{"in": 1}, func(w *apptest.World) {
		b := topology.NewUnordered()
		b.Table("last", topology.NewTopic("in", serde.String(), protobuf.Plain[*anypb.Any]()), few).Store()
		config, peer := w.Config("app"), new(direct)
		config.HTTP = kolk.HTTP{URL: "http://app", Token: "read", Transport: peer}
		peer.Handler = w.Start(b, config).Ready().App.Handler()
		for k, v := range sent {
			w.SendAtOnce(&kgo.Record{Topic: "in", Key: []byte(k), Value: []byte(v)})
		}
		w.Settled("app", "in")

		response, request := httptest.NewRecorder(), httptest.NewRequest("GET", "http://app/stores/last", nil)
		request.Header.Set("Authorization", "Bearer read")
		peer.ServeHTTP(response, request)
		if response.Code != http.StatusOK {
			w.T.Errorf("the query has the status %d", response.Code)
		}
		commandtest.Words(w.T, response.Body.String()).Says(`"key":"known",`+knownJSON, `"key":"field",`+knownJSON,
			`"key":"type","value":{"$base64":"CgZ4L1BhaWQSAggH"}`)

		config.Kafka = []kgo.Opt{kgo.Dialer(w.Net.DialContext)}
		run := func(line string, args ...string) string {
			e := &verbs.Env{Service: verbs.Service{Config: config,
				Topology: func(*registry.Registry) (*topology.Topology, error) { return b.Build() }}}
			return commandtest.Run(w.T, e, 0, line, args...)
		}
		dir, file := w.T.TempDir(), filepath.Join(w.T.TempDir(), "rows.jsonl")
		run("savepoint create --execute", dir)
		exported := run("savepoint inspect --rows last", dir)
		commandtest.Words(w.T, exported).Says(`"key":"known",`+knownJSON, `"key":"field",`+knownJSON)
		if n := strings.Count(exported, `"bytes":`); n != 2 {
			w.T.Errorf("%d rows have bytes, want the two with an unknown field:\n%s", n, exported)
		}
		edited := strings.Replace(exported, `"edited",`+knownJSON, `"edited",`+strings.Replace(knownJSON, "true", "false", 1), 1)
		w.OK(os.WriteFile(file, []byte(edited), 0o600))
		said := run("savepoint restore --application two --execute", "--rows", "last="+file, dir)
		if n := strings.Count(said, "such as unknown fields: 1."); n != 1 {
			w.T.Errorf("the restore counts the edited row %d times, want once:\n%s", n, said)
		}
		restored := make(map[string]string)
		for _, r := range w.Read("two-last-changelog") {
			restored[string(r.Key)] = string(r.Value)
		}
		want := maps.Clone(sent)
		want["edited"] = strings.TrimSuffix(known, "\x01") + "\x00"
		if !maps.Equal(restored, want) {
			w.T.Errorf("the restored rows are %q, want %q", restored, want)
		}
	})
}
