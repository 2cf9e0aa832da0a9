package nexmark

import (
	"context"
	"embed"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/integration/bench"
	"github.com/kolkstreams/kolk/integration/maven"
)

//go:embed flink/pom.xml flink/src
var flinkFiles embed.FS

// flinkCommit is the time between two checkpoints, with which Flink commits its output.
const flinkCommit = 10 * time.Second

var (
	jvmOptions = []string{
		"-Xmx2g", "-XX:+UseParallelGC",
		"-XX:+UseAdaptiveSizePolicyWithSystemGC", // the heap may shrink between two jobs
		maven.KeepCompilerThreads,
		"-Duser.timezone=UTC", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
		"--add-opens=java.base/java.lang=ALL-UNNAMED", "--add-opens=java.base/java.util=ALL-UNNAMED",
	}
	flinkSettings = []string{
		"rest.bind-address=127.0.0.1", "rest.address=127.0.0.1", "rest.bind-port=0",
		"jobmanager.bind-host=127.0.0.1", "taskmanager.bind-host=127.0.0.1", "taskmanager.host=127.0.0.1",
		"parallelism.default=2", "pipeline.object-reuse=true", "restart-strategy.type=none",
		"state.backend.type=rocksdb", "taskmanager.memory.managed.size=512m",
		"execution.checkpointing.incremental=true",
		fmt.Sprintf("execution.checkpointing.interval=%dms", flinkCommit.Milliseconds()),
		"table.exec.mini-batch.enabled=true", "table.exec.mini-batch.allow-latency=2s", "table.exec.mini-batch.size=50000",
		"table.optimizer.distinct-agg.split.enabled=true", "table.exec.sink.upsert-materialize=NONE",
	}
)

// flink is a JVM that runs one job after another.
type flink struct {
	*process
	brokers string
}

func startFlink(ctx context.Context, dir, brokers string) (*flink, error) {
	cache, err := maven.CacheDir()
	if err != nil {
		return nil, err
	}
	project, err := fs.Sub(flinkFiles, "flink")
	if err != nil {
		return nil, err
	}
	classpath, err := maven.Build(ctx, cache, "flink", project)
	if err != nil {
		return nil, fmt.Errorf("build the Flink program: %w", err)
	}
	var side []byte
	for key := range int64(sideRows) {
		side = fmt.Appendf(side, "%d,%s\n", key, SideValue(key))
	}
	if err := os.WriteFile(filepath.Join(dir, "side.csv"), side, 0o644); err != nil {
		return nil, err
	}
	cmd := exec.Command("java", jvmOptions...)
	cmd.Args = append(cmd.Args, "-Djava.io.tmpdir="+dir, "-cp", classpath, "nexmark.Main", filepath.Join(dir, "side.csv"),
		"execution.checkpointing.dir=file://"+filepath.Join(dir, "checkpoints"))
	cmd.Args = append(cmd.Args, flinkSettings...)
	p, err := start("Flink", filepath.Join(dir, "flink.log"), cmd)
	if err != nil {
		return nil, err
	}
	return &flink{p, brokers}, nil
}

func (f *flink) String() string { return f.name }

func (f *flink) updates(q Query) bool { return flinkSQL[q.Name].key != "" }

func (f *flink) run(ctx context.Context, j job) (usage, error) {
	sql := flinkSQL[j.Name]
	input := strings.NewReplacer("$events", j.events, "$brokers",
		f.brokers).Replace(strings.Join(flinkSQL[""].statements, "\t"))
	if err := f.expect(ctx, strings.Join([]string{f.brokers, j.results, sql.key, input, sql.statements[0]}, "\t"),
		"planned"); err != nil {
		return usage{}, err
	}
	if err := bench.ResetPeak(f.Pid()); err != nil {
		return usage{}, err
	}
	before := f.seconds()
	if err := f.expect(ctx, "", "done"); err != nil {
		return usage{}, err
	}
	return usage{cpu: f.seconds() - before, peak: bench.PeakMB(f.Pid())}, nil
}

// seconds returns the CPU time so far, without that of the JIT compilers.
func (f *flink) seconds() float64 {
	return bench.JVMSeconds(f.Pid()).Work
}
