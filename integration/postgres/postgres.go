//go:build unix

// Package postgres starts a PostgreSQL server for a test.
package postgres

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/integration/child"
	"github.com/kolkstreams/kolk/integration/wait"
)

// Server is a database server on 127.0.0.1 that ends with its test. Its user is postgres.
type Server struct {
	Port, Password string

	t        testing.TB
	bin, dir string
	owner    *syscall.Credential
	process  *child.Process
}

// Start returns an empty server that accepts connections.
func Start(t testing.TB) *Server {
	p := &Server{t: t, bin: programs(t), Password: rand.Text()}
	var err error
	p.dir, err = os.MkdirTemp("/tmp", "postgres-") // another user may be unable to enter TMPDIR
	check(t, err)
	t.Cleanup(func() {
		if p.process != nil {
			check(t, p.process.Stop(syscall.SIGQUIT, time.Minute))
		}
		check(t, os.RemoveAll(p.dir))
	})
	password := filepath.Join(p.dir, "password")
	check(t, os.WriteFile(password, []byte(p.Password), 0o600))
	if os.Geteuid() == 0 { // PostgreSQL does not run as root
		nobody, err := user.Lookup("nobody")
		check(t, err)
		uid, err := strconv.Atoi(nobody.Uid)
		check(t, err)
		gid, err := strconv.Atoi(nobody.Gid)
		check(t, err)
		check(t, os.Chown(password, uid, gid))
		check(t, os.Chown(p.dir, uid, gid))
		p.owner = &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	p.Port = fmt.Sprint(l.Addr().(*net.TCPAddr).Port)
	out, err := p.asOwner("initdb", "-D", "data", "-U", "postgres", "-A", "scram-sha-256", "--pwfile", password,
		"-E", "UTF8", "--no-sync").CombinedOutput()
	if l.Close(); err != nil {
		t.Fatalf("initdb: %v\n%s", err, out)
	}
	p.Restart()
	return p
}

// Kill sends SIGKILL to the server, and waits until all its processes have ended.
func (p *Server) Kill() { check(p.t, p.process.Kill()) }

// Restart starts the server after Kill, and waits for its recovery.
func (p *Server) Restart() {
	cmd := p.asOwner("postgres", "-D", "data", "-h", "127.0.0.1", "-p", p.Port, "-k", "", "-F", "--wal_level=logical",
		"--max_wal_senders=30", "--max_replication_slots=30", "--timezone=UTC", "--log_min_messages=fatal")
	var log bytes.Buffer
	var err error
	cmd.Stderr = &log // a pipe, whose end tells that the server's children have ended too
	p.process, err = child.Start(cmd)
	check(p.t, err)
	ready := wait.For{What: "a connection to PostgreSQL", Limit: 5 * time.Minute, Watch: []*child.Process{p.process}}
	ready.Require(p.t, func() error { return p.command("pg_isready").Run() })
}

// URL returns the address for a driver.
func (p *Server) URL() string {
	return fmt.Sprintf("postgres://postgres:%s@127.0.0.1:%s/postgres?sslmode=disable", p.Password, p.Port)
}

func (p *Server) asOwner(name string, args ...string) *exec.Cmd {
	cmd := p.command(name, args...)
	cmd.Dir, cmd.SysProcAttr = p.dir, &syscall.SysProcAttr{Credential: p.owner}
	return cmd
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// programs returns the directory of initdb. Debian does not put it on PATH.
func programs(t testing.TB) string {
	path, err := exec.LookPath("initdb")
	if err != nil {
		all, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb")
		if len(all) == 0 {
			t.Fatal("PostgreSQL is needed: install it, and put its initdb on PATH")
		}
		path = slices.Max(all)
	}
	path, err = filepath.EvalSymlinks(path)
	check(t, err)
	return filepath.Dir(path)
}

// command does not inherit the environment, which may name another database.
func (p *Server) command(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(filepath.Join(p.bin, name), args...)
	cmd.Env = []string{"LC_ALL=C", "PGHOST=127.0.0.1", "PGPORT=" + p.Port, "PGUSER=postgres", "PGPASSWORD=" + p.Password}
	return cmd
}

// SQL runs statements, each in its own transaction. It returns the rows, with | between columns.
func (p *Server) SQL(statements ...string) []string {
	p.t.Helper()
	cmd := p.command("psql", "-XqAt", "-v", "ON_ERROR_STOP=1")
	cmd.Stdin = strings.NewReader(strings.Join(statements, ";\n"))
	out, err := cmd.CombinedOutput()
	if err != nil {
		p.t.Fatalf("psql: %v\n%s", err, out)
	}
	return strings.FieldsFunc(string(out), func(r rune) bool { return r == '\n' })
}
