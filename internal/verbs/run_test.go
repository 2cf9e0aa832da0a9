package verbs_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/kolkstreams/kolk/internal/apptest"
	"github.com/kolkstreams/kolk/internal/shoptest"
	"github.com/kolkstreams/kolk/internal/verbs"
)

func TestAServiceRunsWithoutAVerbAndLogsJSON(t *testing.T) {
	t.Parallel()
	apptest.Run(t, nil, func(w *apptest.World) {
		var s shoptest.Shop
		shop := binaryOf(w, "", s.Builder)
		shop.Config.Logger, shop.Config.StateDir = nil, ""
		_, stop := shop.start("-application", "shop", "-create=2", "-state", w.T.TempDir())
		defer stop()
		totalsBecome(w, s, append(produce(w, s.Plans()), produce(w, s.Events(0, 300))...))
		o := stop().says(`{"level":"info","application":"shop"`)
		for line := range strings.Lines(o.stderr) {
			if !json.Valid([]byte(line)) || o.code != 0 {
				t.Errorf("exit code %d; the log has %q", o.code, line)
			}
		}
	})
}

func TestWrongUsageSaysWhatToDo(t *testing.T) {
	t.Parallel()
	apptest.Run(t, nil, func(w *apptest.World) {
		shop := binaryOf(w, "shop", shoptest.Shop{}.Builder)
		shop.exits(verbs.Usage, "rnu").says(`there is no verb "rnu", but there is "run"; see shop --help`)
		shop.exits(verbs.Usage, "run", "--sasl-password", "x").says("unknown flag", "see shop run --help")
		shop.exits(verbs.Usage, "run", "--workers", "many").says("--workers")
		shop.exits(verbs.Usage, "-o", "xml").says("give table, json or csv")
		shop.exits(verbs.Usage, "--log-level", "loud").says("give debug, info, warn or error")
		shop.ok("-help").says("Exit codes", "--listen address")
		shop.ok("__complete", "run", "--sk").says("--skip")
		shop.Config.Brokers = nil
		shop.exits(verbs.Usage, "run").says("--brokers", "KOLK_BROKERS")
		binaryOf(w, "shop", nil).exits(verbs.Usage, "run", "--skip", "a/1@2").says("the application's own binary")
	})
}
