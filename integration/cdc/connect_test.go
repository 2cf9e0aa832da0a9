//go:build cdc

package cdc

import (
	"cmp"
	"embed"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/integration/child"
	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/integration/maven"
	"github.com/kolkstreams/kolk/integration/postgres"
	"github.com/kolkstreams/kolk/integration/registry"
	"github.com/kolkstreams/kolk/integration/wait"
)

//go:embed pom.xml
var pom embed.FS

// servers is what runs between the database and kolk.
type servers struct {
	kafka    *kafka.Cluster
	registry *registry.Registry
	serial   string // URL of the registry for Connect
}

func startServers(t *testing.T) servers {
	reg := registry.Start(t)
	address, err := url.Parse(reg.URL)
	check(t, err)
	// The registry's in-memory database fails if two connectors register at the same time.
	var turn sync.Mutex
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: address.Scheme, Host: address.Host})
	serial := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		turn.Lock()
		defer turn.Unlock()
		r.Header.Del("Upgrade") // HTTP/2 would keep the turn
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(serial.Close)
	return servers{kafka.Start(t, 1), reg, serial.URL + "/apis/registry/v2"}
}

// formats are JSON with Connect's schemas, JSON without them, and Avro.
var formats = []string{"schemas", "plain", "avro"}

// connector has the settings of a Debezium connector. Its name is the prefix of its topics.
type connector struct {
	name, format, settings string
	keyFormat              string // if it is not format; "text" is the StringConverter
}

func (s servers) converter(format string) string {
	if format == "text" {
		return "*=org.apache.kafka.connect.storage.StringConverter"
	}
	if format != "avro" {
		return fmt.Sprintf("*=org.apache.kafka.connect.json.JsonConverter *.schemas.enable=%v", format == "schemas")
	}
	return `*=io.apicurio.registry.utils.converter.AvroConverter *.apicurio.registry.auto-register=true
		*.apicurio.registry.as-confluent=true *.apicurio.registry.use-id=contentId *.apicurio.registry.headers.enabled=false
		*.apicurio.registry.url=` + s.serial
}

// connect is startConnect for PostgreSQL.
func (s servers) connect(t *testing.T, db *postgres.Server, connectors []connector) process {
	db.SQL("CREATE PUBLICATION dbz_publication FOR ALL TABLES")
	for i, c := range connectors {
		connectors[i].settings += fmt.Sprintf(` connector.class=io.debezium.connector.postgresql.PostgresConnector plugin.name=pgoutput
			slot.name=%s database.user=postgres database.dbname=postgres database.port=%s database.password=%s`, c.name, db.Port, db.Password)
	}
	return s.startConnect(t, connectors, func() int {
		return len(db.SQL("SELECT pid FROM pg_stat_replication WHERE state = 'streaming'"))
	})
}

// startConnect starts Kafka Connect, and returns when all connectors have taken their snapshots.
// streaming counts those that read the database's log.
func (s servers) startConnect(t *testing.T, connectors []connector, streaming func() int) process {
	cache, err := maven.CacheDir()
	check(t, err)
	// skipDefault turns off the further repositories that Apicurio's pom names.
	jars, err := maven.Run(t.Context(), cache, "connect", pom, "-DskipDefault", "dependency:copy-dependencies", "-DoutputDirectory=libs")
	check(t, err)
	cmd := exec.Command("java", "-Xmx1g", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
		"-cp", filepath.Join(jars, "libs", "*"), "org.apache.kafka.connect.cli.ConnectStandalone")
	cmd.Dir = t.TempDir()
	add := func(c connector, settings ...string) {
		settings = append(settings, c.settings, strings.ReplaceAll(s.converter(c.format), "*", "value.converter"),
			strings.ReplaceAll(s.converter(cmp.Or(c.keyFormat, c.format)), "*", "key.converter"))
		text := strings.Join(strings.Fields(strings.Join(settings, " ")), "\n")
		check(t, os.WriteFile(filepath.Join(cmd.Dir, c.name+".properties"), []byte(text), 0o600))
		cmd.Args = append(cmd.Args, c.name+".properties")
	}
	add(connector{name: "worker", format: "schemas"}, "bootstrap.servers="+s.kafka.Seeds()[0],
		"listeners=http://127.0.0.1:0 offset.storage.file.filename=offsets")
	for _, c := range connectors {
		add(c, "name="+c.name, "topic.prefix="+c.name, "skipped.operations=none database.hostname=127.0.0.1")
	}
	p := start(t, cmd, os.Kill)
	await(t, "Debezium's snapshots", func() error {
		if n := streaming(); n < len(connectors) {
			return fmt.Errorf("%d of %d connectors stream changes", n, len(connectors))
		}
		return nil
	}, p)
	return p
}

type process struct {
	*child.Process
	log string
}

// failure returns an error if the process has ended, or one of Connect's tasks in it.
func (p process) failure() error {
	if err := p.CheckAlive(); err != nil {
		return err
	}
	text, err := os.ReadFile(p.log)
	if _, cause, ok := strings.Cut(string(text), "unrecoverable exception"); ok {
		return fmt.Errorf("a connector has failed%.6000s", cause)
	}
	return err
}

// start runs a program until the test ends, and shows the end of its output if the test fails.
func start(t *testing.T, cmd *exec.Cmd, stop os.Signal) process {
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	check(t, err)
	defer log.Close()
	cmd.Stdout, cmd.Stderr = log, log
	p, err := child.Start(cmd)
	check(t, err)
	t.Cleanup(func() {
		check(t, p.Stop(stop, time.Minute))
		if text, _ := os.ReadFile(log.Name()); t.Failed() {
			t.Logf("%s:\n%s", cmd.Path, text[max(0, len(text)-6000):])
		}
	})
	return process{p, log.Name()}
}

// await calls try until it succeeds. It fails at once if a process that it needs has failed.
func await(t *testing.T, what string, try func() error, needed ...process) {
	t.Helper()
	wait.For{What: what, Limit: 5 * time.Minute, Every: 500 * time.Millisecond}.Require(t, func() error {
		err := try()
		if err == nil {
			return nil
		}
		// Watch is not enough: Connect keeps running after a connector has failed.
		for _, p := range needed {
			if err := p.failure(); err != nil {
				return wait.Abort(fmt.Errorf("wait for %s: %w", what, err))
			}
		}
		return err
	})
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func freePort(t *testing.T) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	defer l.Close()
	return fmt.Sprint(l.Addr().(*net.TCPAddr).Port)
}
