//go:build unix

// Package mariadb starts a MariaDB server for a test.
package mariadb

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/integration/child"
	"github.com/kolkstreams/kolk/integration/wait"
)

// User has all privileges. Database is empty at the start.
const User, Database = "kolk", "shop"

// Server is a database server on 127.0.0.1 that ends with its test.
type Server struct {
	Port, Password string

	t       testing.TB
	dir     string
	options []string
	process *child.Process
}

// Start returns an empty server that accepts connections. The options are those of mariadbd, such
// as --log-bin.
func Start(t testing.TB, options ...string) *Server {
	m := &Server{t: t, Password: rand.Text(), options: options}
	var err error
	m.dir, err = os.MkdirTemp("/tmp", "mariadb-") // the path of a socket must be short
	check(t, err)
	t.Cleanup(func() {
		if m.process != nil {
			m.Kill()
		}
		check(t, os.RemoveAll(m.dir))
	})
	check(t, os.WriteFile(filepath.Join(m.dir, "init.sql"), fmt.Appendf(nil, `SET sql_log_bin = 0;
CREATE DATABASE IF NOT EXISTS %s CHARACTER SET utf8mb4;
CREATE USER IF NOT EXISTS %s@'127.0.0.1' IDENTIFIED BY '%s';
GRANT ALL ON *.* TO %[2]s@'127.0.0.1' WITH GRANT OPTION;
`, Database, User, m.Password), 0o600))
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	m.Port = fmt.Sprint(l.Addr().(*net.TCPAddr).Port)
	out, err := m.server("mariadb-install-db", "--skip-test-db").CombinedOutput()
	if l.Close(); err != nil {
		t.Fatalf("mariadb-install-db: %v\n%s", err, out)
	}
	m.Restart()
	return m
}

// Kill sends SIGKILL to the server, and waits until it has ended.
func (m *Server) Kill() { check(m.t, m.process.Kill()) }

// Restart starts the server after Kill, and waits for its recovery.
func (m *Server) Restart() {
	cmd := m.server("mariadbd", "--bind-address=127.0.0.1", "--port="+m.Port, "--socket="+filepath.Join(m.dir, "socket"),
		"--init-file="+filepath.Join(m.dir, "init.sql"), "--default-time-zone=+00:00",
		"--innodb-flush-log-at-trx-commit=2") // a commit outlives the process without a sync
	cmd.Args = append(cmd.Args, m.options...)
	var log bytes.Buffer
	var err error
	cmd.Stderr = &log
	m.process, err = child.Start(cmd)
	check(m.t, err)
	ready := wait.For{What: "a connection to MariaDB", Limit: 5 * time.Minute, Watch: []*child.Process{m.process}}
	ready.Require(m.t, func() error { return m.client("SELECT 1").Run() })
}

// DSN returns the address for github.com/go-sql-driver/mysql.
func (m *Server) DSN() string {
	return fmt.Sprintf("%s:%s@tcp(127.0.0.1:%s)/%s", User, m.Password, m.Port, Database)
}

// SQL runs statements, each in its own transaction. It returns the rows, with | between columns.
func (m *Server) SQL(statements ...string) []string {
	m.t.Helper()
	out, err := m.client(strings.Join(statements, ";\n")).CombinedOutput()
	if err != nil {
		m.t.Fatalf("mariadb: %v\n%s", err, out)
	}
	return strings.FieldsFunc(strings.ReplaceAll(string(out), "\t", "|"), func(r rune) bool { return r == '\n' })
}

func (m *Server) client(statements string) *exec.Cmd {
	cmd := m.command("mariadb", "--protocol=tcp", "--host=127.0.0.1", "--port="+m.Port, "--user="+User, "--skip-ssl",
		"--default-character-set=utf8mb4", "--batch", "--raw", "--skip-column-names", Database)
	cmd.Stdin = strings.NewReader(statements)
	return cmd
}

func (m *Server) server(name string, args ...string) *exec.Cmd {
	cmd := m.command(name, "--datadir="+filepath.Join(m.dir, "data"), "--tmpdir="+m.dir, "--skip-name-resolve",
		"--innodb-log-file-size=16M")
	if cmd.Args = append(cmd.Args, args...); os.Geteuid() == 0 {
		cmd.Args = append(cmd.Args, "--user=root") // a change of the user would let it outlive the test
	}
	return cmd
}

// command reads no option files and inherits only PATH: they may name another database.
func (m *Server) command(name string, args ...string) *exec.Cmd {
	path, err := exec.LookPath(name)
	if err != nil {
		path, err = exec.LookPath("/usr/sbin/" + name) // Debian puts it only on the PATH of root
	}
	if err != nil {
		m.t.Fatalf("MariaDB is needed: install it, and put its %s on PATH", name)
	}
	cmd := exec.Command(path, append([]string{"--no-defaults"}, args...)...)
	cmd.Env = []string{"LC_ALL=C", "PATH=" + os.Getenv("PATH"), "MYSQL_PWD=" + m.Password}
	return cmd
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
