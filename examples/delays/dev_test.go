package main

import "os"

func Example_dev() {
	os.Args = []string{"delays", "dev", "--end", "input.jsonl"}
	main()
	// Unordered output:
	// delays-by-day  {"key":"LAX","start":"2001-01-01T08:00:00Z","end":"2001-01-02T08:00:00Z"}  {"Flights":2,"Minutes":12}
	// delays-by-hour  {"key":"LAX","start":"2001-01-01T16:00:00Z","end":"2001-01-01T17:00:00Z"}  {"Flights":2,"Minutes":12}
}
