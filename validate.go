package kolk

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance/serve"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/topology"
)

// faults collects what is wrong with a Config.
type faults []error

func (f *faults) add(format string, args ...any) {
	*f = append(*f, fmt.Errorf("kolk: Config."+format, args...))
}

// validate returns an error that joins everything that is wrong, and splits Brokers. Call fill
// before.
func (c *Config) validate(g *graph.Graph) error {
	var f faults
	switch {
	case c.Application == "":
		f.add("Application is empty; name the application: it becomes the consumer group")
	case changelog.ValidName(c.Application) != nil:
		f.add("Application: %w", changelog.ValidName(c.Application))
	}
	if len(c.Brokers) == 0 {
		f.add("Brokers is empty; give at least one host:port")
	}
	c.splitBrokers(&f)
	if name := onDisk(g); c.StateDir == "" && name != "" {
		f.add("StateDir is empty, but store %q is kept on disk; "+
			"give a folder, or declare the store with store.InMemory", name)
	}
	if runtime.GOOS == "windows" || runtime.GOOS == "darwin" {
		f = append(f, checkFolders(g))
	}
	if c.Guarantee != ExactlyOnce && c.Guarantee != AtLeastOnce {
		f.add("Guarantee is %d; use ExactlyOnce or AtLeastOnce", c.Guarantee)
	}
	c.validateTimes(&f)
	c.validateBudgets(&f)
	for _, name := range c.SkipRecords {
		if topic, _, _, ok := current.ParseRecordName(name); !ok {
			f.add("SkipRecords has %q; give topic/partition@offset, as a RecordError prints it", name)
		} else if !g.Reads(c.Application, topic) && !g.HasGlobalOf(topic) {
			f.add("SkipRecords has %q, but no task reads topic %q; give its full name, or remove the entry", name, topic)
		}
	}
	if c.Workers < 0 {
		f.add("Workers is %d; give at least 1, or zero for GOMAXPROCS", c.Workers)
	}
	if c.Standbys < 0 {
		f.add("Standbys is %d; give a count, or zero for none", c.Standbys)
	}
	if c.Memory < 0 {
		f.add("Memory is %d; give bytes, or zero for the default", c.Memory)
	}
	if c.MinFreeDisk < 0 {
		f.add("MinFreeDisk is %d; give bytes, or zero for the default", c.MinFreeDisk)
	}
	if err := serve.Config(c.HTTP).Validate(); err != nil {
		f.add("HTTP.%w", err)
	}
	if n := c.InternalTopics.Replicas; n < 0 {
		f.add("InternalTopics.Replicas is %d; give a count, or zero to let kolk choose", n)
	}
	for _, key := range []string{"cleanup.policy", "message.timestamp.type"} {
		if v, ok := c.InternalTopics.Config[key]; ok {
			f.add("InternalTopics.Config sets %s=%s, but kolk needs a value of its own; leave it out", key, v)
		}
	}
	return errors.Join(append(f, cluster.CheckOptions(c.Kafka)...)...)
}

func (c *Config) validateTimes(f *faults) {
	for _, d := range []struct {
		name string
		d    time.Duration
	}{
		{"CommitEvery", c.CommitEvery}, {"CheckpointEvery", c.CheckpointEvery}, {"SessionTimeout", c.SessionTimeout},
		{"TransactionTimeout", c.TransactionTimeout}, {"CloseTimeout", c.CloseTimeout},
	} {
		if d.d < time.Millisecond {
			f.add("%s is %v; give at least 1ms, or zero for the default", d.name, d.d)
		}
	}
	if c.Guarantee == ExactlyOnce && c.TransactionTimeout <= c.CommitEvery {
		f.add("TransactionTimeout is %v, not longer than CommitEvery, %v: every transaction would time out; "+
			"raise it or commit more often", c.TransactionTimeout, c.CommitEvery)
	}
	if c.MaxIdle < 0 && c.MaxIdle != -1 {
		f.add("MaxIdle is %v; give a duration, zero, or -1 to never wait", c.MaxIdle)
	}
	if c.MaxAhead < 0 {
		f.add("MaxAhead is %v; give a duration, or zero to accept every event time", c.MaxAhead)
	}
	if c.CloseIdle != 0 && c.CloseIdle < time.Millisecond {
		f.add("CloseIdle is %v; give at least 1ms, or zero to let only records move stream time", c.CloseIdle)
	}
}

