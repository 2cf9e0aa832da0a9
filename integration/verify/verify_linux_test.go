package verify

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/integration/child"
	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/integration/wait"
)

var rows = flag.Int("rows", 20_000, "rows of the store, all in one partition")

const memory = 128 << 20

func TestMain(m *testing.M) { kafka.Main(m) }

// peakMemory waits for a process. Mapped files do not count: they are the system's page cache.
func peakMemory(p *child.Process) (peak int) {
	for {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.Pid()))
		_, rest, _ := strings.Cut(string(status), "RssAnon:")
		var kib int
		fmt.Sscan(rest, &kib)
		peak = max(peak, kib<<10)
		select {
		case <-p.Done():
			return peak
		case <-time.After(5 * time.Millisecond):
		}
	}
}

func TestVerifyStaysWithinMemory(t *testing.T) {
	ok := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	cluster, dir := kafka.Shared(t), t.TempDir()
	app, shop := cluster.Name(t), filepath.Join(dir, "shop")
	if out, err := exec.Command("go", "build", "-C", "../..", "-o", shop, "./internal/testing/shoptest/shop").
		CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	ok(cluster.CreateTopics(t.Context(), 1, app+".plans", app+".events", app+".totals", app+".hourly"))
	client := cluster.Client(t)
	for i := range *rows {
		client.Produce(t.Context(), &kgo.Record{Topic: app + ".plans", Value: fmt.Append(nil, "plan-", i),
			Key: fmt.Append(nil, "customer-", uint32(i)*2654435761)}, nil)
	}
	ok(client.Flush(t.Context()))
	start := func(args ...string) (*child.Process, *bytes.Buffer) {
		cmd := exec.Command(shop, append(args, "--application", app, "--shop-prefix", app+".", "--state-dir", dir,
			"--brokers", strings.Join(cluster.Seeds(), ","), "--memory", fmt.Sprint(memory>>20, "MiB"))...)
		cmd.Env = append(os.Environ(), "GOGC=100") // as --memory assumes
		out := new(bytes.Buffer)
		cmd.Stdout, cmd.Stderr = out, t.Output()
		p, err := child.Start(cmd)
		ok(err)
		t.Cleanup(func() { p.Kill() })
		return p, out
	}
	verify := func(when string) (equal int) {
		began := time.Now()
		p, out := start("state", "verify", "plans", "--output", "json")
		peak, end := peakMemory(p), p.State()
		var result struct{ Reports []struct{ Equal int } }
		if end.Success() {
			ok(json.Unmarshal(out.Bytes(), &result))
			equal = result.Reports[0].Equal
		}
		t.Logf("%s: %d equal rows in %.1f s, with %.1f s of CPU time and %d of %d MiB", when, equal,
			time.Since(began).Seconds(), (end.UserTime() + end.SystemTime()).Seconds(), peak>>20, memory>>20)
		if peak > memory || !end.Success() && end.ExitCode() != 4 {
			t.Fatalf("%v\n%s", end, out)
		}
		return equal
	}
	instance, _ := start("run", "--checkpoint-every", "1s", "--log-level", "error")
	filled := wait.For{What: "the store to get all rows", Limit: 15 * time.Minute,
		Every: time.Second + time.Duration(*rows)*5*time.Microsecond, Watch: []*child.Process{instance}}
	filled.RequireTrue(t, func() bool { return verify("beside the instance") >= *rows })
	ok(instance.Kill())
	if equal := verify("after kill -9"); equal != *rows {
		t.Errorf("%d rows are equal, want %d", equal, *rows)
	}
}
