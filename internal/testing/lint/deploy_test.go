package lint

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

func TestManifestsHaveWhatAServiceNeeds(t *testing.T) {
	for _, name := range []string{"deployment.yml", "statefulset.yml"} {
		text, err := os.ReadFile("deploy/kubernetes/" + name)
		if err != nil {
			t.Fatal(err)
		}
		for what, line := range map[string]string{
			"a CPU request":                        `requests: \{cpu: `,
			"the setting of the brokers":           `- \{name: KOLK_BROKERS, `,
			"a patient liveness probe":             `httpGet: \{path: /livez, .*\n *timeoutSeconds: `,
			"a /tmp that commands can write":       `- \{name: tmp, mountPath: /tmp\}`,
			"a URL that needs no DNS":              `args: .*-url=http://\$\(POD_IP\):`,
			"a pause before SIGTERM":               `preStop: \{sleep: `,
			"a Service of the ready pods":          `name: shop-api .*\nspec:\n  selector: \{app: shop\}\n  ports:`,
			"a CPU limit":                          `limits: \{cpu: `,
			"a budget of disruptions":              `kind: PodDisruptionBudget`,
			"an environment without service links": `enableServiceLinks: false`,
			"the Service that scrape.yml names":    `kind: Service\nmetadata:\n  name: shop\nspec:\n  clusterIP: None`,
			"the port that scrape.yml names":       `- \{name: http, port: `,
		} {
			if !regexp.MustCompile(`(?m)^ *` + line).Match(text) {
				t.Errorf("%s lacks %s", name, what)
			}
		}
	}
}

func TestStatefulSetMakesAnyProgramAStaticMember(t *testing.T) {
	podName := regexp.MustCompile(`- name: KOLK_INSTANCE_ID.*\n *valueFrom: \{fieldRef: \{fieldPath: metadata.name`)
	if !podName.MatchString(read(t, "deploy/kubernetes/statefulset.yml")) {
		t.Error("statefulset.yml does not set KOLK_INSTANCE_ID to the name of the pod")
	}
}

func TestAutoscalerFitsTheManifestAndTheRules(t *testing.T) {
	find := func(file, pattern string) []string {
		t.Helper()
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		match := regexp.MustCompile(pattern).FindStringSubmatch(string(text))
		if match == nil {
			t.Fatalf("%s lacks %s", file, pattern)
		}
		return match[1:]
	}
	const keda, deployment = "deploy/kubernetes/keda.yml", "deploy/kubernetes/deployment.yml"
	target := find(keda, `scaleTargetRef: \{apiVersion: (\S+), kind: (\w+), name: (\w+)\}`)
	find(deployment, "apiVersion: "+target[0]+"\nkind: "+target[1]+"\nmetadata:\n  name: "+target[2]+"\n")
	query := find(keda, `query: (\S+)\{application=("\w+")\}`)
	find("deploy/prometheus/kolk.autoscaling.yml", "record: "+query[0]+"\n")
	find("examples/shop/main.go", "Application: "+query[1])
	standbys, _ := strconv.Atoi(find(deployment, `-standbys=(\d+)`)[0])
	find(keda, "minReplicaCount: "+strconv.Itoa(standbys+1)+" ")
	for _, line := range []string{`metricType: AverageValue`, `threshold: "1"`, `ignoreNullValues: "false"`} {
		find(keda, line)
	}
}

