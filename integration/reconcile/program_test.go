//go:build unix

package reconcile

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/cli"
	"github.com/kolkstreams/kolk/integration/child"
	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/integration/wait"
	"github.com/kolkstreams/kolk/internal/testing/shoptest"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

const (
	partitions = 4
	priceCap   = 999_990 // the mistake in the shop's function
)

// TestMain also is the program under test, so that each verb has its own CPU time and memory.
func TestMain(m *testing.M) {
	kind, prefix := os.Getenv("RECONCILE_PROGRAM"), os.Getenv("KOLK_APPLICATION")+"."
	if kind == "" {
		kafka.Main(m)
	}
	shop := shoptest.Shop{Prefix: prefix, Cap: priceCap, IsOrdered: os.Getenv("RECONCILE_ORDERED") != ""}
	s := cli.Service{NoSideEffects: true, Topology: shop.Topology}
	if kind == "count" {
		s.Topology = func() (*topology.Topology, error) {
			b := topology.NewUnordered()
			b.Stream(topology.NewTopic(prefix+"events", serde.String(), serde.String())).GroupByKey().
				Count("totals", store.FiniteKeys(100_000_000)).To(topology.NewTopic(prefix+"totals", serde.String(), serde.Int64()))
			return b.Build()
		}
	}
	if price, ok := prices[kind]; ok {
		s.Topology = func() (*topology.Topology, error) { return billing(prefix, price) }
	}
	s.Setup = func(_ context.Context, app *kolk.App) error {
		go func() { // prints how long the restore took, without the time to join
			until(func() bool { return len(app.Health().Tasks) > 0 })
			began := time.Now()
			until(func() bool { return app.Health().Ready })
			fmt.Println(time.Since(began))
		}()
		return nil
	}
	cli.Main(s)
}

func until(holds func() bool) {
	// Without a limit, a deadline or a watched process, the wait cannot fail.
	_ = wait.For{Every: 20 * time.Millisecond}.UntilTrue(context.Background(), holds)
}

// program is an application with its topics.
type program struct {
	*testing.T
	kind, name string
	cluster    *kafka.Cluster
	client     *kgo.Client
	admin      *kadm.Client
}

func newProgram(t *testing.T, kind string) *program {
	p := &program{T: t, kind: kind, cluster: kafka.Shared(t)}
	p.name, p.client = p.cluster.Name(t), p.cluster.Client(t)
	p.admin = kadm.NewClient(p.client)
	for topic := range (shoptest.Shop{Prefix: p.name + "."}).Topics(0) {
		p.cluster.Topic(t, topic, partitions)
	}
	return p
}

func (p *program) ok(err error) {
	if p.Helper(); err != nil {
		p.Fatal(err)
	}
}

func (p *program) send(with *kgo.Client, n int, record func(i int) *kgo.Record) {
	first := kgo.AbortingFirstErrPromise(with)
	for i := range n {
		with.Produce(p.Context(), record(i), first.Promise())
	}
	p.ok(first.Err())
}

// run is a process of the program.
type run struct {
	*child.Process
	stdout    string // a file
	stderr    bytes.Buffer
	took, cpu time.Duration
	// The most that was resident, in MiB; 0 except on Linux. memory is sampled. It lacks the mapped
	// files of a disk, which the kernel takes back when memory is short.
	memory, withFiles int64
}

func (r *run) output() []byte { b, _ := os.ReadFile(r.stdout); return b }

func (p *program) start(args ...string) *run {
	r := &run{stdout: p.TempDir() + "/stdout"}
	out, err := os.Create(r.stdout)
	p.ok(err)
	defer out.Close()
	cmd := exec.Command(os.Args[0], args...)
	cmd.Env = append(os.Environ(), "RECONCILE_PROGRAM="+p.kind, "KOLK_APPLICATION="+p.name, "KOLK_STATE_DIR="+p.TempDir(),
		"KOLK_BROKERS="+strings.Join(p.cluster.Seeds(), ","), fmt.Sprint("KOLK_MEMORY=", *memory<<20),
		"KOLK_HTTP_LISTEN=127.0.0.1:0")
	cmd.Stdout, cmd.Stderr = out, &r.stderr
	r.Process, err = child.Start(cmd)
	p.ok(err)
	p.Cleanup(func() { _ = r.Kill() })
	return r
}

// watch measures a process until it ends, or until isDone. It reports whether it has ended.
func (r *run) watch(isDone func() bool) bool {
	for began, n := time.Now(), 0; n%10 > 0 || !isDone(); n++ {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", r.Pid()))
		mib := func(name string) (kib int64) {
			_, rest, _ := strings.Cut(string(status), name+":")
			_, _ = fmt.Sscan(rest, &kib)
			return kib >> 10
		}
		r.memory, r.withFiles = max(r.memory, mib("RssAnon")+mib("RssShmem")+mib("VmSwap")), max(r.withFiles, mib("VmHWM"))
		select {
		case <-r.Done():
			r.took, r.cpu = time.Since(began), r.State().UserTime()+r.State().SystemTime()
			return true
		case <-time.After(10 * time.Millisecond):
		}
	}
	return false
}

func (p *program) await(r *run, isDone func() bool) {
	if r.watch(isDone) {
		p.Fatalf("the application has ended: %s", &r.stderr)
	}
}

func (p *program) ends(r *run, code int) *run {
	p.Helper()
	if r.watch(func() bool { return false }); r.State().ExitCode() != code {
		p.Fatalf("%v, want the exit code %d\n%s%s", r.State(), code, r.output(), &r.stderr)
	}
	return r
}

func (p *program) verb(code int, args ...string) *run {
	p.Helper()
	return p.ends(p.start(args...), code)
}

// process runs the application until it has read the topics, and until isDone.
func (p *program) process(isDone func() bool, topics ...string) *run {
	r := p.start("run")
	for _, topic := range topics {
		p.await(r, func() bool {
			ends, err := p.admin.ListEndOffsets(p.Context(), topic)
			committed, _ := p.admin.FetchOffsets(p.Context(), p.name)
			isRead := err == nil && ends.Error() == nil
			ends.Each(func(end kadm.ListedOffset) {
				isRead = isRead && committed[topic][end.Partition].At >= end.Offset
			})
			return isRead
		})
	}
	p.await(r, isDone)
	p.ok(r.Signal(syscall.SIGTERM))
	return p.ends(r, 0)
}
