package main

import (
	"fmt"
	"slices"
	"strings"
)

// check is one call of make.
type check struct {
	name      string
	arguments string
	hasSeed   bool // false if SEED does not change its cases
}

var allChecks = []check{
	{"upgrade", "upgrade", false},
	{"oldexamples", "oldexamples", false},
	{"installs", "installs", false},
	{"tutorial", "tutorial", false},
	{"examples", "examples", false},
	{"page", "page", false},
	{"measuring", "measuring", false},
	{"properties", "properties", true},
	{"slowrace", "slowrace", false},
	{"simulate-fixed", "simulate HISTORIES=300 SEED=1", false},
	{"simulate-faults", "simulate KIND=faults HISTORIES=3000", true},
	{"simulate-commands", "simulate KIND=commands HISTORIES=5000", true},
	{"simulate-repeats", "simulate KIND=repeats HISTORIES=1000", true},
	{"simulate-bugs", "simulate KIND=bugs HISTORIES=1000", true},
	{"simulate-kafka", "simulate KAFKA_HISTORIES=20", true},
	{"fuzz", "fuzz", false},
	{"chaos", "chaos FAULTS=20 NODES=1", true},
	{"chaos-3", "chaos FAULTS=20 NODES=3 JOB=count,flights,ordered", true},
	{"chaos-link", "chaos FAULTS=20 NODES=1 LINK=2+10", true},
	{"backlog", "backlog", true},
	{"mixed", "mixed FAULTS=20", true},
	{"smoke", "smoke", true},
	{"drills", "drills KILLS=5", true},
	{"savepoints", "savepoints", true},
	{"cutovers", "cutovers", true},
	{"reconcile", "reconcile", true},
	{"plans", "plans", true},
	{"starts", "starts", false},
	{"damage", "damage", true},
	{"soak", "soak", true},
	{"bank", "bank", true},
	{"cdc", "cdc", true},
	{"sink", "sink", true},
	{"brokers", "brokers", false},
	{"platforms", "platforms", false},
	{"oldoffsets", "oldoffsets", false},
}

// command returns the command line of the check.
func (c check) command(seed uint64) []string {
	words := strings.Fields("make " + c.arguments)
	if c.hasSeed {
		words = append(words, fmt.Sprint("SEED=", seed))
	}
	return words
}

// choose returns the checks in a list of names, or all of them for an empty list.
func choose(list string) ([]check, error) {
	wanted := strings.Fields(strings.ReplaceAll(list, ",", " "))
	var names []string
	var chosen []check
	for _, c := range allChecks {
		names = append(names, c.name)
		if len(wanted) == 0 || slices.Contains(wanted, c.name) {
			chosen = append(chosen, c)
		}
	}
	for _, name := range wanted {
		if !slices.Contains(names, name) {
			return nil, fmt.Errorf("there is no check %q; choose from %s", name, strings.Join(names, ", "))
		}
	}
	return chosen, nil
}
