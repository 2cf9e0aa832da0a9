package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
)

// brokerCommand is the first argument of a process that runs as the broker of the demo. The second
// argument is the folder of its data.
const brokerCommand = "broker"

// segmentBytes is small, so that deleted records soon leave the disk.
const segmentBytes = "1048576"

// serveBroker runs the broker. It prints its address, and serves until its standard input ends. The
// system closes this input at the latest when the demo has ended.
func serveBroker(dir string, in io.Reader, out io.Writer) error {
	signal.Ignore(os.Interrupt) // Ctrl-C is for the job, which needs its broker to end well
	opts := []kfake.Opt{kfake.NumBrokers(1),
		kfake.BrokerConfigs(map[string]string{"log.segment.bytes": segmentBytes,
			// Unlike Kafka's, this cleaner moves the first offset of a changelog, which looks like a loss.
			"log.cleaner.backoff.ms": "1000000000000"})}
	if runtime.GOOS != "windows" { // kfake renames files that it has open, which Windows refuses
		opts = append(opts, kfake.DataDir(dir))
	}
	cluster, err := kfake.NewCluster(opts...)
	if err != nil {
		return fmt.Errorf("start a broker in %s: %w", dir, err)
	}
	defer cluster.Close()
	if _, err := fmt.Fprintln(out, cluster.ListenAddrs()[0]); err != nil {
		return fmt.Errorf("tell the broker's address: %w", err)
	}
	_, err = io.Copy(io.Discard, in)
	return err
}

// broker is a broker in a process of its own.
type broker struct {
	addr string
	cmd  *exec.Cmd
	hold io.Closer // closing it ends the process
}

// startBroker runs this program a second time, as a broker with its data in dir.
func startBroker(dir string) (*broker, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("start a broker: %w", err)
	}
	cmd := exec.Command(self, brokerCommand, dir)
	cmd.Stderr = os.Stderr
	hold, badIn := cmd.StdinPipe()
	out, badOut := cmd.StdoutPipe()
	if err := errors.Join(badIn, badOut); err != nil {
		return nil, fmt.Errorf("start a broker: %w", err)
	}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start a broker: %w", err)
	}
	b := &broker{cmd: cmd, hold: hold}
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		return nil, fmt.Errorf("start a broker: it ended before it told its address: %w", errors.Join(err, b.stop()))
	}
	b.addr = strings.TrimSpace(line)
	return b, nil
}

// stop ends the process and waits for its end.
func (b *broker) stop() error {
	if err := b.hold.Close(); err != nil {
		return fmt.Errorf("stop the broker: %w", err)
	}
	late := time.AfterFunc(10*time.Second, func() { _ = b.cmd.Process.Kill() })
	defer late.Stop()
	if err := b.cmd.Wait(); err != nil {
		return fmt.Errorf("stop the broker: %w", err)
	}
	return nil
}
