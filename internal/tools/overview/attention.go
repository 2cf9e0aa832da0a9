package overview

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/notice"
)

// Within a severity, causes come before their effects.
var (
	severities = []string{notice.Critical, notice.Warning, notice.Info}
	kinds      = strings.Fields("failure brokers down retired instance unowned restore pause records hot-key notice " +
		"lag scaling bound standbys versions")
)

// triage collects what needs attention.
type triage struct {
	*facts
	s       *Status
	command func(...string) string
	items   []*item
	byKey   map[string]*item
}

// item is the first of several problems that are alike.
type item struct {
	Attention
	subjects []string
}

func attention(f *facts, s *Status, command func(...string) string) (out []Attention) {
	t := &triage{facts: f, s: s, command: command, byKey: make(map[string]*item)}
	for _, m := range f.members {
		for _, n := range slices.Concat(m.report.Notices, m.report.Infos) {
			t.notice(&m, n)
		}
	}
	t.checkFailures()
	t.checkGroup()
	t.checkInstances()
	t.checkTasks()
	t.checkRecords()
	t.checkLost()
	t.checkStores()
	t.checkVersions()
	t.checkOldMembers()
	for _, it := range t.items {
		if n := len(it.subjects) - 1; n > 0 {
			it.Subject += fmt.Sprintf(" (and %d more)", n)
		}
		out = append(out, it.Attention)
	}
	slices.SortStableFunc(out, func(a, b Attention) int {
		return cmp.Or(slices.Index(severities, a.Severity)-slices.Index(severities, b.Severity),
			slices.Index(kinds, a.Kind)-slices.Index(kinds, b.Kind))
	})
	return out
}

// add adds a problem. Those with the same kind and key become one.
func (t *triage) add(key string, a Attention) {
	it := t.byKey[a.Kind+key]
	if it == nil {
		it = &item{Attention: a}
		t.byKey[a.Kind+key], t.items = it, append(t.items, it)
	}
	it.subjects = union(it.subjects, a.Subject)
	it.Tasks, it.Instances = union(it.Tasks, a.Tasks...), union(it.Instances, a.Instances...)
}

// addOf adds a problem of a task.
func (t *triage) addOf(task Task, key string, a Attention) {
	a.Subject, a.Tasks, a.Instances = "task "+task.ID, []string{task.ID}, union(nil, task.Instance)
	t.add(key, a)
}

func union(set []string, more ...string) []string {
	for _, s := range more {
		if s != "" && !slices.Contains(set, s) {
			set = append(set, s)
		}
	}
	return set
}

// Notices are alike if they differ only in these.
var (
	position = regexp.MustCompile(`(task |worker |partition |offset |/)[\d_]+`)
	amount   = regexp.MustCompile(`\d[\d.hms]*`)
)

// notice adds a notice of a member. Some kinds join the problems that the other checks find.
func (t *triage) notice(m *member, n notice.Notice) {
	a := Attention{Severity: n.Severity(), Kind: "notice", Subject: n.Subject, Problem: n.Problem, Remedy: n.Remedy,
		Instances: []string{m.id()}, Node: n.Node}
	if words := n.Kind.Command(); words != nil {
		a.Command = t.command(words...)
	}
	if slices.ContainsFunc(t.s.Stores, func(s Store) bool { return s.Name == n.Store }) {
		a.Store = n.Store
	}
	if n.Task != "" {
		n.Task = t.taskID(m, n.Task).String()
		a.Tasks = []string{n.Task}
	}
	// Two builds may rank the same words differently, and the milder one must not hide the other.
	key := a.Severity + n.Node + position.ReplaceAllString(n.Subject, "$1") + amount.ReplaceAllString(n.Problem, "")
	switch n.Kind {
	case notice.OverBound:
		return // checkStores has the sum of all tasks
	case notice.Brokers:
		a.Kind, key = "brokers", ""
	case notice.HotKey:
		a.Kind, key = "hot-key", n.Task
	case notice.StalledRestore:
		a.Kind = "restore"
	case notice.Dropped, notice.Skipped:
		if n.Kind == notice.Skipped && t.s.Nodes[n.Node].RecentFailures > 0 {
			return // checkRecords has it
		}
		a.Kind, key = "records", a.Subject
	}
	t.add(key, a)
}

