//go:build drills

package drills

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/kolkstreams/kolk/integration/kafka"
)

var (
	only   = flag.String("drills", "", "run only these, such as a,b,reset")
	kills  = flag.Int("kills", 0, "repeat the drills until each command that writes was killed so many times")
	seed   = flag.Uint64("seed", 1, "of the moments of the kills")
	atOnce = flag.Int("at-once", 8, "how many drills run side by side")
)

// task is something that an operator has to do.
type task struct {
	id, name string
	commands int // at most, in each of its cases
	run      func(*drill)
}

var tasks = []task{
	{"a", "see what is wrong", 3, seeWhatIsWrong},
	{"b", "pass a poison record", 3, passPoison},
	{"c", "replay dead letters", 3, replayLetters},
	{"d", "reconcile", 5, reconcile},
	{"e", "explain a value", 5, explain},
	{"f", "check a build before a deploy", 3, checkBuild},
	{"g", "reprocess since a savepoint", 5, reprocess},
	{"h", "grow from 4 to 8 partitions", 5, grow},
	{"i", "change a value type", 5, convert},
	{"j", "correct and erase a row", 3, correct},
	{"k", "export and load state", 5, exportAndLoad},
	{"l", "pause", 5, pause},
	{"m", "start at the end", 3, startAtEnd},
	{"n", "dual run and cut over", 5, dualRun},
	{"reset", "reset beside a neighbour", 3, reset},
	{storyID, "change a service under traffic", 7, longStory},
	{devicesID, "keep the example with device data right", 0, deviceUpkeep}, // takes no command from docs/
	{repairID, "repair a wrong function", 5, repairWrongFunction},
}

// writingTasks together have all verbs that write.
const writingTasks = "c,g,h,j,l,n,reset,repair"

// site is what all drills share.
type site struct {
	cluster  *kafka.Cluster
	programs map[string]string // the binaries, by service
	slots    chan struct{}
}

func TestDrills(t *testing.T) {
	chosen := choose(t)
	s := &site{programs: buildServices(t, chosen), slots: make(chan struct{}, max(1, *atOnce))}
	s.cluster = launch(t)
	var all sync.WaitGroup
	for _, task := range chosen {
		all.Go(func() {
			k := &killer{verbs: make(map[string]*victim)}
			verdict := map[bool]string{true: "ok", false: "FAIL"}[s.repeat(t, task, k)]
			fmt.Printf("%-4s  %-7s  %s\n%s", verdict, task.id, task.name, k)
		})
	}
	all.Wait()
}

// serviceDir is the directory of the task's service.
func (t task) serviceDir() string {
	switch t.id {
	case storyID:
		return "meter"
	case devicesID:
		return devicesDir
	case repairID:
		return "delivery"
	}
	return "shop"
}

// buildServices calls each binary shop, as docs/ does.
func buildServices(t *testing.T, chosen []task) map[string]string {
	programs := make(map[string]string)
	for _, task := range chosen {
		dir := task.serviceDir()
		if programs[dir] != "" {
			continue
		}
		programs[dir] = filepath.Join(t.TempDir(), "shop")
		args := []string{"build", "-tags", "drills", "-o", programs[dir], "./" + dir}
		if dir == devicesDir {
			args = []string{"build", "-C", dir, "-o", programs[dir], editDevices(t)}
		}
		build := exec.CommandContext(t.Context(), "go", args...)
		if out, err := build.CombinedOutput(); err != nil {
			t.Fatalf("build %s: %v\n%s", dir, err, out)
		}
	}
	return programs
}

func choose(t *testing.T) (chosen []task) {
	if *only == "" && *kills == 0 {
		return tasks
	}
	ids := strings.Fields(strings.ReplaceAll(strings.ToLower(cmp.Or(*only, writingTasks)), ",", " "))
	for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
		i := slices.IndexFunc(tasks, func(t task) bool { return t.id == id })
		if i < 0 {
			t.Fatalf("there is no drill %q; give letters from a to n, reset, story, devices or repair", id)
		}
		chosen = append(chosen, tasks[i])
	}
	return chosen
}

// repeat runs a drill once, and then until there were enough kills. Each round has a new application.
func (s *site) repeat(t *testing.T, task task, k *killer) bool {
	for first, n := 0, 1; n > 0; first, n = first+n, (k.missing()+killsInARow-1)/killsInARow {
		var rounds sync.WaitGroup
		passed := make([]bool, n)
		for i := range n {
			rounds.Go(func() {
				s.slots <- struct{}{}
				defer func() { <-s.slots }()
				name := fmt.Sprint(task.id, first+i)
				t.Run(name, func(t *testing.T) {
					t.Cleanup(func() { passed[i] = !t.Failed() })
					d := s.newDrill(t, task, name+"-", name+"-shop")
					d.killer, d.random = k, rand.New(rand.NewPCG(*seed, uint64(first+i)))
					if task.serviceDir() != "shop" { // has its own input and batch
						task.run(d)
						return
					}
					d.openShop()
					task.run(d)
					d.finish()
				})
			})
		}
		if rounds.Wait(); slices.Contains(passed, false) {
			return false
		}
	}
	return true
}

func launch(t *testing.T) *kafka.Cluster {
	users := "org.apache.kafka.common.security.plain.PlainLoginModule required"
	for _, task := range tasks {
		for _, role := range roles {
			users += fmt.Sprintf(" user_%s=%[1]q", task.user(role))
		}
	}
	c, err := kafka.Launch(t.Context(), kafka.Config{SASL: true, QuickStart: true, Properties: map[string]string{
		"listener.name.sasl_plaintext.plain.sasl.jaas.config":         users + ";",
		"transaction.abort.timed.out.transaction.cleanup.interval.ms": "1000",
		"log.cleaner.backoff.ms":                                      "500",
	}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	return c
}
