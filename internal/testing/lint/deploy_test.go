package lint

import (
	"os"
	"regexp"
	"strconv"
	"testing"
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
