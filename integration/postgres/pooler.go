//go:build unix

package postgres

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/kolkstreams/kolk/integration/child"
	"github.com/kolkstreams/kolk/integration/wait"
)

// Pooler starts pgbouncer in transaction mode before all databases of the server, and returns its
// port on 127.0.0.1. It ends with the test.
func (p *Server) Pooler() (port string) {
	program, err := exec.LookPath("pgbouncer")
	if err != nil {
		program = "/usr/sbin/pgbouncer" // Debian puts it only on the PATH of root
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(p.t, err)
	port = fmt.Sprint(l.Addr().(*net.TCPAddr).Port)
	for name, text := range map[string]string{
		"users.txt": fmt.Sprintf("\"postgres\" %q\n", p.Password),
		"pgbouncer.ini": fmt.Sprintf("[databases]\n* = host=127.0.0.1 port=%s\n[pgbouncer]\nlisten_addr = 127.0.0.1\n"+
			"listen_port = %s\nunix_socket_dir =\nauth_type = scram-sha-256\nauth_file = users.txt\n"+
			"pool_mode = transaction\ndefault_pool_size = 4\nmax_client_conn = 500\nserver_login_retry = 1\n", p.Port, port),
	} {
		check(p.t, os.WriteFile(filepath.Join(p.dir, name), []byte(text), 0o644)) // the directory is its owner's alone
	}
	var log bytes.Buffer
	cmd := exec.Command(program, "pgbouncer.ini")
	cmd.Dir, cmd.Stderr, cmd.SysProcAttr = p.dir, &log, &syscall.SysProcAttr{Credential: p.owner}
	check(p.t, l.Close())
	process, err := child.Start(cmd)
	check(p.t, err)
	p.t.Cleanup(func() { check(p.t, process.Kill()) })
	ready := wait.For{What: "a connection to pgbouncer", Limit: time.Minute, Watch: []*child.Process{process}}
	ready.Require(p.t, func() error { return p.command("pg_isready", "-p", port).Run() })
	return port
}
