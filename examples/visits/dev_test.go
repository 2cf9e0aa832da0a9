package main

import "os"

func Example_dev() {
	os.Args = []string{"visits", "dev", "--end", "input.jsonl"}
	main()
	// Output:
	// visits  {"key":"anna","start":"2026-03-01T10:00:00Z","end":"2026-03-01T10:10:00Z"}  {"Pages":2,"Cents":250}
}
