package lint

import (
	"os"
	"regexp"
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