func (t *triage) checkGroup() {
	app := "application " + t.application
	switch {
	case t.kafkaErr != nil:
		t.add("", Attention{Severity: notice.Critical, Kind: "brokers", Subject: "brokers", Problem: t.kafkaErr.Error(),
			Remedy:  "check the brokers, the network and the credentials; status --instance URL needs no broker",
			Command: t.command("doctor")})
	case t.heir.Doubt != nil:
		t.add("heir", Attention{Severity: notice.Warning, Kind: "retired", Subject: app,
			Problem: "a cut-over has stopped it, and " + t.heir.Doubt.Error(),
			Remedy:  "look at the status with --application " + t.heir.Name})
	case t.heir.IsFinal(): // else its pause says what to do
		t.add("", Attention{Severity: notice.Warning, Kind: "retired", Subject: app,
			Problem: "it is retired, and has given the real outputs to " + t.heir.Name,
			Remedy: "for the present state, give --application " + t.heir.Name + "; this one needs instances only for " +
				"the way back (docs/dual-run.md)"})
	case t.hasNoGroup:
		t.add("no group", Attention{Severity: notice.Info, Kind: "instance", Subject: app,
			Problem: "it has only global tables, so its instances join no group, and Kafka cannot list them",
			Remedy:  "ask each instance with status --instance URL"})
	case len(t.members) == 0 && t.offsetsErr == nil && !slices.ContainsFunc(t.s.Tasks, hasCommitted):
		t.add("", Attention{Severity: notice.Critical, Kind: "down", Subject: app,
			Problem: "no instance runs, and the group has no committed offsets",
			Remedy:  "check the application's name and the brokers; if it is new or was reset, start it"})
	case len(t.members) == 0:
		a := Attention{Severity: notice.Critical, Kind: "down", Subject: app, Remedy: "deal with the failure, and start them",
			Problem: fmt.Sprintf("no instance runs; the lag is %d", t.s.Lag)}
		if t.s.LagUnknown {
			a.Problem = "no instance runs; the lag is not known"
		}
		if len(t.items) == 0 || t.items[0].Severity != notice.Critical {
			a.Remedy, a.Command = "start the instances; if they end again, the last line of their log says why, "+
				"and plan says whether a start is refused", t.command("plan")
		}
		t.add("", a)
	}
	if t.kafkaErr == nil && t.offsetsErr != nil {
		t.add("offsets", Attention{Severity: notice.Warning, Kind: "brokers", Subject: "inputs", Command: t.command("doctor"),
			Problem: "lag and tasks may be incomplete: " + t.offsetsErr.Error(),
			Remedy:  "check that the topics exist and have leaders, and the ACLs"})
	}
	if t.kafkaErr == nil && t.pauseErr != nil {
		t.add("unread", Attention{Severity: notice.Info, Kind: "pause", Subject: app, Command: t.command("doctor"),
			Problem: "a pause may not show: " + t.pauseErr.Error(), Remedy: "check the topic's leader, and the ACLs"})
	}
	if p := t.s.Pause; p != nil && (!t.heir.IsFinal() || !strings.HasPrefix(p.Reason, byVerb)) {
		a := Attention{Severity: notice.Warning, Kind: "pause", Subject: app, Problem: "it is paused",
			Remedy: "resume it when the reason has passed", Command: t.command("resume")}
		reason := p.Reason
		if rest, ok := strings.CutPrefix(reason, byVerb); ok {
			a.Remedy, a.Command = remedyForCommand(rest), ""
			reason = "by the command " + rest
		}
		if !p.Holds && len(t.members) > 0 {
			a.Problem = "a pause was requested, and does not hold yet"
		}
		a.Problem = strings.TrimSuffix(a.Problem+": "+reason, ": ")
		t.add("", a)
	}
}

func hasCommitted(t Task) bool {
	return slices.ContainsFunc(t.Inputs, func(in Input) bool { return in.Committed != nil })
}

