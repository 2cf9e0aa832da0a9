package moves_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/integration/chaos"
	"github.com/kolkstreams/kolk/integration/child"
	"github.com/kolkstreams/kolk/integration/java"
	"github.com/kolkstreams/kolk/integration/maven"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// application is one that moves. Each program finds the local state that it left.
type application struct {
	name   string
	seeds  []string
	dir    string
	client *kgo.Client
}

// drained waits until the application has processed its input and its internal topics.
func (x *application) drained(ctx context.Context, ended func() error) error {
	topics := []string{x.name + "-regrouped-repartition", x.name + "-foreign-subscription-registration-topic", x.name +
		"-foreign-subscription-response-topic"}
	for _, in := range inputs {
		topics = append(topics, x.name+"-"+in.name)
	}
	return chaos.Drained(ctx, kadm.NewClient(x.client), x.name, topics, time.Minute, ended)
}

// kafkaStreams runs the Java program until it has processed everything. The program closes Kafka
// Streams as most do, which leaves its members in the group.
func (x *application) kafkaStreams(ctx context.Context, guarantee string) error {
	cache, err := maven.CacheDir()
	if err != nil {
		return err
	}
	command, err := java.Build(ctx, cache, "moves.Main")
	if err != nil {
		return err
	}
	cmd := exec.Command(command[0], append(command[1:], x.name, strings.Join(x.seeds, ","), filepath.Join(x.dir, "java"),
		guarantee)...)
	cmd.Env = append(os.Environ(), "JDK_JAVA_OPTIONS="+strings.Join(maven.QuickJVM(), " ")) // starts sooner
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	input, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	p, err := child.Start(cmd)
	if err != nil {
		return err
	}
	err = x.drained(ctx, p.CheckAlive)
	input.Close() // ends the program
	if err = errors.Join(err, p.Err()); err != nil {
		return fmt.Errorf("Kafka Streams: %w\n%s", err, &out)
	}
	return nil
}

// kolk runs the Go program until it has processed everything.
func (x *application) kolk(ctx context.Context) error {
	top, err := build(x.name)
	if err != nil {
		return err
	}
	app, err := kolk.New(top, kolk.Config{Application: x.name, Brokers: x.seeds, StateDir: filepath.Join(x.dir, "kolk"),
		MinFreeDisk: 1,
		Logger:      slog.New(slog.NewTextHandler(io.Discard, nil))})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ended := make(chan error, 1)
	go func() { ended <- app.Run(ctx) }()
	err = x.drained(ctx, func() error { return app.Health().Err })
	cancel()
	return errors.Join(err, <-ended)
}
