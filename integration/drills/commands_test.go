//go:build drills

package drills

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/integration/child"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/tools/shell"
)

// negative is the exit code for "different, refused, or in need of attention".
const negative = 3

// cannotTell is the exit code for a comparison without a verdict.
const cannotTell = 4

var roles = []admin.Role{admin.Runs, admin.Reads, admin.Writes}

// user is also the password.
func (t task) user(role admin.Role) string { return t.id + "_" + string(role) }

// grant gives each role the ACLs that "shop topics" prints for an application. Those of
// sinks are from docs/sql-sink.md, and those of Send from docs/security.md.
func (d *drill) grant(app string) {
	var printed struct{ ACLs map[admin.Role][]admin.ACL }
	p := d.spawn(admin.Reads, "shop topics --output json --application "+app)
	d.exits(p, 0)
	d.ok(json.Unmarshal([]byte(p.output()), &printed))
	for _, role := range []admin.Role{admin.Runs, admin.Writes} { // "savepoint catch-up" runs an instance
		for _, sink := range d.sinks {
			printed.ACLs[role] = append(printed.ACLs[role],
				admin.ACL{Resource: "topic", Name: d.topic(sink), Operations: []string{"READ"}},
				admin.ACL{Resource: "group", Name: app + "-sqlsink-" + sink, Operations: []string{"READ"}})
		}
	}
	for _, topic := range d.sends {
		printed.ACLs[admin.Runs] = append(printed.ACLs[admin.Runs],
			admin.ACL{Resource: "topic", Name: d.topic(topic), Operations: []string{"WRITE"}})
	}
	req := kmsg.NewPtrCreateACLsRequest()
	for _, role := range roles {
		for _, a := range printed.ACLs[role] {
			for _, operation := range a.Operations {
				acl := kmsg.CreateACLsRequestCreation{Principal: "User:" + d.user(role), Host: "*", ResourceName: a.Name,
					ResourcePatternType: kadm.ACLPatternLiteral, PermissionType: kmsg.ACLPermissionTypeAllow}
				if a.IsPrefix {
					acl.ResourcePatternType = kadm.ACLPatternPrefixed
				}
				d.ok(acl.ResourceType.UnmarshalText([]byte(a.Resource)))
				d.ok(acl.Operation.UnmarshalText([]byte(operation)))
				if role == admin.Reads && operation != "READ" && !strings.HasPrefix(operation, "DESCRIBE") {
					d.Fatalf("the verbs that read ask for %s on %s", operation, a.Name)
				}
				req.Creations = append(req.Creations, acl)
			}
		}
	}
	resp, err := req.RequestWith(d.Context(), d.client)
	d.ok(err)
	for _, r := range resp.Results {
		d.ok(kerr.ErrorForCode(r.ErrorCode))
	}
	d.until(func() error { return d.checkACLs(req.Creations) })
}

// checkACLs returns an error if the broker lacks one of some ACLs. It applies them a while after
// the controller has responded, and any of them may be from an earlier grant.
func (d *drill) checkACLs(want []kmsg.CreateACLsRequestCreation) error {
	all := kadm.NewACLs().AnyResource().Allow().AllowHosts().Operations().ResourcePatternType(kadm.ACLPatternAny)
	found, err := d.adm.DescribeACLs(d.Context(), all)
	d.ok(err)
	d.ok(found[0].Err)
	for _, w := range want {
		acl := kadm.DescribedACL{Principal: w.Principal, Host: w.Host, Type: w.ResourceType, Name: w.ResourceName,
			Pattern: w.ResourcePatternType, Operation: w.Operation, Permission: w.PermissionType}
		if !slices.Contains(found[0].Described, acl) {
			return fmt.Errorf("the broker lacks the ACL %v", acl)
		}
	}
	return nil
}

// open turns to a section of a page of docs/. The next commands must stand there.
func (d *drill) open(page, heading string) {
	text, err := os.ReadFile("../../docs/" + page)
	d.ok(err)
	_, section, _ := strings.Cut(string(text), "# "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n#")
	d.section, d.lines = fmt.Sprintf("section %q of docs/%s", heading, page), strings.Split(section, "\n")
}

// nextCase begins another case of the task, with its own count of commands.
func (d *drill) nextCase() { d.taken = 0 }

// take counts a command of the open section, and returns it with the drill's names. values are pairs
// of an argument and its replacement.
func (d *drill) take(line string, values ...string) string {
	d.Helper()
	shows := func(text string) bool {
		command, _, _ := strings.Cut(text, " # ")
		return strings.Trim(command, " $") == line
	}
	if !slices.ContainsFunc(d.lines, shows) {
		d.Fatalf("%s lacks the command: %s", d.section, line)
	}
	if d.taken++; d.taken > d.commands {
		d.Fatalf("the task takes more than %d commands", d.commands)
	}
	names := []string{"--application shop", "--application " + d.app, "--topic ", "--topic " + d.prefix}
	return strings.NewReplacer(append(names, values...)...).Replace(line)
}

// do runs a command of the open section to its end. It gets write ACLs only for --execute.
func (d *drill) do(code int, documented string, values ...string) printout {
	d.Helper()
	line := d.take(documented, values...)
	var p *process
	switch writes := strings.Contains(line, " --execute"); {
	case !writes:
		p = d.spawn(admin.Reads, line)
	case *kills > 0 && code == 0:
		var wasKilled bool
		p, wasKilled = d.interrupt(documented, line)
		// A kill may come after the savepoint is finished. The drill then uses it, as the refusal advises.
		if wasKilled && strings.Contains(d.await(p), "has a finished savepoint already; use it") {
			code = negative
		}
	default:
		p = d.spawn(admin.Writes, line)
	}
	// Under load, a window may close in one version just before the pause of a comparison.
	for tries := 1; tries < 3 && strings.Contains(d.await(p), "compare again") && p.State().ExitCode() == cannotTell; tries++ {
		d.Logf("$ %s\n%s", line, p.output())
		p = d.spawn(admin.Writes, line)
	}
	d.exits(p, code)
	d.Logf("$ %s\n%s", line, p.output())
	return printout{d, p.output()}
}

// printout is what a command has printed.
type printout struct {
	d    *drill
	text string
}

// all returns the last group of each match, sorted.
func (p printout) all(pattern string) (found []string) {
	for _, m := range regexp.MustCompile("(?m)"+pattern).FindAllStringSubmatch(p.text, -1) {
		found = append(found, m[len(m)-1])
	}
	slices.Sort(found)
	return found
}

func (p printout) says(patterns ...string) printout {
	p.d.Helper()
	for _, pattern := range patterns {
		if p.all(pattern) == nil {
			p.d.Fatalf("the output lacks %#q", pattern)
		}
	}
	return p
}

// lists wants exactly these matches, in any order.
func (p printout) lists(pattern string, want ...string) printout {
	p.d.Helper()
	if got := p.all(pattern); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		p.d.Fatalf("for %#q the output has %q, want %q", pattern, got, want)
	}
	return p
}

