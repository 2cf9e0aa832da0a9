//go:build cdc

package cdc

import (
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
)

// postgres is a database server that ends with its test.
type postgres struct {
	t                   *testing.T
	bin, port, password string
}

func startPostgres(t *testing.T) *postgres {
	p := &postgres{t: t, bin: postgresPrograms(t), port: freePort(t), password: rand.Text()}
	dir, err := os.MkdirTemp("/tmp", "postgres-") // another user may be unable to enter TMPDIR
	check(t, err)
	t.Cleanup(func() { check(t, os.RemoveAll(dir)) })
	password := filepath.Join(dir, "password")
	check(t, os.WriteFile(password, []byte(p.password), 0o600))
	var owner *syscall.Credential
	if os.Geteuid() == 0 { // PostgreSQL does not run as root
		nobody, err := user.Lookup("nobody")
		check(t, err)
		uid, err := strconv.Atoi(nobody.Uid)
		check(t, err)
		gid, err := strconv.Atoi(nobody.Gid)
		check(t, err)
		check(t, os.Chown(password, uid, gid))
		check(t, os.Chown(dir, uid, gid))
		owner = &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
	}
	asOwner := func(name string, args ...string) *exec.Cmd {
		cmd := p.command(name, args...)
		cmd.Dir, cmd.SysProcAttr = dir, &syscall.SysProcAttr{Credential: owner}
		return cmd
	}
	initdb := asOwner("initdb", "-D", "data", "-U", "postgres", "-A", "scram-sha-256", "--pwfile", password, "-E", "UTF8", "--no-sync")
	if out, err := initdb.CombinedOutput(); err != nil {
		t.Fatalf("initdb: %v\n%s", err, out)
	}
	server := start(t, asOwner("postgres", "-D", "data", "-h", "127.0.0.1", "-p", p.port, "-k", "", "-F",
		"--wal_level=logical", "--max_wal_senders=30", "--max_replication_slots=30", "--timezone=UTC", "--log_min_messages=fatal"), syscall.SIGQUIT)
	await(t, "PostgreSQL", func() error { return p.command("pg_isready").Run() }, server)
	return p
}

// postgresPrograms returns the directory of initdb. Debian does not put it on PATH.
func postgresPrograms(t *testing.T) string {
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
func (p *postgres) command(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(filepath.Join(p.bin, name), args...)
	cmd.Env = []string{"LC_ALL=C", "PGHOST=127.0.0.1", "PGPORT=" + p.port, "PGUSER=postgres", "PGPASSWORD=" + p.password}
	return cmd
}

// sql runs statements, each in its own transaction. It returns the rows, with | between columns.
func (p *postgres) sql(statements ...string) []string {
	p.t.Helper()
	cmd := p.command("psql", "-XqAt", "-v", "ON_ERROR_STOP=1")
	cmd.Stdin = strings.NewReader(strings.Join(statements, ";\n"))
	out, err := cmd.CombinedOutput()
	if err != nil {
		p.t.Fatalf("psql: %v\n%s", err, out)
	}
	return strings.FieldsFunc(string(out), func(r rune) bool { return r == '\n' })
}

func freePort(t *testing.T) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	defer l.Close()
	return fmt.Sprint(l.Addr().(*net.TCPAddr).Port)
}
