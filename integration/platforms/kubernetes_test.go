//go:build platforms

package platforms

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/integration/child"
	"github.com/kolkstreams/kolk/integration/maven"
	"github.com/kolkstreams/kolk/integration/wait"
)

const kubernetesVersion = "1.34.3"

// Strict validation refuses unknown fields. A pod that is not "restricted" only causes a warning.
var validate = []string{"apply", "--dry-run=server", "--validate=strict", "--warnings-as-errors", "-f", "-"}

func TestManifests(t *testing.T) {
	s := startAPIServer(t)
	_, err := s.kubectl("", "label", "namespace", "default", "pod-security.kubernetes.io/warn=restricted")
	must(t, err)
	paths, err := filepath.Glob("../../deploy/kubernetes/*")
	if len(paths) == 0 {
		t.Fatal("there are no manifests; error:", err)
	}
	for _, path := range paths {
		if filepath.Base(path) == "keda.yml" {
			t.Log("keda.yml is not validated: its schema comes with KEDA")
			continue
		}
		t.Run(filepath.Base(path), func(t *testing.T) {
			text, err := os.ReadFile(path)
			must(t, err)
			out, err := s.kubectl(string(text), validate...)
			must(t, err)
			t.Log("\n", out)

			for _, fault := range []struct{ line, planted, want string }{
				{"enableServiceLinks:", "enableServiceLink:", "unknown field"},
				{"runAsNonRoot: true", "runAsNonRoot: false", "PodSecurity"},
			} {
				_, err := s.kubectl(strings.Replace(string(text), fault.line, fault.planted, 1), validate...)
				if err == nil || !strings.Contains(err.Error(), fault.want) {
					t.Errorf("with %q, the error is %v; want %q", fault.planted, err, fault.want)
				}
			}
		})
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// installKubernetes returns the folder with kube-apiserver, kubectl and etcd.
func installKubernetes(t *testing.T) string {
	cache, err := maven.CacheDir()
	must(t, err)
	dir := filepath.Join(cache, "kubernetes-"+kubernetesVersion)
	installed := filepath.Join(dir, "installed") // an interrupted installation must not look finished
	if _, err := os.Stat(installed); errors.Is(err, fs.ErrNotExist) {
		if _, err := exec.LookPath("micromamba"); err != nil {
			t.Fatal("Kubernetes comes from conda-forge; put micromamba on PATH")
		}
		must(t, os.RemoveAll(dir))
		output(t, exec.CommandContext(t.Context(), "micromamba", "create", "--yes", "--prefix", dir,
			"--override-channels", "--channel", "conda-forge",
			"kubernetes-server="+kubernetesVersion, "kubernetes-client="+kubernetesVersion, "etcd"))
		must(t, os.WriteFile(installed, nil, 0o666))
	}
	return filepath.Join(dir, "bin")
}

// apiServer is a Kubernetes API server without controllers or nodes.
type apiServer struct {
	*testing.T
	programs, dir, url, token string
}

func startAPIServer(t *testing.T) *apiServer {
	s := &apiServer{T: t, programs: installKubernetes(t), dir: t.TempDir(), token: rand.Text()}
	ports := freePorts(t, 3)
	clients, peers := "http://127.0.0.1:"+ports[0], "http://127.0.0.1:"+ports[1]
	s.url = "https://127.0.0.1:" + ports[2]
	must(t, os.WriteFile(filepath.Join(s.dir, "tokens.csv"), []byte(s.token+",admin,1,system:masters\n"), 0o600))
	must(t, os.WriteFile(filepath.Join(s.dir, "kubeconfig"), nil, 0o600)) // in place of the user's own
	etcd := s.start("etcd", "--data-dir=etcd", "--listen-client-urls="+clients, "--advertise-client-urls="+clients,
		"--listen-peer-urls="+peers, "--initial-advertise-peer-urls="+peers, "--initial-cluster=default="+peers)
	const key = "certs/apiserver.key" // the server makes it, and no service account is used
	server := s.start("kube-apiserver", "--etcd-servers="+clients, "--cert-dir=certs", "--token-auth-file=tokens.csv",
		"--bind-address=127.0.0.1", "--advertise-address=127.0.0.1", "--secure-port="+ports[2],
		"--endpoint-reconciler-type=none", "--service-cluster-ip-range=203.0.113.0/24",
		"--service-account-key-file="+key, "--service-account-signing-key-file="+key, "--service-account-issuer="+s.url)
	wait.For{What: "the API server", Limit: 5 * time.Minute, Every: time.Second, Watch: []*child.Process{etcd, server}}.
		Require(t, func() error {
			_, err := s.kubectl("", "get", "--raw=/readyz")
			return err
		})
	return s
}

func freePorts(t *testing.T, n int) (ports []string) {
	for range n {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		must(t, err)
		defer l.Close() // at the end, so that all ports differ
		ports = append(ports, fmt.Sprint(l.Addr().(*net.TCPAddr).Port))
	}
	return ports
}

func (s *apiServer) start(name string, args ...string) *child.Process {
	log, err := os.Create(filepath.Join(s.dir, name+".log"))
	must(s.T, err)
	cmd := exec.Command(filepath.Join(s.programs, name), args...)
	cmd.Dir, cmd.Stderr = s.dir, log
	p, err := child.Start(cmd)
	must(s.T, err)
	s.Cleanup(func() { must(s.T, errors.Join(p.Kill(), log.Close())) })
	return p
}

func (s *apiServer) kubectl(input string, args ...string) (string, error) {
	cmd := exec.CommandContext(s.Context(), filepath.Join(s.programs, "kubectl"), "--kubeconfig=kubeconfig",
		"--cache-dir=cache", "--server="+s.url, "--certificate-authority=certs/apiserver.crt", "--token="+s.token)
	cmd.Args, cmd.Dir, cmd.Stdin = append(cmd.Args, args...), s.dir, strings.NewReader(input)
	out, err := cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("kubectl %s: %w\n%s", args[0], err, out)
	}
	return string(out), nil
}
