//go:build drills && unix

package tutorial

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/integration/child"
	"github.com/kolkstreams/kolk/integration/kafka"
)

// shell is the reader's terminal.
type shell struct {
	in     io.Writer
	pipe   *os.File
	output *bufio.Reader
}

func startShell(t *testing.T) *shell {
	cmd := exec.Command("bash")
	cmd.Dir = t.TempDir()
	for _, v := range os.Environ() {
		if !strings.HasPrefix(v, "KOLK_") { // settings could lead to another cluster
			cmd.Env = append(cmd.Env, v)
		}
	}
	r, w, err := os.Pipe()
	must(t, err)
	defer w.Close()
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = w, w, &syscall.SysProcAttr{Setpgid: true}
	in, err := cmd.StdinPipe()
	must(t, err)
	bash, err := child.Start(cmd)
	must(t, err)

	// The group has the instances in the background, which Ctrl-C does not reach.
	ctx, stop := signal.NotifyContext(t.Context(), os.Interrupt, syscall.SIGTERM)
	go func() {
		<-ctx.Done()
		stop()
		_ = syscall.Kill(-bash.Pid(), syscall.SIGKILL)
	}()
	t.Cleanup(func() {
		<-bash.Done()
		r.Close()
		if t.Failed() {
			logs, _ := filepath.Glob(filepath.Join(cmd.Dir, "*", "*.log"))
			for _, path := range logs {
				text, _ := os.ReadFile(path)
				t.Logf("%s:\n%s", filepath.Base(path), text)
			}
		}
	})
	return &shell{in, r, bufio.NewReader(r)}
}

// run returns the output of a command, and ends the test if the command fails.
func (s *shell) run(t *testing.T, command string) string {
	t.Helper()
	must(t, s.pipe.SetReadDeadline(time.Now().Add(15*time.Minute))) // enough to build with an empty cache
	_, err := fmt.Fprintf(s.in, "{ %s\n} < /dev/null; printf '\\0%%d\\n' $?\n", command)
	must(t, err)
	output, _ := s.output.ReadString(0) // the next read has the same error
	output = strings.TrimSuffix(output, "\x00")
	if code, err := s.output.ReadString('\n'); code != "0\n" {
		t.Fatalf("$ %s\n%s\nexit code %q, error %v", command, output, strings.TrimSpace(code), err)
	}
	return output
}

func freeAddresses(t *testing.T) (addresses [2]string) {
	for i := range addresses {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		must(t, err)
		defer l.Close()
		addresses[i] = l.Addr().String()
	}
	return addresses
}

func TestTutorial(t *testing.T) {
	steps, _ := readPage(t)
	checkout, err := filepath.Abs("../..")
	must(t, err)
	broker := kafka.Start(t, 1).Seeds()[0] // its own, because the names of the topics are fixed
	free := freeAddresses(t)
	here := strings.NewReplacer("localhost:9092", broker, "127.0.0.1:8090", free[0], "127.0.0.1:8091", free[1])
	t.Setenv("checkout", checkout)

	sh := startShell(t)
	// curl shows its progress unless it writes to a terminal.
	sh.run(t, `set -o pipefail; docker() { :; }; curl() { command curl --no-progress-meter --noproxy '*' "$@"; }`)
	for _, s := range steps {
		if s.file != "" {
			dir := strings.TrimSpace(sh.run(t, "pwd"))
			must(t, os.WriteFile(filepath.Join(dir, s.file), []byte(s.text), 0o644))
			continue
		}
		got := sh.run(t, strings.ReplaceAll(here.Replace(s.command), "../kolk", `"$checkout"`))
		t.Logf("$ %s\n%s", s.command, got)
		if !fits(got, here.Replace(s.text)) {
			t.Errorf("tutorial.md:%d shows other output:\n%s", s.line, s.text)
		}
	}
}
