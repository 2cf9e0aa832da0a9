// Package smoke has kolk judged by two system tests of Apache Kafka. Kafka uses them to find out
// whether a Streams client keeps its results while clients crash. A judge writes input, three
// clients process it, and the judge verifies every output topic. Here the clients are kolk's: they
// run the same topologies, declared in kolk's DSL, and are killed and restarted meanwhile. The
// judges come out of Kafka's jars as they are.
//
//	make smoke                    # both judges
//	make smoke KILLS=10 SEED=7
//
// The judge "numbers" is SmokeTestDriver. It verifies aggregates in windows, suppressed results,
// joins of tables and a grouped table. The judge "articles" is RelationalSmokeTest. It verifies a
// grouped table, a left join and a join by foreign key. A Verdict lists the checks that passed.
//
// The judges fix the names of their topics, so each run starts a broker of its own, also where
// KAFKA names a cluster.
package smoke

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/integration/chaos"
	"github.com/kolkstreams/kolk/integration/child"
	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/integration/maven"
)

//go:embed pom.xml src
var files embed.FS

// Options say what a run does.
type Options struct {
	Kills    int       // how often clients are killed or restarted under each judge; the input grows with this number
	Seed     uint64    // chooses which client is killed, how, and when
	Standbys int       // of each task
	Dir      string    // for logs and state
	Progress io.Writer // gets a line for each kill and each verdict
}

// partitions is how many every topic has.
const partitions = 4

// kinds are the faults that end a client: kill -9, with or without its disk, also while the client
// restores, and a stop in good order.
var kinds = []chaos.Kind{chaos.Kill, chaos.KillBlank, chaos.KillRestore, chaos.KillStatic, chaos.Restart}

// Child does the work of a client and ends the program, if the program was started as one. Programs
// and tests that call Run call Child first.
func Child() {
	for _, j := range judges {
		chaos.Programs[j.name] = j.program
	}
	chaos.Child()
}

// Run starts a broker and has each judge verify kolk. The error names the judges that refused the
// output, or says why there is no verdict.
func Run(ctx context.Context, o Options) (err error) {
	cache, err := maven.CacheDir()
	if err != nil {
		return err
	}
	classpath, err := maven.Build(ctx, cache, "smoke", files)
	if err != nil {
		return fmt.Errorf("build the judges: %w", err)
	}
	c, err := kafka.Launch(ctx, kafka.Config{Heap: "768m", QuickStart: true,
		Properties: map[string]string{"group.min.session.timeout.ms": "1000"}})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	var all []error
	for _, j := range judges {
		if err := j.run(ctx, c, classpath, o); err != nil {
			all = append(all, fmt.Errorf("judge %s: %w", j.name, err))
		}
	}
	return errors.Join(all...)
}

// run has one judge write its input and verify the output, while clients are killed.
func (j judge) run(ctx context.Context, c *kafka.Cluster, classpath string, o Options) error {
	if err := c.CreateTopics(ctx, partitions, j.topics...); err != nil {
		return err
	}
	input := time.Duration(4+4*o.Kills) * time.Second
	if err := awaitMidnight(ctx, 2*input+time.Minute); err != nil {
		return err
	}
	fmt.Fprintf(o.Progress, "== %s: %v of input, %d kills, seed %d\n", j.name, input, o.Kills, o.Seed)
	faults := chaos.Options{
		Seeds: c.Seeds(), Application: "smoke-" + j.name, Job: j.name, Guarantee: chaos.ExactlyOnce,
		Session: 3 * time.Second, Dir: filepath.Join(o.Dir, j.name), Progress: o.Progress,
		Partitions: partitions, Faults: o.Kills, Seed: o.Seed, Kinds: kinds, Standbys: o.Standbys,
	}
	began := time.Now()
	return chaos.Harm(ctx, faults, func(ctx context.Context) error {
		v, err := j.judge(ctx, classpath, c.Seeds(), input, filepath.Join(o.Dir, j.name+".log"))
		if err == nil {
			fmt.Fprintf(o.Progress, "%7.1fs  accepted by %s: %v\n", time.Since(began).Seconds(), j.name, v)
		}
		return err
	})
}

// awaitMidnight waits for the end of the day (UTC) if less than d is left of it. The judge numbers
// expects all records of a key in one window of a day.
func awaitMidnight(ctx context.Context, d time.Duration) error {
	now := time.Now()
	left := now.Truncate(day).Add(day).Sub(now)
	if left > d {
		return nil
	}
	select {
	case <-time.After(left):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// judge runs the judge, which writes to the file log, and returns the verdict.
func (j judge) judge(ctx context.Context, classpath string, seeds []string, input time.Duration, log string) (
	v Verdict, err error) {
	f, err := os.Create(log)
	if err != nil {
		return v, err
	}
	defer f.Close()
	seconds := int(input.Seconds())
	cmd := exec.CommandContext(ctx, "java", "-Xmx512m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC",
		"-Dorg.slf4j.simpleLogger.defaultLogLevel=error",
		"-Dorg.slf4j.simpleLogger.log.org.apache.kafka.streams.tests=info", "-cp", classpath,
		"judge.Main", j.name, strings.Join(seeds, ","), strconv.Itoa(seconds), strconv.Itoa(10*seconds))
	cmd.Stdout, cmd.Stderr = f, f
	p, err := child.Start(cmd)
	if err != nil {
		return v, err
	}
	ended := p.Err()
	text, err := os.ReadFile(log)
	if err != nil {
		return v, err
	}
	if ended != nil {
		return v, fmt.Errorf("%w (%w):\n%s", ErrRefused, ended, complaints(string(text)))
	}
	return j.read(string(text))
}