// onDisk returns the name of a store that needs StateDir; empty if there is none.
func onDisk(g *graph.Graph) string {
	for _, d := range g.Stores() {
		if !d.InMemory {
			return d.Name
		}
	}
	for _, t := range g.Globals {
		if !t.Store.InMemory {
			return t.Store.Name
		}
	}
	return ""
}

// checkFolders returns an error if two stores would share a folder on a file system that ignores
// case.
func checkFolders(g *graph.Graph) error {
	var tasks, globals []string
	for _, s := range g.Subs {
		if slices.ContainsFunc(s.Stores, func(d *state.Decl) bool { return !d.InMemory }) {
			tasks = append(tasks, s.Folder)
		}
	}
	for _, t := range g.Globals {
		if !t.Store.InMemory {
			globals = append(globals, t.Store.Name)
		}
	}
	for _, names := range [][]string{tasks, globals} {
		for i, name := range names {
			if j := slices.IndexFunc(names[:i], func(other string) bool { return strings.EqualFold(name, other) }); j >= 0 {
				return fmt.Errorf("kolk: the stores %q and %q would share a folder, because this system ignores case "+
					"in file names; rename one of them", names[j], name)
			}
		}
	}
	return nil
}

func (c *Config) validateBudgets(f *faults) {
	check := func(name string, p topology.Policy) {
		if problem, remedy := graph.PolicyOf(p).BudgetFault(); problem != "" {
			f.add("%s: %s; %s", name, problem, remedy)
		}
	}
	check("OnDecodeError", c.OnDecodeError)
	check("OnProcessError", c.OnProcessError)
	check("OnProduceError", c.OnProduceError)
}

// splitBrokers replaces Brokers by a list of bare addresses.
func (c *Config) splitBrokers(f *faults) {
	var all []string
	var wrong faults
	hasBare := false
	for i, list := range c.Brokers {
		addresses, err := c.addresses(list)
		switch {
		case strings.TrimSpace(list) == "":
			f.add("Brokers has an empty address; give host:port")
		case err != nil:
			wrong.add("Brokers[%d] %w", i, err)
		default:
			all, hasBare = append(all, addresses...), hasBare || addresses[0] == list
		}
	}
	c.Brokers = all
	if !hasBare {
		*f = append(*f, wrong...)
		return
	}
	// One good address has always been enough to start.
	for _, err := range wrong {
		c.Logger.Warn("an entry of Config.Brokers is not used", "error", err)
	}
}

func (c *Config) addresses(list string) ([]string, error) {
	addresses, demands, err := cluster.ParseBrokers(list)
	// The program's dialer may know other addresses, such as the path of a socket.
	if (err != nil || len(addresses) > 1 && !strings.ContainsAny(list, ":,")) && cluster.HasDialer(c.Kafka) {
		return []string{list}, nil
	}
	if err != nil || demands == 0 {
		return addresses, err
	}
	has, err := cluster.ProtocolOf(c.Kafka)
	if err != nil {
		return nil, fmt.Errorf("has the scheme %v, which cannot be checked: %w", demands, err)
	}
	if demands&^has != 0 {
		return nil, fmt.Errorf("has the scheme %v, but Config.Kafka only sets up %v; add kgo.DialTLS for SSL and "+
			"kgo.SASL for SASL, or use settings.Load; if your kgo.Dialer does TLS, leave the scheme out", demands, has)
	}
	return addresses, nil
}