func (t *triage) checkInstances() {
	for _, in := range t.s.Instances {
		a := Attention{Severity: notice.Info, Kind: "instance", Subject: "instance " + in.Name, Instances: []string{in.ID}}
		switch {
		case in.State == "unreachable":
			a.Severity, a.Problem = notice.Critical, "it does not answer: "+in.Reason
			a.Remedy = "if it has died, start it again; others take its tasks after the session timeout; " +
				"if only you cannot reach it, use status --instance URL"
		case in.State == "failed":
			a.Severity, a.Problem = notice.Critical, "it has failed: "+in.Reason
			a.Remedy = "correct the cause, and start it again"
		case in.ID == notStarted:
			a.Severity, a.Problem = notice.Warning, "it has not joined the group, so it shows only itself: "+in.Reason
			a.Remedy, a.Command = "if this lasts, read its log; ask Kafka or another instance", t.command("status")
		case in.State == "joining" && time.Since(in.Since) > time.Minute:
			a.Severity, a.Problem = notice.Warning, "it has been joining for more than a minute: "+in.Reason
			a.Remedy, a.Command = "read its log, and check the cluster", t.command("doctor")
		case in.State == "gone":
			a.Problem = "it left the group at " + in.Since.UTC().Format("15:04:05 UTC")
			a.Remedy = "unless it was stopped on purpose, read its log and start it again"
		case in.State == "unknown":
			a.Problem = "its state and notices are not known: " + in.Reason
			a.Remedy = "use the same KOLK_HTTP_TOKEN everywhere, and give each instance its own KOLK_HTTP_URL: " +
				"the address of KOLK_HTTP_LISTEN (--listen), or of App.Handler in your server, with the prefix"
			if t.isRebalancing && in.URL == "" {
				a.Remedy = "try again in a moment, or use status --instance URL"
			}
		default:
			continue
		}
		for _, task := range t.s.Tasks {
			if task.Instance == in.ID {
				a.Tasks = append(a.Tasks, task.ID)
			}
		}
		t.add(in.State, a)
	}
}

func (t *triage) checkTasks() {
	isSlipping := make(map[string]bool)
	for _, m := range t.members {
		for _, id := range m.report.Slipping {
			isSlipping[t.taskID(&m, id).String()] = t.s.Pause == nil
		}
		if m.report.MissingStandbys > 0 {
			t.add("", Attention{Severity: notice.Warning, Kind: "standbys", Subject: "standbys", Instances: []string{m.id()},
				Problem: "tasks have fewer standbys than configured, so a failover may need a restore",
				Remedy:  "start another instance, or lower the setting standbys"})
		}
	}
	t.checkBottlenecks(isSlipping)
	hasStalled := t.stalledRestores()
	for _, task := range slices.SortedStableFunc(slices.Values(t.s.Tasks), causesFirst) {
		switch {
		case task.State == "unowned" && len(t.members) > 0:
			t.addOf(task, "", Attention{Severity: notice.Critical, Kind: "unowned", Problem: "no instance runs it",
				Remedy:  "a move takes seconds; if this lasts, look for missing topics and for instances of different builds",
				Command: t.command("doctor")})
		case hasStalled[task.ID]: // its notice says more
		case task.State == "restoring":
			t.addOf(task, "", Attention{Severity: notice.Info, Kind: "restore", Problem: "it is being restored" + Progress(task),
				Remedy: "wait; a restart would not be faster"})
		case isSlipping[task.ID]:
			t.addLag(task)
		}
		t.checkHotKey(task, isSlipping[task.ID])
	}
}

// stalledRestores returns the tasks with the notice that a restore stands still.
// Restore.StalledSeconds does not tell, since the notice begins later.
func (t *triage) stalledRestores() map[string]bool {
	tasks := make(map[string]bool)
	for _, m := range t.members {
		for _, n := range m.report.Notices {
			if n.Kind == notice.StalledRestore && n.Task != "" {
				tasks[t.taskID(&m, n.Task).String()] = true
			}
		}
	}
	return tasks
}

