package nexmark

import (
	_ "embed"
	"fmt"
	"slices"
	"strings"
)

// Query is a query of the benchmark.
type Query struct {
	Name    string
	Differs string // how the work of kolk and Flink differs, if it does

	IsOrdered bool // kolk runs the query in event-time order

	pkg     string // in examples/nexmark
	updates bool   // kolk's result is the last value of each key, and not all records
	final   bool   // results wait for a watermark
	judged  string // the query of judge.sql, if it has another name
}

const (
	keepsBids = "Flink keeps all bids for the join. kolk keeps a bid only until its auction has come, for 4 s at most."
	asList    = "Flink sends a record for each place that changes. kolk sends an auction's list as one record."
)

// Queries are those of Nexmark without q10, which writes files.
var Queries = []Query{
	{Name: "q0", pkg: "each"},
	{Name: "q1", pkg: "each"},
	{Name: "q2", pkg: "each"},
	{Name: "q3", pkg: "joins", Differs: "Flink keeps all auctions for the join. kolk keeps one only until its seller has come, for 4 s at most."},
	{Name: "q4", pkg: "joins", IsOrdered: true, updates: true, Differs: keepsBids},
	{Name: "q5", pkg: "windows", final: true,
		Differs: "Flink joins the counts with their maximum. kolk aggregates them again."},
	{Name: "q6", pkg: "joins", updates: true, final: true, Differs: "Nexmark has no such query for Flink."},
	{Name: "q7", pkg: "windows", final: true,
		Differs: "Flink joins all bids with their window's maximum. kolk keeps only the highest."},
	{Name: "q8", pkg: "windows", final: true,
		Differs: "Flink joins two aggregates. kolk has one for persons and auctions."},
	{Name: "q9", pkg: "joins", IsOrdered: true, updates: true, Differs: keepsBids},
	{Name: "q11", pkg: "windows", final: true},
	{Name: "q12", pkg: "windows", updates: true,
		Differs: "Both send updates, because a job ends before its window. The judge compares each bidder's total."},
	{Name: "q13", pkg: "each", Differs: "Flink looks up in a hash map, filled from a file. kolk looks up in a global table, filled from a topic."},
	{Name: "q14", pkg: "each"},
	{Name: "q15", pkg: "reports", updates: true, Differs: formatsDay},
	{Name: "q16", pkg: "reports", updates: true, Differs: formatsDay},
	{Name: "q17", pkg: "reports", updates: true, Differs: formatsDay},
	{Name: "q18", pkg: "ranks", updates: true},
	{Name: "q19", pkg: "ranks", updates: true, Differs: asList},
	{Name: "q20", pkg: "joins", IsOrdered: true, Differs: keepsBids},
	{Name: "q21", pkg: "each", Differs: "Flink uses a regular expression, and kolk strings.Cut."},
	{Name: "q22", pkg: "each"},
}

const formatsDay = "Flink formats the day of each bid, and groups by that. kolk uses a daily window."

// Variants are queries that only kolk runs, to show how its cost grows.
var Variants = []Query{
	{Name: "q5-hop100", pkg: "windows", final: true},
	{Name: "q15-maps", pkg: "sets", updates: true, judged: "q15"},
	{Name: "q19-top1", pkg: "ranks", updates: true},
	{Name: "q19-top100", pkg: "ranks", updates: true},
}

// Find returns the query or variant of a name.
func Find(name string) (Query, error) {
	var names []string
	for _, q := range slices.Concat(Queries, Variants) {
		if q.Name == name {
			return q, nil
		}
		names = append(names, q.Name)
	}
	return Query{}, fmt.Errorf("there is no query %q; there are %s", name, strings.Join(names, ", "))
}

var (
	//go:embed flink.sql
	flinkText string
	//go:embed judge.sql
	judgeText string

	flinkSQL, judgeSQL = parseSQL(flinkText), parseSQL(judgeText)
)

// section is a part of a file of SQL. Each statement is one line.
type section struct {
	key        string // the columns, with commas
	statements []string
}

// parseSQL returns the sections of a file by query. What comes before the first has no name.
func parseSQL(text string) map[string]section {
	sections := map[string]section{}
	for _, part := range strings.Split("\n"+text, "\n-- query ") {
		head, body, _ := strings.Cut(part, "\n")
		name, key, _ := strings.Cut(head, " ")
		var words []string
		for line := range strings.Lines(body) {
			if !strings.HasPrefix(line, "--") {
				words = append(words, strings.Fields(line)...)
			}
		}
		sections[name] = section{key, strings.Split(strings.Join(words, " "), "; ")}
	}
	return sections
}
