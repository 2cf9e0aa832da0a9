package main

import "os"

func Example_dev() {
	os.Args = []string{"enrich", "dev", "input.jsonl"}
	main()
	// Output:
	// seen  "anna"  {"URL":"/tea","Country":"NL"}
	// seen  "bo"  {"URL":"/cups","Country":"unknown"}
}