// Progress says how far the slowest restore of a task is, as in ", 62 %, 4m0s left".
func Progress(t Task) string {
	if len(t.Restores) == 0 {
		return ""
	}
	r := slices.MinFunc(t.Restores, func(a, b Restore) int {
		return cmp.Or(cmp.Compare(b.StalledSeconds, a.StalledSeconds), cmp.Compare(a.Share, b.Share))
	})
	text := fmt.Sprintf(", %d %%", int(100*r.Share))
	if r.StalledSeconds > 0 {
		return fmt.Sprintf("%s, stalled for %v", text, time.Duration(r.StalledSeconds)*time.Second)
	} else if r.LeftSeconds >= 1 {
		return fmt.Sprintf("%s, %v left", text, time.Duration(r.LeftSeconds)*time.Second)
	}
	return text
}

// Label returns the name of a node for people, as the instances have reported it.
func (s *Status) Label(node string) string { return graph.Label(node, s.Nodes[node].Alias) }

// label is Status.Label, which also knows the nodes of this build when no instance runs.
func (t *triage) label(node string) string {
	return graph.Label(node, cmp.Or(t.s.Nodes[node].Alias, t.aliases[node]))
}

func (t *triage) checkRecords() {
	for _, name := range slices.Sorted(maps.Keys(t.s.Nodes)) {
		n := t.s.Nodes[name]
		if n.RecentFailures == 0 {
			continue
		}
		a := Attention{Severity: notice.Warning, Kind: "records", Subject: "operator " + t.label(name), Node: name,
			Problem: fmt.Sprintf("records have failed or were skipped: %d in the last ten minutes", n.RecentFailures),
			Remedy:  `the log has the errors, on lines with "records skipped"; a dead letter topic would keep the records`}
		if n.DeadLetters > 0 {
			a.Remedy, a.Command = "read the dead letters, correct the cause, and replay them", t.dlqCommand()
		}
		t.add(name, a)
	}
}

// lostFor is how long after the last dropped record its total is worth a look.
const lostFor = 7 * 24 * time.Hour

// checkLost shows the losses whose notices may have ended with their tasks. A total does not tell
// whether its share of the records matters, so it is no warning.
func (t *triage) checkLost() {
	tasks := make(map[string][]string)
	for _, task := range t.s.Tasks {
		for reason := range task.Lost {
			tasks[reason] = append(tasks[reason], task.ID)
		}
	}
	for _, reason := range slices.Sorted(maps.Keys(t.s.Lost)) {
		if sum := t.s.Lost[reason]; time.Since(sum.Last) < lostFor {
			var command string
			if slices.Contains(graph.Kept, reason) {
				command = t.command("dlq", "list", "--reason", reason)
			}
			t.add("lost "+reason, Attention{Severity: notice.Info, Kind: "lost-records", Tasks: tasks[reason],
				Subject: "dropped records, reason " + reason, Command: command,
				Problem: fmt.Sprintf("%d in all, the last at %s", sum.Records, sum.Last.Format(time.RFC3339)),
				Remedy: "unless that is meant, results lack these records until a replay or a backfill counts them; " +
					"the total stays; docs/errors.md explains the reason"})
		}
	}
}

// dlqCommand names the topics, because only the instances may have them in their settings.
func (t *triage) dlqCommand() string {
	var topics []string
	for _, m := range t.members {
		topics = union(topics, m.report.DeadLetters...)
	}
	return t.command(dlqWords("list", topics)...)
}

func (t *triage) checkStores() {
	for _, s := range t.s.Stores {
		if s.Bound == 0 || s.Entries <= s.Bound {
			continue
		}
		a := Attention{Severity: notice.Info, Kind: "bound", Subject: "store " + s.Name, Store: s.Name,
			Problem: fmt.Sprintf("it has %d entries, but was declared with %d", s.Entries, s.Bound),
			Remedy:  "check whether its keys grow with time; declare the right number, or a TTL"}
		if s.Entries-s.Bound > s.Bound { // the declared number is approximate
			a.Severity = notice.Warning
		}
		t.add(s.Name, a)
	}
}

func (t *triage) checkVersions() {
	var builds []string
	for _, in := range t.s.Instances {
		builds = union(builds, strings.TrimSuffix(in.Version+" with topology "+in.Topology, " with topology "))
	}
	if len(builds) > 1 {
		t.add("", Attention{Severity: notice.Warning, Kind: "versions", Subject: "application " + t.application,
			Problem: "instances have different builds: " + strings.Join(builds, "; "),
			Remedy:  "finish the deploy, or roll it back"})
	}
}
