//go:build scenarios

package apptest

import (
	"errors"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestRemedyForAnEntryThatIsTooLarge(t *testing.T) {
	t.Parallel()
	Run(t, map[string]int32{"parts": 2}, func(w *World) {
		w.Create("app-all-changelog", 2, "cleanup.policy", "compact", "max.message.bytes", "100000")
		file, err := os.Create(filepath.Join(t.TempDir(), "log"))
		w.OK(err)
		defer file.Close()
		c := w.Config("app")
		c.Logger = slog.New(slog.NewTextHandler(file, nil))
		var all store.KeyValueHandle[string, string]
		start := func() *Instance {
			b := topology.NewUnordered()
			all = b.Stream(topology.NewTopic("parts", serde.String(), serde.String())).GroupByKey().
				Reduce("all", store.FiniteKeys(10), func(sum, v string) string { return sum + v }).Store()
			return w.Start(b, c)
		}
		noise := rand.NewChaCha8([32]byte{})
		send := func() {
			part := make([]byte, 30_000)
			_, _ = noise.Read(part)
			w.SendN(1, func(int) *kgo.Record { return &kgo.Record{Topic: "parts", Key: []byte("secret"), Value: part} })
		}
		r := start().Ready()
		for i, want := range []int{0, 1, 1} {
			send()
			w.Settled("app", "parts")
			log, err := os.ReadFile(file.Name())
			w.OK(err)
			if n := strings.Count(string(log), "an entry, whose key"); n != want {
				w.T.Errorf("after %d records, %d notices in:\n%s", i+1, n, log)
			}
			if want > 0 && !strings.Contains(string(log), `subject="store all of task 0_0"`) {
				w.T.Errorf("the log does not name the store:\n%s", log)
			}
			if regexp.MustCompile(`msg=notice.*secret.* has \d+ bytes`).Match(log) {
				w.T.Errorf("the log has the key:\n%s", log)
			}
		}
		send()
		err = r.Failed()
		e, ok := errors.AsType[*kolk.RecordError](err)
		remedy := regexp.MustCompile(`key "secret" is too large for the changelog of store all.*` +
			`set (\S+)=(\d+) for topic (\S+), and start`).FindStringSubmatch(err.Error())
		if !ok || e.Task != "0_0" || remedy == nil {
			w.T.Fatalf("got %v", err)
		}

		_, err = w.Admin.AlterTopicConfigs(w.T.Context(), []kadm.AlterConfig{{Name: remedy[1], Value: &remedy[2]}}, remedy[3])
		w.OK(err)
		r = start().Ready()
		w.Settled("app", "parts")
		var sizes []int
		for e, err := range r.App.Store(all).All(w.T.Context()) {
			w.OK(err)
			sizes = append(sizes, len(e.Value))
		}
		if len(sizes) != 1 || sizes[0] != 120_000 {
			w.T.Errorf("the entries have %v bytes", sizes)
		}
	})
}
