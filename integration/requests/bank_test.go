package requests

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kolkstreams/kolk/integration/child"
	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/integration/wait"
)

var (
	kills  = flag.Int("kills", 2, "kills and moves")
	seed   = flag.Uint64("seed", 1, "of the transfers and the faults")
	epochs = flag.Bool("epochs", false, "instead, run one worker until its producer id changes, with faults shortly before")
)

func TestMain(m *testing.M) { kafka.Main(m) }

func ok(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

type bank struct {
	*testing.T
	cluster          *kafka.Cluster
	dir              string
	addresses        []string
	instances        []*child.Process
	answers, retries atomic.Int64

	mu       sync.Mutex
	balances map[string]int64 // as the answers have them
	accepted map[string]bool  // by the key of the receipt
}

func (b *bank) start(i int) {
	cmd := exec.Command(filepath.Join(b.dir, "bank"), "run", "--state-dir", filepath.Join(b.dir, fmt.Sprint(i)),
		"--brokers", strings.Join(b.cluster.Seeds(), ","), "--listen", b.addresses[i], "--workers", "1",
		"--session-timeout", "6s", "--log-level", "error")
	cmd.Stderr = b.Output()
	p, err := child.Start(cmd)
	ok(b, err)
	b.instances[i] = p
	b.Cleanup(func() { p.Kill() })
}

func (b *bank) until(what string, holds func() bool) {
	b.Helper()
	wait.For{What: what, Limit: 2 * time.Minute, Every: 10 * time.Millisecond, Watch: b.started()}.RequireTrue(b, holds)
}

// started returns the instances that the test has not stopped.
func (b *bank) started() []*child.Process {
	return slices.DeleteFunc(slices.Clone(b.instances), func(p *child.Process) bool { return p == nil })
}

func (b *bank) serve(n int64) {
	n += b.answers.Load()
	b.until("answers", func() bool { return b.answers.Load() >= n })
	for _, p := range b.started() {
		ok(b, p.CheckAlive())
	}
}

var client = http.Client{Timeout: 3 * time.Second, Transport: &http.Transport{MaxIdleConnsPerHost: 64}}

// ask asks any instances until one has an answer. The status is 0 if it gives up.
func (b *bank) ask(method, path, id, body string) (status int, text string) {
	began := time.Now()
	for tick := time.Tick(100 * time.Millisecond); b.Context().Err() == nil && time.Since(began) < 5*time.Minute; <-tick {
		q, _ := http.NewRequest(method, "http://"+b.addresses[rand.IntN(len(b.addresses))]+path, strings.NewReader(body))
		q.Header.Set("Idempotency-Key", id)
		if resp, err := client.Do(q); err == nil {
			text, err := io.ReadAll(resp.Body)
			if resp.Body.Close(); err == nil && resp.StatusCode <= 500 && !strings.Contains(string(text), `{"error"`) {
				return resp.StatusCode, string(text)
			}
		}
		b.retries.Add(1)
	}
	return 0, ""
}

func (b *bank) customer(ctx context.Context, number int) {
	r := rand.New(rand.NewPCG(uint64(number), *seed))
	for n := 0; ctx.Err() == nil; n++ {
		id, from, to, cents := fmt.Sprint(number, "/", n), fmt.Sprint(r.IntN(20)), fmt.Sprint(r.IntN(20)), 1+r.Int64N(100)
		if n == 0 {
			from = ""
		}
		body := fmt.Sprintf(`{"from":%q,"to":%q,"cents":%d}`, from, to, cents)
		status, text := b.ask("POST", "/transfers", id, body)
		again := text
		if r.IntN(10) == 0 {
			_, again = b.ask("POST", "/transfers", id, body)
		}
		if again != text || status != http.StatusOK && status != http.StatusPaymentRequired {
			b.Errorf("transfer %s: status %d, %q, and then %q", id, status, text, again)
		}
		b.mu.Lock()
		if b.accepted[fmt.Sprintf("%x", id)] = status == http.StatusOK; status == http.StatusOK {
			b.balances[from] -= cents
			b.balances[to] += cents
		}
		b.mu.Unlock()
		b.answers.Add(1)
	}
}

func rows[V any](b *bank, store string) map[string]V {
	all := make(map[string]V)
	status, text := b.ask("GET", "/stores/"+store+"?limit=all", "", "")
	if status != http.StatusOK {
		b.Fatalf("read %s: status %d, %s", store, status, text)
	}
	for line := range strings.Lines(text) {
		var row struct {
			Key   string
			Value V
		}
		ok(b, json.Unmarshal([]byte(line), &row))
		all[row.Key] = row.Value
	}
	return all
}

func (b *bank) killAndMove() {
	r := rand.New(rand.NewPCG(*seed, 1))
	for n := range *kills {
		i := r.IntN(len(b.instances))
		ok(b, b.instances[i].Stop([]syscall.Signal{syscall.SIGKILL, syscall.SIGTERM}[n%2], time.Minute))
		if b.instances[i] = nil; r.IntN(2) == 0 {
			b.serve(200) // the others have taken over
		}
		b.start(i)
		b.serve(200 + r.Int64N(400))
		for account, cents := range rows[int64](b, "balances") {
			if cents < 0 {
				b.Errorf("account %s has %d", account, cents)
			}
		}
	}
}

// useUpEpochs hits the last epochs by turns with a kill, and with a freeze until the abort.
func (b *bank) useUpEpochs() {
	admin := kadm.NewClient(b.cluster.Client(b))
	listed, err := admin.ListTransactions(b.Context(), nil, nil)
	ok(b, err)
	first := listed.Sorted()[0]
	now := func() kadm.DescribedTransaction {
		all, err := admin.DescribeTransactions(b.Context(), first.TxnID)
		ok(b, err)
		return all[first.TxnID]
	}
	faults := 0
	for x := now(); x.ProducerID == first.ProducerID; x = now() {
		if x.ProducerEpoch < 32_720 {
			b.serve(min(100, 1+int64(32_720-x.ProducerEpoch)/32))
			continue
		}
		p := b.instances[0]
		b.until("an open transaction", func() bool { return now().State == "Ongoing" })
		ok(b, p.Signal(syscall.SIGSTOP))
		frozen := time.Now()
		b.until("the requests under way", func() bool { x = now(); return x.State != "Ongoing" || time.Since(frozen) > time.Second })
		switch {
		case x.State != "Ongoing":
			ok(b, p.Signal(syscall.SIGCONT))
			continue
		case faults%2 == 0:
			b.until("the abort", func() bool { return now().State == "CompleteAbort" })
			b.Logf("aborted in epoch %d of id %d", x.ProducerEpoch, x.ProducerID)
			ok(b, p.Signal(syscall.SIGCONT))
		default:
			b.Logf("killed in epoch %d of id %d", x.ProducerEpoch, x.ProducerID)
			ok(b, p.Kill())
			b.start(0)
		}
		faults++
		b.until("a commit", func() bool { y := now(); return y.ProducerID != x.ProducerID || y.ProducerEpoch-2 > x.ProducerEpoch })
	}
	if b.serve(100); faults < 3 {
		b.Errorf("the producer id has changed after %d faults", faults)
	}
}

func TestBankKeepsItsAnswers(t *testing.T) {
	b := &bank{T: t, cluster: kafka.Start(t, 1), dir: t.TempDir(), balances: map[string]int64{}, accepted: map[string]bool{}}
	if out, err := exec.Command("go", "build", "-C", "../../examples", "-o", b.dir, "./bank").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	instances, customers, faults := 3, 50, b.killAndMove
	if *epochs {
		instances, customers, faults = 1, 2, b.useUpEpochs
	}
	ok(t, b.cluster.CreateTopics(t.Context(), int32(instances), "transfers"))
	for i := range instances {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		ok(t, err)
		b.addresses, b.instances = append(b.addresses, l.Addr().String()), append(b.instances, nil)
		ok(t, l.Close())
		b.start(i)
	}
	ctx, stop := context.WithCancel(t.Context())
	var all sync.WaitGroup
	t.Cleanup(all.Wait)
	for i := range customers {
		all.Go(func() { b.customer(ctx, i) })
	}
	b.serve(200)
	faults()
	stop()
	all.Wait()

	left, balances := b.balances[""], rows[int64](b, "balances")
	if delete(b.balances, ""); !maps.Equal(balances, b.balances) {
		t.Errorf("the balances are %v, and the answers give %v", balances, b.balances)
	}
	for account, cents := range balances {
		if left += cents; cents < 0 {
			t.Errorf("account %s has %d", account, cents)
		}
	}
	type receipt struct{ IsAccepted bool }
	if !maps.EqualFunc(rows[receipt](b, "receipts"), b.accepted, func(r receipt, is bool) bool { return r.IsAccepted == is }) {
		t.Error("the receipts differ from the answers")
	}
	if left != 0 {
		t.Errorf("the bank has %d cents more than was deposited", left)
	}
	t.Logf("%d transfers, %d retries", b.answers.Load(), b.retries.Load())
}