func TestPodsAreRestrictedAndCanWriteTheirVolumes(t *testing.T) {
	user := regexp.MustCompile(`(?m)^USER ([1-9]\d*):(\d+)$`).FindStringSubmatch(read(t, "deploy/Dockerfile"))
	if user == nil {
		t.Fatal("the Dockerfile lacks a numeric user other than root")
	}
	for _, name := range []string{"deployment.yml", "statefulset.yml", "savepoint.yml", "repair.yml"} {
		text := read(t, "deploy/kubernetes/"+name)
		containers := strings.Count(text, " image: ")
		// A new volume belongs to root; all may write to an emptyDir.
		claims := min(strings.Count(text, " accessModes: ")+strings.Count(text, "claimName: "), 1)
		for line, want := range map[string]int{
			"runAsNonRoot: true":                     1,
			"runAsUser: " + user[1]:                  1,
			"runAsGroup: " + user[2]:                 1,
			"readOnlyRootFilesystem: true":           containers,
			"fsGroup: " + user[2]:                    claims,
			"seccompProfile: {type: RuntimeDefault}": 1,
			"allowPrivilegeEscalation: false":        containers,
			"capabilities: {drop: [ALL]}":            containers,
			"hostPath:":                              0,
		} {
			if got := strings.Count(text, line); got != want {
				t.Errorf("%s has %#q %d times, want %d", name, line, got, want)
			}
		}
	}
}

const nightlyJob = "deploy/kubernetes/savepoint.yml"

func TestNightlySavepointFitsTheInstances(t *testing.T) {
	job, instances := read(t, nightlyJob), read(t, "deploy/kubernetes/deployment.yml")
	for _, pattern := range []string{`image: \S+`, `\{name: KOLK_BROKERS, .*`, `enableServiceLinks: false`} {
		if line := regexp.MustCompile(pattern).FindString(instances); line == "" || !strings.Contains(job, line) {
			t.Errorf("savepoint.yml and deployment.yml must have the same line %#q", pattern)
		}
	}
	for line, want := range map[string]int{
		"{app: shop}":                0, // would make the job's pod a member of the Service
		"concurrencyPolicy: Forbid":  1,
		"/backup/latest, --execute]": 1,
	} {
		if got := strings.Count(job, line); got != want {
			t.Errorf("savepoint.yml has %#q %d times, want %d", line, got, want)
		}
	}
}

func TestRepairFitsTheNightlySavepoint(t *testing.T) {
	repair, nightly := read(t, "deploy/kubernetes/repair.yml"), read(t, nightlyJob)
	for _, pattern := range []string{`image: example\S+`, `\{name: KOLK_BROKERS, .*`, `claimName: .*`, `mountPath: .*`} {
		if line := regexp.MustCompile(pattern).FindString(nightly); line == "" || !strings.Contains(repair, line) {
			t.Errorf("repair.yml and savepoint.yml must have the same line %#q", pattern)
		}
	}
}

func TestNightlySavepointKeepsTheLatestFinishedOnes(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	_, script, _ := strings.Cut(read(t, nightlyJob), "- |\n")
	script, _, _ = strings.Cut(script, "securityContext:")
	const layout = "nightly-20060102T150405Z"
	night := func(n int) time.Time { return time.Date(2026, 3, n, 3, 0, 0, 0, time.UTC) }
	volume := t.TempDir()
	var want []string
	rotate := func(when string) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), "sh", "-ec", script)
		cmd.Dir, cmd.Stderr = volume, t.Output()
		must(cmd.Run())
		entries, err := os.ReadDir(volume)
		must(err)
		var got []string
		for _, e := range entries {
			got = append(got, e.Name())
		}
		if !slices.Equal(got, want) {
			t.Fatalf("%s, the volume has %q, want %q", when, got, want)
		}
	}
	rotate("in the first night")

	const usersOwn = "20260101T120000Z"
	want = []string{usersOwn, "latest", "lost+found"}
	for n := range 13 {
		want = append(want, night(1+n).Format(layout))
	}
	for _, name := range want {
		must(os.Mkdir(filepath.Join(volume, name), 0o700))
	}
	rotate("after a night that failed")

	checksum := filepath.Join(volume, "latest", "manifest.sha256")
	must(os.WriteFile(checksum, nil, 0o600))
	must(os.Chtimes(checksum, night(14), night(14)))
	want = slices.Concat([]string{usersOwn, "lost+found"}, want[4:], []string{night(14).Format(layout)})
	rotate("after a finished savepoint")
	rotate("at a second attempt")
}