// follow starts the instance that a verb has printed, which must be the command of the open section.
func (p printout) follow(documented string, values ...string) {
	p.d.Helper()
	const command = `\b(shop (?:--application \S+ )?run\b.*)$`
	printed, want := p.says(command).all(command)[0], p.d.take(documented, values...)
	printout{p.d, printed}.lists(`\S+`, strings.Fields(want)...)
	p.d.start(printed)
}

type process struct {
	*child.Process
	line, log string
}

func (p *process) output() string {
	text, _ := os.ReadFile(p.log)
	return string(text)
}

// spawn gives a line to a shell that finds no other program than the present build of shop. Each
// process gets an empty disk.
func (d *drill) spawn(role admin.Role, line string) *process {
	words := append([]string{d.programs[d.serviceDir()]}, d.flags...)
	if d.id != devicesID {
		words = append(words, "--prefix="+d.prefix)
	}
	if d.id != devicesID && d.id != repairID {
		words = append(words, "--database="+d.database())
	}
	if d.serviceDir() == "shop" {
		words = append(words, "--risks="+d.service.url, fmt.Sprint("--refunds=", d.build.hasRefunds),
			fmt.Sprint("--cap=", d.build.cap), fmt.Sprint("--accounts=", d.build.hasAccounts))
	}
	shop := shell.Command(words...)
	log, err := os.CreateTemp(d.dir, "log")
	d.ok(err)
	defer log.Close()
	cmd := exec.Command("sh", "-c", `shop() { exec `+shop+` "$@"; }; `+line)
	cmd.Dir, cmd.Stdout, cmd.Stderr = d.dir, log, log
	cmd.Env = append([]string{"PATH=" + d.dir, "TMPDIR=" + d.dir, "KOLK_APPLICATION=" + d.app,
		"KOLK_BROKERS=" + d.cluster.Nodes()[0].SASLAddr, "KOLK_SECURITY_PROTOCOL=SASL_PLAINTEXT",
		"KOLK_SASL_MECHANISM=PLAIN", "KOLK_SASL_USERNAME=" + d.user(role), "KOLK_SASL_PASSWORD=" + d.user(role),
		"KOLK_STATE_DIR=" + log.Name() + "-state", "KOLK_MEMORY=128MiB", "KOLK_WORKERS=2", "KOLK_COMMIT_EVERY=250ms",
		"KOLK_HTTP_LISTEN=127.0.0.1:0", "KOLK_HTTP_TOKEN=" + d.readToken()}, d.settings...)
	if role != admin.Reads {
		cmd.Env = append(cmd.Env, "KOLK_HTTP_WRITE_TOKEN=to-write-"+d.app)
	}
	started, err := child.Start(cmd)
	d.ok(err)
	p := &process{started, line, log.Name()}
	d.Cleanup(func() {
		if d.ok(p.Kill()); d.Failed() && role == admin.Runs {
			text := p.output()
			d.Logf("the log of %q ends with:\n%s", line, text[max(0, len(text)-1000):])
		}
	})
	return p
}

// await returns the output of a process when it has ended.
func (d *drill) await(p *process) string {
	d.Helper()
	select {
	case <-p.Done():
	case <-time.After(patience):
		d.ok(p.Kill())
	}
	return p.output()
}

func (d *drill) exits(p *process, code int) printout {
	d.Helper()
	if output := d.await(p); p.State().ExitCode() != code {
		d.Fatalf("%s: %v, want exit status %d\n%s", p.line, p.State(), code, output)
	}
	return printout{d, p.output()}
}

// start adds an instance.
func (d *drill) start(line string) {
	d.Helper()
	d.Log("$", line)
	d.instances = append(d.instances, d.spawn(admin.Runs, line))
}

// stop ends all instances in good order.
func (d *drill) stop() {
	d.Helper()
	for _, p := range d.instances {
		d.ok(p.Signal(syscall.SIGTERM))
	}
	for _, p := range d.instances {
		d.exits(p, 0)
	}
	d.instances = nil
}
