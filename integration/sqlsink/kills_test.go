//go:build unix

package sqlsink

import (
	"context"
	"database/sql"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/integration/child"
)

var (
	rounds = flag.Int("rounds", 1, "how often an instance is killed, another one frozen, and the database killed")
	seed   = flag.Uint64("seed", 1, "of the moments")
)

// runInstance is a child process. At its nth row it freezes, inside the transaction.
func runInstance(brokers, name, driver, url, nth string) error {
	slog.SetLogLoggerLevel(slog.LevelError)
	var rows atomic.Int64
	c := inserts()
	c.Args = func(r record) []any {
		if strconv.FormatInt(rows.Add(1), 10) == nth {
			fmt.Print("frozen")
			_ = syscall.Kill(os.Getpid(), syscall.SIGSTOP)
		}
		return []any{r.Key, r.Value}
	}
	app := copier(kolk.Config{Application: name, Brokers: []string{brokers}}, name+".in", name+".out")
	newSink(driver, must(sql.Open(driver, url)), name+".out", c).Attach(app)
	return app.Run(context.Background())
}

// frozen starts an instance, and waits until it freezes.
func (w *world) frozen(nth int) *child.Process {
	cmd := exec.Command(os.Args[0], "instance", strings.Join(w.config.Brokers, ","), w.name, w.driver, w.url,
		fmt.Sprint(nth))
	out := must(os.CreateTemp(w.TempDir(), ""))
	defer out.Close()
	cmd.Stdout, cmd.Stderr = out, os.Stderr
	p := must(child.Start(cmd))
	w.Cleanup(func() { w.ok(p.Kill()) })
	w.await("frozen", func() string { return string(must(os.ReadFile(out.Name()))) })
	return p
}

func TestEachRowOnceUnderKills(t *testing.T) {
	t.Parallel()
	onEach(t, eachRowOnce)
}

func eachRowOnce(t *testing.T, s server) {
	w, random := newWorld(t, s, 4), rand.New(rand.NewPCG(*seed, 0))
	app := copier(w.config, w.name+".in", w.out)
	w.sink(inserts()).Attach(app)
	w.background(app.Run)
	var sent atomic.Int64
	stopFeeding := w.background(func(ctx context.Context) error {
		for tick := time.Tick(200 * time.Millisecond); ctx.Err() == nil; <-tick {
			var records []*kgo.Record
			for i := range 40 {
				records = append(records,
					&kgo.Record{Topic: w.name + ".in", Key: fmt.Append(nil, i), Value: fmt.Append(nil, sent.Add(1))})
			}
			if err := w.client.ProduceSync(context.WithoutCancel(ctx), records...).FirstErr(); err != nil {
				return err
			}
		}
		return nil
	})
	catchesUp := func() {
		t.Helper()
		n := sent.Load()
		w.selects(fmt.Sprint(n, n),
			fmt.Sprint("SELECT count(*), count(DISTINCT v) FROM copies WHERE CAST(v AS integer) <= ", n))
	}
	for range *rounds {
		w.ok(w.frozen(20 + random.IntN(100)).Kill())

		zombie := w.frozen(20 + random.IntN(100))
		if s.kill != nil { // only a server can end the zombie's transaction
			catchesUp()
		}
		w.ok(zombie.Signal(syscall.SIGCONT))
		w.hasMembers(2)

		if s.kill != nil {
			s.kill()
			w.notice(app, "sink rows: database: the sink waits")
			s.restart()
		}
		w.ok(zombie.Kill())
	}
	stopFeeding()
	catchesUp()
	w.await("", func() string { // after many rounds, only the notice of frequent failures may stay
		for _, n := range app.Health().Notices {
			if strings.HasPrefix(n.Subject, "sink") && !strings.HasPrefix(n.Problem, "the sink goes on") {
				return n.Problem
			}
		}
		return ""
	})
	if w.log.has("sink rows: rival") || w.log.has("sink rows: databases") {
		t.Error("a zombie was taken for another sink")
	}
	w.selects("0", "SELECT count(*) FROM (SELECT CAST(v AS integer) - lag(CAST(v AS integer)) "+
		"OVER (PARTITION BY k ORDER BY n) AS step FROM copies) AS steps WHERE step <> 40")
	t.Logf("%d rows, each once and in the order of its key", sent.Load())
}
